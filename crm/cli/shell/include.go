package shell

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/setup/importer"
)

// This file resolves the include directives in the files of "crm import". Those files are often copies from another
// machine, so an absolute path is first searched for next to the copy.

// maxMatched bounds the files that one machine's configuration names, with repeats. It leaves room for the 100,000 includes of
// keepalived, and a script for each of 200,000 real servers.
const maxMatched = 300_000

// includeOpener returns the function that opens included files. top is the main file, and node is the machine it came from.
func includeOpener(node, top string) importer.Opener {
	read := map[string]importer.File{} // by name; a file that is included many times is in memory once
	matched := 0
	return func(from, name string) ([]importer.File, error) {
		if matched > maxMatched {
			return nil, fmt.Errorf("%s was not read, because more than %d files have been named already; check whether files name each other", name, maxMatched)
		}
		pattern, guessed, err := resolveInclude(top, from, name, isOtherHost(node))
		if err != nil {
			return nil, err
		}
		names, err := glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("%q is not a valid file name pattern", name)
		}
		matched += len(names)
		var files []importer.File
		for _, n := range names {
			f, known := read[n]
			if !known {
				doc, err := source.ReadFile(n)
				if err != nil {
					return nil, err
				}
				info, err := os.Stat(n)
				f = importer.File{Name: n, Text: string(doc), NotExecutable: err == nil && info.Mode()&0o111 == 0}
				read[n] = f
			}
			f.Guessed = guessed
			files = append(files, f)
		}
		if files == nil && !mayBeEmpty(pattern) {
			return nil, fmt.Errorf("%s was not found; copy it from the original machine into the same directory as %s", pattern, top)
		}
		return files, nil
	}
}

// isOtherHost reports whether node is set and is not this machine.
func isOtherHost(node string) bool {
	host, err := os.Hostname()
	here, _, _ := strings.Cut(host, ".")
	node, _, _ = strings.Cut(node, ".")
	return err == nil && node != "" && !strings.EqualFold(node, here)
}

// configDirs lists the usual directories of the imported programs. The directory of a copied file takes their place.
var configDirs = []string{"/etc/keepalived/", "/usr/local/etc/keepalived/", "/etc/ha.d/"}

// resolveInclude returns the local pattern for name, which the file from includes. For example,
// /etc/keepalived/conf.d/* in /tmp/a/keepalived.conf becomes /tmp/a/conf.d/*. guessed is true if only the end of the
// path matched. If top was copied from another machine, this machine's own file of that name is refused.
func resolveInclude(top, from, name string, copied bool) (pattern string, guessed bool, err error) {
	if !filepath.IsAbs(name) {
		return filepath.Join(filepath.Dir(from), name), false, nil
	}
	dir := filepath.Dir(top)
	absDir, err := filepath.Abs(dir)
	if err != nil || strings.HasPrefix(name, absDir+"/") || strings.HasPrefix(absDir, "/etc/") { // top is the original, not a copy
		return name, false, nil
	}
	for _, configDir := range configDirs {
		rest, below := strings.CutPrefix(name, configDir)
		beside := filepath.Join(dir, rest)
		if below && (len(matches(beside)) > 0 || mayBeEmpty(beside)) {
			return beside, false, nil
		}
	}
	// Try ever shorter ends of the path next to the including file: for /a/b/c, first a/b/c, then b/c, then c.
	for tail := name; tail != ""; _, tail, _ = strings.Cut(strings.TrimPrefix(tail, "/"), "/") {
		// A pattern that matches the including file itself was meant for another directory.
		beside := filepath.Join(filepath.Dir(from), tail)
		if found := matches(beside); len(found) > 0 && !slices.Contains(found, filepath.Clean(from)) {
			return beside, true, nil
		}
	}
	if copied && len(matches(name)) > 0 {
		return "", false, fmt.Errorf("%[2]s includes %[1]s, but the file of that name on this machine may differ from the original; copy the original into the same directory as %[2]s", name, top)
	}
	return name, false, nil
}

// mayBeEmpty reports whether a pattern may match nothing without an error: it has wildcards, and its directory exists.
func mayBeEmpty(pattern string) bool {
	_, err := os.Stat(filepath.Dir(pattern))
	return err == nil && strings.ContainsAny(pattern, "*?[{")
}

func matches(pattern string) []string {
	names, _ := glob(pattern)
	return names
}

// glob expands a pattern as a shell does: it supports braces, and a wildcard does not match a leading dot.
func glob(pattern string) (all []string, err error) {
	for _, p := range expandBraces(pattern) {
		names, err := filepath.Glob(p)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(names, func(name string) bool { return matchesHiddenFile(filepath.Clean(p), filepath.Clean(name)) })...)
	}
	return all, nil
}

// matchesHiddenFile reports whether an element of name begins with a dot, while that element of pattern does not.
func matchesHiddenFile(pattern, name string) bool {
	for ; name != filepath.Dir(name); pattern, name = filepath.Dir(pattern), filepath.Dir(name) {
		if filepath.Base(name)[0] == '.' && filepath.Base(pattern)[0] != '.' {
			return true
		}
	}
	return false
}

// maxBraces limits how many patterns one brace expansion yields.
const maxBraces = 1000

// expandBraces expands {a,b} as csh does, including nested braces.
func expandBraces(pattern string) []string {
	open := strings.IndexByte(pattern, '{')
	if open < 0 {
		return []string{pattern}
	}
	depth, start := 0, open+1
	var parts []string
	for i := open; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '{':
			depth++
		case c == ',' && depth == 1:
			parts, start = append(parts, pattern[start:i]), i+1
		case c == '}':
			depth--
			if depth > 0 {
				continue
			}
			var out []string
			for _, part := range append(parts, pattern[start:i]) {
				out = append(out, expandBraces(pattern[:open]+part+pattern[i+1:])...)
				if len(out) >= maxBraces { // not >, or each level would expand one more part, which doubles the time
					return out[:maxBraces]
				}
			}
			return out
		}
	}
	return []string{pattern}
}
