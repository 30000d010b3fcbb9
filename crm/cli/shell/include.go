package shell

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/cli/importer"
	"systole/crm/cli/source"
)

// includeOpener gives the files that the configuration in the file top names. One that came from another
// machine with its included files names them by their place there: they are looked for beside it,
// and a file of this machine is not taken for one of that machine.
func includeOpener(node, top string) importer.Opener {
	return func(from, name string) ([]importer.File, error) {
		pattern, guessed, err := resolveInclude(top, from, name, isOtherHost(node))
		if err != nil {
			return nil, err
		}
		names, err := glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("%q is not a valid file name pattern", name)
		}
		var files []importer.File
		for _, n := range names {
			doc, err := source.ReadFile(n)
			if err != nil {
				return nil, err
			}
			info, err := os.Stat(n)
			files = append(files, importer.File{Name: n, Text: string(doc), Guessed: guessed, NotExecutable: err == nil && info.Mode()&0o111 == 0})
		}
		if files == nil && !mayBeEmpty(pattern) {
			return nil, fmt.Errorf("%s was not found; copy it from the original machine into the same directory as %s", pattern, top)
		}
		return files, nil
	}
}

// isOtherHost tells whether a node is another machine than this one.
func isOtherHost(node string) bool {
	host, err := os.Hostname()
	here, _, _ := strings.Cut(host, ".")
	node, _, _ = strings.Cut(node, ".")
	return err == nil && node != "" && !strings.EqualFold(node, here)
}

// configDirs are the folders of the old programs, for which the folder of a copied configuration stands.
var configDirs = []string{"/etc/keepalived/", "/usr/local/etc/keepalived/", "/etc/ha.d/"}

// resolveInclude is where a file that from names is on this machine.
func resolveInclude(top, from, name string, copied bool) (pattern string, guessed bool, err error) {
	if !filepath.IsAbs(name) {
		return filepath.Join(filepath.Dir(from), name), false, nil
	}
	dir := filepath.Dir(top)
	here, err := filepath.Abs(dir)
	if err != nil || strings.HasPrefix(name, here+"/") || strings.HasPrefix(here, "/etc/") { // no copy
		return name, false, nil
	}
	for _, home := range configDirs {
		rest, below := strings.CutPrefix(name, home)
		if beside := filepath.Join(dir, rest); below && (len(matches(beside)) > 0 || mayBeEmpty(beside)) {
			return beside, false, nil
		}
	}
	for tail := name; tail != ""; _, tail, _ = strings.Cut(strings.TrimPrefix(tail, "/"), "/") {
		// What matches the including file is about another folder, whose files only have similar names.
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

// mayBeEmpty tells whether a pattern may match nothing: it has wildcards, and its folder is there.
func mayBeEmpty(pattern string) bool {
	_, err := os.Stat(filepath.Dir(pattern))
	return err == nil && strings.ContainsAny(pattern, "*?[{")
}

func matches(pattern string) []string {
	names, _ := glob(pattern)
	return names
}

// glob expands a pattern as a shell does: with braces, and no wildcard matches the dot that begins a name.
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

// matchesHiddenFile tells whether a part of a name begins with a dot that its pattern does not have.
func matchesHiddenFile(pattern, name string) bool {
	for ; name != filepath.Dir(name); pattern, name = filepath.Dir(pattern), filepath.Dir(name) {
		if filepath.Base(name)[0] == '.' && filepath.Base(pattern)[0] != '.' {
			return true
		}
	}
	return false
}

// maxBraces bounds how many patterns one with braces stands for.
const maxBraces = 1000

// expandBraces expands {a,b} as csh does, also within each other.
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
			if depth--; depth > 0 {
				continue
			}
			var out []string
			for _, part := range append(parts, pattern[start:i]) {
				if out = append(out, expandBraces(pattern[:open]+part+pattern[i+1:])...); len(out) > maxBraces {
					return out[:maxBraces]
				}
			}
			return out
		}
	}
	return []string{pattern}
}
