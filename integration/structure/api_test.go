package structure

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// docs/reference/api.md must list exactly the routes that the daemon serves on its local socket.
func TestAPIPageHasAllRoutes(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "reference", "api.md"))
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, m := range regexp.MustCompile("`([A-Z]+ /[^` ]*)`").FindAllStringSubmatch(string(page), -1) {
		listed[m[1]] = true
	}
	served := parse(t).routes()
	if len(served) == 0 {
		t.Fatal("no route was found in the source")
	}
	for route, at := range served {
		if !listed[route] {
			t.Errorf("%s: docs/reference/api.md does not list %s", at, route)
		}
	}
	for route := range listed {
		if served[route] == "" {
			t.Errorf("docs/reference/api.md lists %s, which the daemon does not serve", route)
		}
	}
}

// apiRoute matches the pattern of one request. A pattern that ends with a slash only leads to another handler.
var apiRoute = regexp.MustCompile(`^([A-Z]+ )?(/v1/\S*[^/]|/metrics)$`)

// routes returns where each route of the API is registered: in a call with a pattern and a handler, or as the key of a map of
// handlers. It reads the source, because a ServeMux cannot list its patterns. Clients use POST for a route without a method.
func (all tree) routes() map[string]string {
	found := map[string]string{}
	for pkg, files := range all {
		if !under(pkg, "crm") && !under(pkg, "cmd") {
			continue
		}
		for _, s := range files {
			ast.Inspect(s.file, func(n ast.Node) bool {
				var pattern ast.Expr
				switch n := n.(type) {
				case *ast.CallExpr:
					if len(n.Args) == 2 {
						pattern = n.Args[0]
					}
				case *ast.KeyValueExpr:
					pattern = n.Key
				}
				if m := apiRoute.FindStringSubmatch(all.text(pkg, pattern)); m != nil {
					if m[1] == "" {
						m[1] = "POST "
					}
					found[m[1]+m[2]] = s.position(n)
				}
				return true
			})
		}
	}
	return found
}

// text returns the value of a constant string expression in a package. A part that is not constant becomes a space.
func (all tree) text(pkg string, e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return all.text(pkg, e.X) + all.text(pkg, e.Y)
	case *ast.Ident:
		return all.text(pkg, all.constant(pkg, e.Name))
	case *ast.SelectorExpr:
		if from, ok := e.X.(*ast.Ident); ok {
			for _, imported := range all.imports(pkg) {
				if other, ok := ours(imported); ok && strings.HasSuffix(imported, "/"+from.Name) {
					return all.text(other, e.Sel)
				}
			}
		}
	}
	return " "
}

// constant returns the expression that defines a constant of a package; nil if there is none.
func (all tree) constant(pkg, name string) ast.Expr {
	for _, s := range all[pkg] {
		for _, decl := range s.file.Decls {
			gen, ok := decl.(*ast.GenDecl)
			if !ok || gen.Tok != token.CONST {
				continue
			}
			for _, spec := range gen.Specs {
				v := spec.(*ast.ValueSpec)
				for i, value := range v.Values {
					if v.Names[i].Name == name {
						return value
					}
				}
			}
		}
	}
	return nil
}
