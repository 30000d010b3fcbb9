package structure

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// Only the requests that a node needs while it joins or leaves may be open to nodes that are not members.
func TestOnlyListedRoutesAllowNonMembers(t *testing.T) {
	want := []string{"adoptRoute", "caKeyRoute", "departRoute", "enterRoute", "helloRoute", "renewRoute", "trustRoute"}
	var got []string
	for pkg, sources := range parse(t) {
		for _, s := range sources {
			if under(pkg, "crm/service/rpc") || strings.HasSuffix(s.path, "_test.go") {
				continue
			}
			var variable *ast.ValueSpec // the last one that was declared
			ast.Inspect(s.file, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.ValueSpec:
					variable = n
				case *ast.Ident:
					if n.Name != "AllowNonMembers" {
						break
					}
					if pkg == "crm/service/cluster" && variable != nil && n.Pos() < variable.End() {
						got = append(got, variable.Names[0].Name)
					} else {
						got = append(got, s.position(n))
					}
				case *ast.CallExpr:
					if types.ExprString(n.Fun) == "rpc.NewMux" && pkg != "crm/service/cluster" {
						t.Errorf("%s: only crm/service/cluster decides who is a member", s.position(n))
					}
				}
				return true
			})
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("open to non-members: %q, want %q", got, want)
	}
}
