// Command manual generates the pages of docs/reference from the tables in the code, and the manual pages from the help
// texts of the programs. "make gen" runs it. Nobody should edit these files.
//
// Its tests fail when a generated file is out of date, when a link on a page is dead, and when a command on a page does
// not exist or does not work. They use no cluster and no network.
package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	bin := flag.String("bin", "bin", "`directory` with the built programs")
	flag.Parse()
	if err := write(*bin); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
}

// write updates all generated files and removes those that are no longer needed.
func write(bin string) error {
	all, err := files(bin)
	if err != nil {
		return err
	}
	for _, pattern := range generated {
		old, err := filepath.Glob(pattern)
		if err != nil {
			return err
		}
		for _, path := range old {
			if _, still := all[path]; !still && !handWritten(path) {
				if err := os.Remove(path); err != nil {
					return err
				}
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(all[path]), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// generated has the places in which all files are generated, except for the handWritten ones.
var generated = []string{"docs/reference/*.md", "docs/reference/agents/*.md", "conf/generated/*"}

// handWritten reports whether path is a page of docs/reference that is not generated.
func handWritten(path string) bool {
	name, ok := strings.CutPrefix(path, "docs/reference/")
	return ok && (name == "api.md" || name == "writing-agents.md" || strings.HasSuffix(name, "-details.md"))
}

// files returns the content of all generated files by their paths in the source tree.
func files(bin string) (map[string]string, error) {
	all, err := manualPages(bin)
	if err != nil {
		return nil, err
	}
	pages, err := references(bin)
	if err != nil {
		return nil, err
	}
	maps.Copy(all, pages)
	return all, nil
}
