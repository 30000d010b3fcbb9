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
	for i := len(filepath.Dir(path)) + 2; i < len(path); i++ {
		if strings.ContainsRune("._-", rune(path[i])) && l[path[:i]].Kind != Absent && marksCopy(path[i+1:]) {
			return true
		}
	}
	return false
}

func marksCopy(suffix string) bool {
	word := strings.ToLower(strings.Trim(suffix, "0123456789._-:"))
	isDate := word == "" && len(suffix) >= len("260131")
	return isDate || slices.Contains(copyWords, word)
}

// markUnused marks the copies that no list names, no link leads to, and no other file includes.
func (s *scanner) markUnused(patterns []string) {
	copies := map[string]string{} // leads from a path to the copy that it is, or is in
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

// isReferred reports whether the end of a path matches a reference. A pattern counts only with its directory: "*" alone means many things.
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
