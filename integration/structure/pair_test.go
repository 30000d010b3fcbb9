package structure

import (
	"go/ast"
	"slices"
	"testing"
)

// The rest of a node asks for the pair.Mode, which a majority cluster has too.
func TestPairHasOneBoundary(t *testing.T) {
	boundary := []string{"crm/node/pair.go", "crm/node/wiring.go"}
	uses := 0
	for _, s := range parse(t)["crm/node"] {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if name, ok := n.(*ast.Ident); ok && name.Name == "pairLoop" {
				uses++
				if !slices.Contains(boundary, s.path) {
					t.Errorf("%s uses the pair loop; only %v may", s.position(n), boundary)
				}
			}
			return true
		})
	}
	if uses == 0 {
		t.Error("no use of the pair loop was found")
	}
}
