package structure

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "systole"

// root is the module's directory as this package's tests see it.
const root = "../.."

// source is one Go file that is not a test.
type source struct {
	path string // from the module's root
	file *ast.File
	fset *token.FileSet
}

// tree has the files of every package, by the package's path in the module.
type tree map[string][]source

// parsed is shared by the tests, which must not change it.
var parsed tree

func parse(t *testing.T) tree {
	t.Helper()
	if parsed == nil {
		parsed = parseDir(t, root)
	}
	return parsed
}

func parseDir(t *testing.T, root string) tree {
	t.Helper()
	all := tree{}
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		if d.IsDir() {
			if base := d.Name(); base == "testdata" || rel != "." && strings.HasPrefix(base, ".") || rel == "build" || rel == "bin" {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, name, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		pkg := filepath.ToSlash(filepath.Dir(rel))
		all[pkg] = append(all[pkg], source{filepath.ToSlash(rel), f, fset})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 10 {
		t.Fatalf("only %d packages found: is %s the module's root?", len(all), root)
	}
	return all
}

// packages returns the paths of all packages, sorted.
func (all tree) packages() []string {
	var names []string
	for p := range all {
		names = append(names, p)
	}
	slices.Sort(names)
	return names
}

// imports returns a package's imports, each once.
func (all tree) imports(pkg string) []string {
	var list []string
	for _, s := range all[pkg] {
		for _, i := range s.file.Imports {
			p, err := strconv.Unquote(i.Path.Value)
			if err == nil {
				list = append(list, p)
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// ours returns the path in the module for an import of one of our own packages; false for any other.
func ours(imported string) (string, bool) { return strings.CutPrefix(imported, module+"/") }

// under says whether pkg is parent or below it.
func under(pkg, parent string) bool {
	return pkg == parent || strings.HasPrefix(pkg, parent+"/")
}

// position returns "file:line" of a node in the syntax tree.
func (s source) position(n ast.Node) string {
	return path.Join(s.path) + ":" + strconv.Itoa(s.fset.Position(n.Pos()).Line)
}
