package samefiles

import (
	"path/filepath"
	"slices"
	"strings"
)

// This file recognises saved copies of configuration files, such as site.conf.orig, which no server reads.

var copyWords = []string{"orig", "original", "old", "bak", "bkp", "backup", "copy", "save", "saved", "prev", "new", "tmp", "rej", "off", "disabled",
	"dist", "default", "sample", "example"}

// looksLikeCopy is true of "site.conf.orig", and of "site.conf-20260131" or "site.conf.bak2" if there is a "site.conf".
func (l Listing) looksLikeCopy(path string) bool {
	if slices.Contains([]string{".orig", ".old", ".backup", ".disabled"}, filepath.Ext(path)) {
		return true
	}
	for i := len(filepath.Dir(path)) + 2; i < len(path); i++ { // try each split of the base name into original and suffix
		if strings.ContainsRune("._-", rune(path[i])) && l[path[:i]].Kind != Absent && isCopySuffix(path[i+1:]) {
			return true
		}
	}
	return false
}

func isCopySuffix(suffix string) bool {
	word := strings.ToLower(strings.Trim(suffix, "0123456789._-:"))
	isDate := word == "" && len(suffix) >= len("260131")
	return isDate || slices.Contains(copyWords, word)
}

// markUnused sets Unused on each saved copy, unless it is listed in patterns, or a link or another file refers to it.
func (s *scanner) markUnused(patterns []string) {
	copies := map[string]string{} // maps a path to the outermost saved copy that it is, or lies in
	for path := range s.found {
		for dir := path; s.found[dir].Kind != Absent && !slices.Contains(patterns, dir); dir = filepath.Dir(dir) {
			if s.found.looksLikeCopy(dir) {
				copies[path] = dir
			}
		}
	}
	if len(copies) == 0 {
		return
	}
	references := map[string]bool{}
	for path, e := range s.found {
		if copies[path] == "" {
			for _, word := range append(Words(s.contents[path]), e.Target) {
				references[strings.TrimLeft(filepath.Clean(word), "./")] = true
			}
		}
	}
	for path, outermost := range copies {
		e := s.found[path]
		e.Unused = !isReferred(path, references) && !isReferred(outermost, references)
		s.found[path] = e
	}
}

// isReferred reports whether a reference, such as "conf.d/*" or "site.conf.old", matches the end of path. A wildcard counts only
// together with a directory, because a bare "*" has many other meanings in a configuration.
func isReferred(path string, references map[string]bool) bool {
	parts := strings.Split(path, "/")
	for reference := range references {
		depth := strings.Count(reference, "/") + 1
		if depth == 1 || depth > len(parts) || reference[0] == '*' {
			continue
		}
		if match, _ := filepath.Match(reference, strings.Join(parts[len(parts)-depth:], "/")); match {
			return true
		}
	}
	return references[filepath.Base(path)]
}
