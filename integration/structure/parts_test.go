package structure

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// assemblies are the types of crm/node that put parts together. Config is the caller's.
var assemblies = []string{"Node", "backend", "Config"}

// A part that holds the node or the whole store, or embeds a shared struct, can reach anything, and its fields no longer say what it needs.
func TestPartsOfANodeNameWhatTheyNeed(t *testing.T) {
	structs := structsOf(parse(t)["crm/node"])
	for name, fields := range structs {
		if slices.Contains(assemblies, name) {
			continue
		}
		for _, field := range fields {
			typ := types.ExprString(field.Type)
			target, isPointer := strings.CutPrefix(typ, "*")
			embedsShared := field.Names == nil && isPointer && structs[target] != nil
			if embedsShared || target == "Node" || target == "store.Store" {
				t.Errorf("crm/node: %s has a whole %s: give it only what it uses, in wiring.go and stores.go", name, typ)
			}
		}
	}
}

// given are the fields that a part gets from its node. The compiler does not notice when one is left out.
var given = []string{
	"name", "incarnation", "started", "timing", "clock", "log", "store",
	"cib", "lastKnown", "record", "withNewestCIB", "mode",
}

func TestPartsOfANodeGetWhatTheyName(t *testing.T) {
	files := parse(t)["crm/node"]
	structs := structsOf(files)
	wiring := files[slices.IndexFunc(files, func(s source) bool { return s.path == "crm/node/wiring.go" })]
	checked := 0
	for n := range ast.Preorder(wiring.file) {
		part, ok := n.(*ast.CompositeLit)
		if !ok || slices.Contains(assemblies, types.ExprString(part.Type)) {
			continue
		}
		for _, field := range structs[types.ExprString(part.Type)] {
			for _, name := range field.Names {
				if !slices.Contains(given, name.Name) {
					continue
				}
				checked++
				if !setsField(part, name.Name) {
					t.Errorf("%s: %s is not given its %s", wiring.position(part), part.Type, name)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no part was found in wiring.go")
	}
}

// setsField says whether a struct literal has a value for a field. A literal without keys has one for each.
func setsField(literal *ast.CompositeLit, field string) bool {
	return slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
		pair, keyed := e.(*ast.KeyValueExpr)
		return !keyed || types.ExprString(pair.Key) == field
	})
}

// structsOf returns the fields of each struct type, by its name.
func structsOf(files []source) map[string][]*ast.Field {
	structs := map[string][]*ast.Field{}
	for _, s := range files {
		for n := range ast.Preorder(s.file) {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				continue
			}
			if st, ok := spec.Type.(*ast.StructType); ok {
				structs[spec.Name.Name] = st.Fields.List
			}
		}
	}
	return structs
}
