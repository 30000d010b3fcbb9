package samefiles

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/crm/readiness"
)

// This file reads a server's configuration, to find the paths in it: for crm/service/standby/usage, which checks that a standby
// has them, and for crm/service/standby/datasearch, which searches them for data. It skips what it cannot read.

// Text is a file of a server's configuration.
type Text struct {
	Path     string // where it really is, if it was found through a link
	Contents []byte
	Modified time.Time
	// Unused is true if the server is unlikely to load the file: it is a backup or a saved copy, or is in a directory such as
	// sites-available. If a link in sites-enabled leads to it, the file is returned a second time, as used.
	Unused bool
}

// ReadConfiguration reads the files that the scope's patterns match, and all below them, level by level until it
// reaches the limits of a comparison. It follows links to files, and never enters one of the scope's mount points.
func ReadConfiguration(ctx context.Context, scope Scope) (texts []Text) {
	s := scanner{tree: newTree("", nil, scope.Except), found: Listing{}, contents: map[string][]byte{}}
	var paths []string // for each of texts, its path before following links
	seen := map[string]bool{}
	for queue := expand(scope.Patterns); len(queue) > 0 && ctx.Err() == nil && !s.isOverLimit(); queue = queue[1:] {
		path, inBackup := queue[0].path, queue[0].inBackup
		parent, outside := ResolveOutside(filepath.Dir(path), scope.MountPoints)
		outside = outside && !readiness.Within(filepath.Join(parent, filepath.Base(path)), scope.MountPoints...)
		if !outside || seen[path] || readiness.Covers(s.excepted, path) {
			continue
		}
		f, err := s.read(path)
		if err != nil || f.Kind == Absent {
			continue
		}
		seen[path] = true
		s.count(f)
		if !inBackup { // a reference from a backup file must not make a saved copy count as used
			s.found[path], s.contents[path] = f.Entry, f.Contents
		}
		target, outside := ResolveOutside(path, scope.MountPoints)
		switch {
		case f.Kind == Directory:
			children, _ := os.ReadDir(path)
			for _, child := range children {
				queue = append(queue, candidate{filepath.Join(path, child.Name()), inBackup || isBackup(child.Name())})
			}
		case f.Kind == Link && outside:
			f, err = s.read(target)
		}
		if err == nil && f.Kind == File {
			unused := inBackup || isOnlyAvailable(path)
			paths = append(paths, path)
			texts = append(texts, Text{Path: target, Contents: f.Contents, Modified: f.Modified, Unused: unused})
		}
	}
	s.markUnused(scope.Patterns)
	for i, path := range paths {
		texts[i].Unused = texts[i].Unused || s.found[path].Unused
	}
	return texts
}

// HasUnusedName reports whether the path alone shows that a server is unlikely to load a file.
func HasUnusedName(path string) bool {
	return isOnlyAvailable(path) || slices.ContainsFunc(strings.Split(path, "/"), isBackup)
}

func isOnlyAvailable(path string) bool { return strings.HasSuffix(filepath.Dir(path), "-available") }

// candidate is a path that is yet to be read. inBackup reports that it, or a directory above it, has a backup's name.
type candidate struct {
	path     string
	inBackup bool
}

// expand returns the matches of some patterns. Each is also taken literally, because a name may have a bracket.
func expand(patterns []string) (all []candidate) {
	for _, text := range patterns {
		all = append(all, candidate{path: filepath.Clean(text)})
	}
	for _, text := range patterns {
		pattern, _ := readiness.ParsePattern(text) // an invalid one matches nothing
		matches, _ := filepath.Glob(pattern)
		for _, path := range matches {
			all = append(all, candidate{path, isBackup(path)})
		}
	}
	return all
}

// ReadText returns the contents of a small text file, and nil for anything else, including a symbolic link.
func ReadText(path string) []byte {
	const maxBytes = 1 << 20 // more than a script, a configuration file or a certificate has
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxBytes {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	contents, _ := io.ReadAll(io.LimitReader(f, maxBytes)) // a part is better than nothing
	if IsBinary(contents) {
		return nil
	}
	return contents
}

// IsBinary reports whether the contents of a file have a NUL byte.
func IsBinary(contents []byte) bool { return bytes.IndexByte(contents, 0) >= 0 }

// Words splits a configuration file, in any syntax, into the words that may be paths. It leaves out comments, and the
// paths of URLs.
func Words(text []byte) (words []string) {
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
		if strings.HasPrefix(line, ";") || strings.HasPrefix(line, "//") {
			continue
		}
		line = strings.ReplaceAll(line, "${APACHE_LOG_DIR}", "/var/log/apache2") // as in Debian's envvars
		previous := ""
		for word := range strings.FieldsFuncSeq(line, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"'=,;:<>(){}`, r) }) {
			if !strings.EqualFold(previous, "location") && !strings.HasPrefix(word, "//") { // nginx's "location /x" is a URL path
				words = append(words, word)
			}
			previous = word
		}
	}
	return words
}
