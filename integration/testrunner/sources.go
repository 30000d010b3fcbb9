package main

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file says which code a verdict covers, as a fingerprint that changes with that code only.

// sources are the files of the source tree as they are now, committed or not.
type sources struct {
	commit   string
	files    map[string]string // path → hash
	packages map[string]*goPackage
}

type goPackage struct {
	code, support        []string          // its files, and those of its tests
	imports, testImports []string          // of this module
	reads                []string          // the paths outside it that it names, such as a page from which a test types
	helpers              string            // the hash of its test files without the tests
	tests                map[string]string // name → source
	shared               string            // the fingerprint of what all its tests cover, once it is known
}

func hash(parts ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))
}

func readSources() (*sources, error) {
	list, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w", err)
	}
	commit, err := exec.Command("git", "describe", "--always", "--dirty", "--exclude=*").Output()
	if err != nil {
		return nil, fmt.Errorf("git describe: %w", err)
	}
	s := &sources{strings.TrimSpace(string(commit)), map[string]string{}, map[string]*goPackage{".": {}}}
	names := slices.Sorted(strings.SplitSeq(string(list), "\x00"))
	for _, name := range names {
		if isGo(name) {
			s.packages[path.Dir(name)] = &goPackage{tests: map[string]string{}}
		}
	}
	for _, name := range names {
		if text, err := os.ReadFile(name); err == nil { // Git also lists deleted files
			s.add(name, string(text))
		}
	}
	return s, nil
}

func isGo(name string) bool { return path.Ext(name) == ".go" && !strings.Contains(name, "/testdata/") }

func (s *sources) add(name, text string) {
	s.files[name] = hash(name, text)
	dir := path.Dir(name)
	for s.packages[dir] == nil {
		dir = path.Dir(dir)
	}
	switch p := s.packages[dir]; {
	case isGo(name):
		p.addGo(name, text)
	case strings.Contains(name, "/testdata/"):
		p.support = append(p.support, name)
	case path.Ext(name) != ".md" || path.Dir(name) != dir: // a page in a subdirectory may be embedded
		p.code = append(p.code, name)
	}
}

func (p *goPackage) addGo(name, text string) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	if err != nil {
		file = &ast.File{} // the compiler will report it
	}
	imports := &p.imports
	if strings.HasSuffix(name, "_test.go") {
		imports = &p.testImports
		helpers := text
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && isTest(f) {
				p.tests[f.Name.Name] = text[files.Position(f.Pos()).Offset:files.Position(f.End()).Offset]
				helpers = strings.Replace(helpers, p.tests[f.Name.Name]+"\n", "", 1)
			}
		}
		p.helpers = hash(p.helpers, helpers)
	} else {
		p.code = append(p.code, name)
	}
	for _, spec := range file.Imports {
		if dir, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module); ours {
			*imports = append(*imports, dir)
		}
	}
	joined := strings.ReplaceAll(text, `..", "`, "../") // the arguments of filepath.Join
	for _, m := range pathOutside.FindAllStringSubmatch(joined, -1) {
		p.reads = append(p.reads, path.Join(path.Dir(name), m[1]))
	}
}

var pathOutside = regexp.MustCompile(`"(\.\./[\w./-]*)`)

func isTest(f *ast.FuncDecl) bool {
	name := f.Name.Name
	return f.Recv == nil && name != "TestMain" && (strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz"))
}

// fingerprint hashes some files, those whose paths have one of some prefixes, and the code of some packages with all that they import.
func (s *sources) fingerprint(files, prefixes, packages []string) string {
	files = append(slices.Clone(files), "go.mod", "go.sum")
	seen := map[string]bool{}
	for queue := slices.Clone(packages); len(queue) > 0; queue = queue[1:] {
		if p := s.packages[queue[0]]; p != nil && !seen[queue[0]] {
			seen[queue[0]] = true
			files, queue = append(files, p.code...), append(queue, p.imports...)
		}
	}
	for name := range s.files {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return prefix == "." || strings.HasPrefix(name, prefix) }) {
			files = append(files, name)
		}
	}
	slices.Sort(files)
	for i, name := range files {
		files[i] = s.files[name]
	}
	return hash(files...)
}

// product has the programs, and in conf the units and packaging.
var product = []string{"cmd/systoled", "cmd/crm", "cmd/systole-tools", "conf"}

// ofTest covers a test's own function, its package's helpers and data, and what the package imports, reads or starts.
func (s *sources) ofTest(id testID) string {
	dir, name := id.split()
	p := s.packages[dir]
	if p == nil {
		return ""
	}
	if p.shared == "" {
		uses := append([]string{dir}, p.testImports...)
		if strings.HasPrefix(dir, "integration/") && !strings.HasPrefix(dir, "integration/sim") {
			uses = append(uses, product...)
		}
		if strings.HasPrefix(dir, "integration/lab") {
			uses = append(uses, "integration/lab/guest")
		}
		p.shared = hash(p.helpers, s.fingerprint(p.support, p.reads, uses))
	}
	return hash(p.shared, p.tests[name])
}

// ofStep covers what only a whole run of a step can judge: the product, and which tests there are in the packages of its tests.
func (s *sources) ofStep(st step, tests []testID) string {
	switch {
	case st.area == "gate": // it checks all Go files, and finds new packages
		files := slices.DeleteFunc(slices.Collect(maps.Keys(s.files)), func(name string) bool { return path.Ext(name) == ".md" })
		return s.fingerprint(files, nil, nil)
	case len(tests) == 0: // a script, or the demo
		return s.fingerprint(nil, []string{"Makefile", ".ci/", "integration/platforms/"}, append([]string{"integration/demo"}, product...))
	}
	names := map[string]bool{}
	for _, id := range tests {
		if dir, _ := id.split(); s.packages[dir] != nil {
			for name := range s.packages[dir].tests {
				names[dir+" "+name] = true
			}
		}
	}
	return hash(append(slices.Sorted(maps.Keys(names)), s.fingerprint(nil, nil, product))...)
}
