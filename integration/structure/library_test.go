package structure

import (
	"flag"
	"go/ast"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// library has the folders on which other programs may be built. CONTRIBUTING.md says what that promises.
var library = []string{
	"agents", "resources", "crm/acl", "crm/api", "crm/cib", "crm/clitext", "crm/command", "crm/effective", "crm/exit",
	"crm/isotime", "crm/lease", "crm/model", "crm/options", "crm/problem", "crm/quorum", "crm/redact", "crm/rules",
	"crm/scheduler", "crm/score", "crm/simulate", "crm/status", "crm/transition",
}

// releasedNames has a line for each exported declaration of the latest release: package, name, and a type's fields and methods.
const releasedNames = "testdata/library.txt"

var release = flag.String("release", "", "write "+releasedNames+" from the source of a release in this `directory`")

func TestLibraryKeepsReleasedNames(t *testing.T) {
	if *release != "" {
		text := libraryExports(parseDir(t, *release)).String()
		if err := os.WriteFile(releasedNames, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	released, present := readExports(t, releasedNames).names(), libraryExports(parse(t)).names()
	if len(released) == 0 {
		t.Fatalf("no names in %s", releasedNames)
	}
	for name := range released {
		if !present[name] {
			t.Errorf("%s was released: restore it", name)
		}
	}
}

// addedNames lists the names that the library has gained since the latest release, one on a line.
const addedNames = "testdata/library-added.txt"

// A released name stays for ever, so none may enter the library by accident.
func TestLibraryGrowsOnlyByItsList(t *testing.T) {
	released, added := readExports(t, releasedNames).names(), readExports(t, addedNames).names()
	present := libraryExports(parse(t)).names()
	for name := range present {
		if !released[name] && !added[name] {
			t.Errorf("%s is new in the library: unexport it, move it into an internal package, or list it in %s", name, addedNames)
		}
	}
	for name := range added {
		if !present[name] || released[name] {
			t.Errorf("%s is not new in the library: remove it from %s", name, addedNames)
		}
	}
}

func readExports(t *testing.T, file string) exports {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	listed := exports{}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		listed[words[0]] = words[1:]
	}
	return listed
}

// names returns "package.Name" for each declaration, and "package.Name.Member" for each field and method.
func (e exports) names() map[string]bool {
	all := map[string]bool{}
	for name, members := range e {
		all[name] = true
		for _, member := range members {
			all[name+"."+member] = true
		}
	}
	return all
}

func TestPackagesAreInTheLibraryOrInAGroup(t *testing.T) {
	for _, pkg := range parse(t).packages() {
		if under(pkg, "crm") && !underAny(pkg, library) && height(pkg) < 0 {
			t.Errorf("move %s into a group, or add it to the library here and in CONTRIBUTING.md", pkg)
		}
	}
}

func underAny(pkg string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return under(pkg, folder) })
}

// exports has the fields and methods of each exported declaration, by "package.Name".
type exports map[string][]string

func libraryExports(all tree) exports {
	found := exports{}
	for pkg, files := range all {
		if !underAny(pkg, library) || strings.Contains(pkg+"/", "/internal/") {
			continue
		}
		for _, s := range files {
			if s.file.Name.Name != "main" {
				found.addFile(pkg, s.file)
				found.addAliased(all, pkg, s.file)
			}
		}
	}
	return found
}

// addAliased gives each alias of a type in an internal package that type's fields and methods.
func (e exports) addAliased(all tree, pkg string, file *ast.File) {
	for n := range ast.Preorder(file) {
		alias, ok := n.(*ast.TypeSpec)
		if !ok || !alias.Assign.IsValid() {
			continue
		}
		target, ok := alias.Type.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		home, declared := pkg+"/internal/"+typeName(target.X), exports{}
		for _, s := range all[home] {
			declared.addFile(home, s.file)
		}
		e.add(pkg, alias.Name.Name, declared[home+"."+target.Sel.Name]...)
	}
}

func (e exports) addFile(pkg string, file *ast.File) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.File, *ast.GenDecl:
			return true
		case *ast.TypeSpec:
			e.add(pkg, n.Name.Name, membersOf(n.Type)...)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				e.add(pkg, name.Name)
			}
		case *ast.FuncDecl:
			if n.Recv == nil {
				e.add(pkg, n.Name.Name)
			} else {
				e.add(pkg, typeName(n.Recv.List[0].Type), n.Name.Name)
			}
		}
		return false
	})
}

func (e exports) add(pkg, name string, members ...string) {
	if !ast.IsExported(name) {
		return
	}
	members = slices.DeleteFunc(members, func(m string) bool { return !ast.IsExported(m) })
	key := pkg + "." + name
	e[key] = append(e[key], members...)
}

func (e exports) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(e)) {
		members := slices.Compact(slices.Sorted(slices.Values(e[name])))
		b.WriteString(strings.Join(slices.Insert(members, 0, name), " ") + "\n")
	}
	return b.String()
}

// membersOf returns the fields of a struct, or the methods of an interface.
func membersOf(typ ast.Expr) (names []string) {
	var fields []*ast.Field
	switch typ := typ.(type) {
	case *ast.StructType:
		fields = typ.Fields.List
	case *ast.InterfaceType:
		fields = typ.Methods.List
	}
	for _, field := range fields {
		if field.Names == nil {
			names = append(names, typeName(field.Type))
		}
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// typeName returns the T of *pkg.T[A].
func typeName(typ ast.Expr) string {
	for n := range ast.Preorder(typ) {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			return n.Sel.Name
		case *ast.Ident:
			return n.Name
		}
	}
	return ""
}
