package readiness

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// This file parses and matches the shell patterns in the meta attribute same-files.

// ParsePattern checks an absolute path or shell pattern, and returns it as [path.Match] takes it.
func ParsePattern(text string) (string, error) {
	pattern := path.Clean(strings.ReplaceAll(text, "[!", "[^"))
	switch {
	case !path.IsAbs(pattern):
		return "", fmt.Errorf("%q is not an absolute path; begin it with /", text)
	case pattern == "/":
		return "", fmt.Errorf("%q is the whole machine; name configuration files or their directories", text)
	case strings.Contains(pattern, "{"), strings.Contains(pattern, ",/"), strings.HasSuffix(pattern, ","):
		return "", fmt.Errorf("%q is a list with braces or commas; write out each path, separated by spaces", text)
	}
	for part := range strings.SplitSeq(pattern, "/") {
		if _, err := path.Match(part, ""); err != nil {
			return "", fmt.Errorf("%q is not a valid pattern; check its brackets and backslashes", text)
		}
	}
	return pattern, nil
}

// Touches says whether a path is in the list, is below something in it, or contains something in it.
func (l FileList) Touches(name string) bool {
	for _, text := range l.Patterns {
		if pattern, err := ParsePattern(text); err == nil && overlap(strings.Split(pattern, "/"), strings.Split(name, "/")) {
			return true
		}
	}
	return false
}

// Covers says whether a path matches one of some patterns, or is below something that does.
func Covers(patterns []string, name string) bool {
	parts := strings.Split(name, "/")
	return slices.ContainsFunc(patterns, func(text string) bool {
		pattern, err := ParsePattern(text)
		return err == nil && strings.Count(pattern, "/") < len(parts) && overlap(strings.Split(pattern, "/"), parts)
	})
}

// overlap reports whether two split paths match in all components of the shorter. Either may have patterns.
func overlap(a, b []string) bool {
	for i := range min(len(a), len(b)) {
		forward, _ := path.Match(a[i], b[i])
		backward, _ := path.Match(b[i], a[i])
		if a[i] != b[i] && !forward && !backward {
			return false
		}
	}
	return true
}
