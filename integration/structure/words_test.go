package structure

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"systole/crm/api/exit"
)

func TestEveryPackageHasAComment(t *testing.T) {
	all := parse(t)
	for _, pkg := range all.packages() {
		var comments []string
		name := ""
		for _, s := range all[pkg] {
			name = s.file.Name.Name
			if s.file.Doc != nil {
				comments = append(comments, s.file.Doc.Text())
			}
		}
		want := "Package " + name + " "
		if name == "main" {
			want = "Command "
		}
		switch {
		case len(comments) == 0:
			t.Errorf("%s has no package comment", pkg)
		case len(comments) > 1:
			t.Errorf("%s has %d package comments: godoc runs them together", pkg, len(comments))
		case !strings.HasPrefix(comments[0], want):
			t.Errorf("%s: the package comment begins %q, want %q", pkg, firstLine(comments[0]), want)
		}
	}
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

func TestNothingIsLeftUndone(t *testing.T) {
	all := parse(t)
	for _, pkg := range all.packages() {
		for _, s := range all[pkg] {
			for _, group := range s.file.Comments {
				for _, word := range []string{"TODO", "FIXME", "XXX"} {
					if strings.Contains(group.Text(), word) {
						t.Errorf("%s: %s", s.position(group), word)
					}
				}
			}
		}
	}
}

// maxLines is the largest number of lines in a file. A longer file usually has two subjects. Most should have less than 500.
const maxLines = 900

func TestFilesHoldOneIdea(t *testing.T) {
	all := parse(t)
	for _, pkg := range all.packages() {
		for _, s := range all[pkg] {
			if n := s.fset.File(s.file.Pos()).LineCount(); n > maxLines && !ast.IsGenerated(s.file) {
				t.Errorf("%s has %d lines, more than %d", s.path, n, maxLines)
			}
		}
	}
}

// Every exit status must be in the table for crm_error and the manual, and the API's constants must have the same
// numbers.
func TestExitCodes(t *testing.T) {
	all := parse(t)
	known := slices.Collect(exit.Codes())
	for name, value := range constants(all["crm/api/exit"], "Code") {
		c := exit.Code(value)
		if !slices.Contains(known, c) || c.String() == "" || !strings.HasPrefix(c.Name(), "CRM_EX_") {
			t.Errorf("exit.%s (%d) has no row with name and text", name, value)
		}
	}
	for name, value := range constants(all["crm/api"], "") {
		if strings.HasPrefix(name, "Code") && !slices.Contains(known, exit.Code(value)) {
			t.Errorf("api.%s (%d) is not an exit status", name, value)
		}
	}
}

// constants returns the exported integer constants of a package that have this type; "" means no type.
func constants(files []source, typ string) map[string]int {
	found := map[string]int{}
	for _, s := range files {
		for _, decl := range s.file.Decls {
			gen, ok := decl.(*ast.GenDecl)
			if !ok || gen.Tok != token.CONST {
				continue
			}
			for _, spec := range gen.Specs {
				v := spec.(*ast.ValueSpec)
				id, _ := v.Type.(*ast.Ident)
				if (id == nil) != (typ == "") || id != nil && id.Name != typ {
					continue
				}
				for i, name := range v.Names {
					if i >= len(v.Values) || !name.IsExported() {
						continue
					}
					if lit, ok := v.Values[i].(*ast.BasicLit); ok && lit.Kind == token.INT {
						if n, err := strconv.Atoi(lit.Value); err == nil {
							found[name.Name] = n
						}
					}
				}
			}
		}
	}
	return found
}

// Every fuzz target must have a seed, in the source or in testdata/fuzz. Without one it tests nothing in an ordinary
// run.
func TestFuzzTargetsHaveSeeds(t *testing.T) {
	err := filepath.WalkDir(root, func(name string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/structure/") {
			return err
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		for part := range strings.SplitSeq(string(text), "\nfunc ") {
			target, _, ok := strings.Cut(part, "(f *testing.F)")
			if !ok || !strings.HasPrefix(target, "Fuzz") || strings.Contains(part, "f.Add(") {
				continue
			}
			seeds, _ := filepath.Glob(filepath.Join(filepath.Dir(name), "testdata", "fuzz", target, "*"))
			if len(seeds) == 0 && !strings.Contains(part, "(f)") { // a function may add them
				t.Errorf("%s: %s has no seed", name, target)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Property tests must draw the same inputs in each run: see integration/structure/seeded.
func TestPropertyTestsAreSeeded(t *testing.T) {
	seeded := map[string]bool{} // packages with property tests
	err := filepath.WalkDir(root, func(name string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := os.ReadFile(name)
		if dir := filepath.Dir(name); strings.Contains(string(text), "\t\"pgregory.net/rapid\"\n") {
			seeded[dir] = seeded[dir] || strings.Contains(string(text), `"systole/integration/structure/seeded"`)
		}
		return err
	})
	if err != nil || len(seeded) < 10 {
		t.Fatalf("%v; %d packages with property tests", err, len(seeded))
	}
	for dir, is := range seeded {
		if !is {
			t.Errorf("%s: import integration/structure/seeded in the first test file that uses rapid", dir)
		}
	}
}

// Tests must not sleep: they must wait for a condition, or run in virtual time. Child processes that a test starts in
// order to kill them may sleep.
func TestTestsDoNotSleep(t *testing.T) {
	excused := map[string]string{
		"agents/support/process/process_test.go":    "its children sleep until they are killed",
		"agents/systemd/answer_test.go":             "its server is slow on purpose",
		"agents/support/check/probe/debian_test.go": "it paces its checks, and only a pause shows that a real server logs nothing",
	}
	err := filepath.WalkDir(root, func(name string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, "_test.go") {
			return err
		}
		rel, err := filepath.Rel(root, name)
		if err != nil || strings.HasPrefix(rel, "integration") || excused[filepath.ToSlash(rel)] != "" {
			return err
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		virtual := strings.Contains(string(text), `"testing/synctest"`) || strings.Contains(string(text), "bothWays(t,") // crm/node's wrapper of it
		if strings.Contains(string(text), "time.Sleep(") && !virtual {
			t.Errorf("%s sleeps: wait for a condition, or use testing/synctest", rel)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
