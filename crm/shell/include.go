package shell

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/cli/source"
	"systole/crm/importer"
)

// included gives the files that a configuration names. One that came from another
// machine with its included files names them by their place there: they are looked for beside it,
// and a file of this machine is not taken for one of that machine.
func included(node string) importer.Opener {
	return func(from, name string) ([]importer.File, error) {
		pattern, err := located(from, name, foreign(node))
		if err != nil {
			return nil, err
		}
		var files []importer.File
		for _, p := range braces(pattern) {
			names, err := filepath.Glob(p)
			if err != nil {
				return nil, fmt.Errorf("%q is not a pattern of file names", name)
			}
			for _, n := range names {
				doc, err := source.ReadFile(n)
				if err != nil {
					return nil, err
				}
				files = append(files, importer.File{Name: n, Text: string(doc)})
			}
		}
		dir, _ := os.Stat(filepath.Dir(pattern))
		if files == nil && (dir == nil || !strings.ContainsAny(pattern, "*?[{")) { // a directory may be empty
			return nil, fmt.Errorf("there is no %s here: copy it from its machine to the place beside %s", pattern, from)
		}
		return files, nil
	}
}

// foreign tells whether a node is another machine than this one.
func foreign(node string) bool {
	host, err := os.Hostname()
	here, _, _ := strings.Cut(host, ".")
	node, _, _ = strings.Cut(node, ".")
	return err == nil && node != "" && !strings.EqualFold(node, here)
}

// located is where a named file is on this machine.
func located(from, name string, copied bool) (string, error) {
	dir := filepath.Dir(from)
	if !filepath.IsAbs(name) {
		return filepath.Join(dir, name), nil
	}
	home, err := filepath.Abs(dir)
	if err != nil || strings.HasPrefix(name, home+"/") || strings.HasPrefix(home, "/etc/") { // no copy
		return name, nil
	}
	for tail := name; tail != ""; _, tail, _ = strings.Cut(strings.TrimPrefix(tail, "/"), "/") {
		// What lies right beside the file is that of the program's own directory, such as /etc/keepalived, and of no other.
		stray := !strings.Contains(tail, "/") && strings.ContainsAny(tail, "*?[{") && filepath.Base(filepath.Dir(filepath.Dir(name))) != "etc"
		if beside := filepath.Join(dir, tail); !stray && beside != filepath.Clean(from) && exists(beside) {
			return beside, nil
		}
	}
	if copied && exists(name) {
		return "", fmt.Errorf("%s of this machine is not that of %s: copy the other machine's to the place beside it", name, from)
	}
	return name, nil
}

func exists(pattern string) bool {
	for _, p := range braces(pattern) {
		if names, _ := filepath.Glob(p); len(names) > 0 {
			return true
		}
	}
	return false
}

// maxBraces bounds how many patterns one with braces stands for.
const maxBraces = 1000

// braces expands {a,b} as csh does, also within each other.
func braces(pattern string) []string {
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
				if out = append(out, braces(pattern[:open]+part+pattern[i+1:])...); len(out) > maxBraces {
					return out[:maxBraces]
				}
			}
			return out
		}
	}
	return []string{pattern}
}
