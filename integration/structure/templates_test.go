package structure

import (
	"go/ast"
	"go/token"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"systole/crm/control/catalog"
)

// This file keeps the names of what templates set up out of the code that must work for any service.

// namesFile has those names. Each constant that is added to it is guarded here.
const namesFile = "crm/control/catalog/names.go"

// knowTemplates may spell them.
var knowTemplates = []string{"crm/control/catalog", "crm/setup/template", "integration"}

// judges are the packages that draw conclusions about services. There, even a name that is an ordinary word is refused.
var judges = []string{
	"crm/view/health", "crm/readiness", "crm/view/sitebackup", "crm/control/drill", "crm/admin/drillrunner", "crm/service/drillserver",
	"crm/service/standby",
}

// borrowed has the library's files that need a name, and cannot import the catalog. Each may have only these texts.
var borrowed = map[string][]string{
	"crm/config/options/attributes.go": {catalog.EditionMeta, catalog.PausedMeta},
	"agents/website/exposure.go":       {"(with " + catalog.Lamp.Key() + ": " + catalog.Lamp.Command("--update") + " webroot="},
}

func TestTemplatesKeepTheirNames(t *testing.T) {
	all := parse(t)
	names := readTemplateNames(t, all)
	unused := map[string]bool{}
	for path := range borrowed {
		unused[path] = true
	}
	for _, pkg := range all.packages() {
		if underAny(pkg, knowTemplates) {
			continue
		}
		for _, s := range all[pkg] {
			for node, text := range stringsIn(s.file) {
				for _, allowed := range borrowed[s.path] {
					if strings.Contains(text, allowed) {
						text = strings.ReplaceAll(text, allowed, "")
						delete(unused, s.path)
					}
				}
				if name := names.spelled(pkg, text); name != "" {
					t.Errorf("%s spells %q: ask crm/control/catalog", s.position(node), name)
				}
			}
			for _, call := range lookupsByLiteral(s.file) {
				t.Errorf("%s looks for a resource by a fixed ID: ask crm/control/catalog", s.position(call))
			}
		}
	}
	for path := range unused {
		t.Errorf("%s no longer has %q: correct it, or take it off the list", path, borrowed[path])
	}
}

type templateNames struct {
	// words are names such as "db", which may mean something else.
	words []string
	// distinct finds the others, such as "share-ip".
	distinct *regexp.Regexp
}

func readTemplateNames(t *testing.T, all tree) (names templateNames) {
	t.Helper()
	distinct := []string{catalog.Lamp.Placement()}
	for _, s := range all["crm/control/catalog"] {
		for _, decl := range s.file.Decls {
			if d, ok := decl.(*ast.GenDecl); !ok || d.Tok != token.CONST || s.path != namesFile {
				continue
			}
			for _, name := range stringsIn(decl) {
				switch {
				case name == catalog.LampUnitDir, name == "/mysql": // systemd's own, and only the end of a name
				case strings.ContainsAny(name, "-/"):
					distinct = append(distinct, regexp.QuoteMeta(name))
				default:
					names.words = append(names.words, name, "-"+name, name+"-")
				}
			}
		}
	}
	if len(names.words) == 0 {
		t.Fatalf("there are no names in %s", namesFile)
	}
	names.distinct = regexp.MustCompile(strings.Join(distinct, "|"))
	return names
}

// spelled returns the name that a package must not have in a string; "" if there is none. The help and the messages of
// the commands may mention any.
func (names templateNames) spelled(pkg, text string) string {
	switch {
	case underAny(pkg, []string{"crm/cli", "crm/setup"}) && strings.Contains(text, " "):
		return ""
	case slices.Contains(judges, pkg) && slices.Contains(names.words, text):
		return text
	}
	return names.distinct.FindString(text)
}

// stringsIn yields the string literals in some code, and their values.
func stringsIn(code ast.Node) iter.Seq2[ast.Node, string] {
	return func(yield func(ast.Node, string) bool) {
		for n := range ast.Preorder(code) {
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			if text, _ := strconv.Unquote(literal.Value); !yield(n, text) {
				return
			}
		}
	}
}

// lookupsByLiteral returns the calls such as view.Resource("db").
func lookupsByLiteral(file *ast.File) (calls []ast.Node) {
	for n := range ast.Preorder(file) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) != 1 {
			continue
		}
		method, isMethod := call.Fun.(*ast.SelectorExpr)
		if _, isLiteral := call.Args[0].(*ast.BasicLit); isLiteral && isMethod && method.Sel.Name == "Resource" {
			calls = append(calls, call)
		}
	}
	return calls
}
