package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"systole/integration/namespaces/nscluster"
)

// bin has the programs, built once for all tests, under all their names.
var bin string

func TestMain(m *testing.M) { os.Exit(suite(m)) }

func suite(m *testing.M) int {
	fail := func(err error) int { os.Stderr.WriteString("build the programs: " + err.Error() + "\n"); return 1 }
	dir, err := os.MkdirTemp("", "manual")
	if err != nil {
		return fail(err)
	}
	defer os.RemoveAll(dir)
	bin = dir
	if err := nscluster.Programs(bin); err != nil {
		return fail(err)
	}
	names, err := tools(bin)
	if err != nil {
		return fail(err)
	}
	for _, name := range names {
		if err := os.Symlink("crm", filepath.Join(bin, name)); err != nil {
			return fail(err)
		}
	}
	return m.Run()
}

// top is the source tree. The tests change to it, so that the go command notices which files they read and runs them
// again after a change.
const top = "../.."

// The generated files must be up to date, and there must be no others in their directories.
func TestGeneratedFilesAreNew(t *testing.T) {
	t.Chdir(top)
	all, err := files(bin)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range all {
		got, err := os.ReadFile(path)
		if err != nil || string(got) != want {
			t.Errorf("%s is out of date (%v): run make gen", path, err)
		}
	}
	for _, pattern := range generated {
		there, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range slices.DeleteFunc(there, func(p string) bool { _, made := all[p]; return made || handWritten(p) }) {
			t.Errorf("%s is not generated any more: run make gen", path)
		}
	}
}
