package samefiles

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"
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

// isReferred says whether the end of a path matches a reference. A pattern counts only with its directory: "*" alone means many things.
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

// Words returns those of a configuration file in any syntax that may be paths. It leaves out comments, and the locations of URLs.
func Words(text []byte) (words []string) {
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
		if strings.HasPrefix(line, ";") || strings.HasPrefix(line, "//") {
			continue
		}
		previous := ""
		for word := range strings.FieldsFuncSeq(line, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"'=,;:<>(){}`, r) }) {
			if !strings.EqualFold(previous, "location") && !strings.HasPrefix(word, "//") {
				words = append(words, word)
			}
			previous = word
		}
	}
	return words
}

// Text is a configuration file.
type Text struct {
	Contents []byte
	Modified time.Time
}

// InUse reads the files of this machine that a server would read. It follows links, and takes from a directory such as
// sites-available only what a link leads to.
func InUse(ctx context.Context, scope Scope) (map[string]Text, error) {
	t := newTree("", scope.MountPoints, scope.Except)
	found, err := t.scan(ctx, scope.Patterns)
	texts := map[string]Text{}
	for path, e := range found {
		target, local := ResolveOutside(path, t.excluded)
		if e.Unused || !local || strings.HasSuffix(filepath.Dir(path), "-available") {
			continue
		}
		if f, err := t.read(target); err == nil && f.Kind == File { // the server's own test reports a file that it cannot read
			texts[path] = Text{f.Contents, f.Modified}
		}
	}
	return texts, err
}
