package problem

import (
	"go/ast"
	"go/parser"
	"go/token"
	"math/bits"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// declaredKinds reads the constants of type Kind from the package's source.
func declaredKinds(t *testing.T) (kinds []Kind) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			spec, ok := n.(*ast.ValueSpec)
			if !ok {
				continue
			}
			if of, named := spec.Type.(*ast.Ident); !named || of.Name != "Kind" {
				continue
			}
			for _, value := range spec.Values {
				text, _ := strconv.Unquote(value.(*ast.BasicLit).Value)
				kinds = append(kinds, Kind(text))
			}
		}
	}
	return kinds
}

func TestEachKindHasOneRow(t *testing.T) {
	declared := declaredKinds(t)
	for _, kind := range declared {
		if kind.rank() < 0 {
			t.Errorf("the kind %s has no row in kinds.go", kind)
		}
	}
	for i, row := range table {
		if !slices.Contains(declared, row.Kind) {
			t.Errorf("the row %s has no constant of type Kind", row.Kind)
		}
		if row.Kind.rank() != i {
			t.Errorf("the kind %s has two rows", row.Kind)
		}
	}
}

func TestRowsAreComplete(t *testing.T) {
	for _, row := range table {
		admissions := bits.OnesCount(uint(row.Drill & (AllowsDrill | BarsFencingDrill | BarsDrill)))
		for part, present := range map[string]bool{
			"a severity":                   row.Worst == Warning || row.Worst == Critical,
			"a topic":                      row.Topics != 0,
			"exactly one effect on drills": admissions == 1,
			"an effect on moves":           row.Move != 0,
			"an effect on forecasts":       row.Forecast != 0,
			"a meaning, as a sentence":     strings.HasSuffix(row.Meaning, "."),
		} {
			if !present {
				t.Errorf("the row %s needs %s", row.Kind, part)
			}
		}
	}
}

// During a rolling upgrade, another node may report a kind that this release does not know.
func TestKindOfALaterRelease(t *testing.T) {
	later := Problem{Kind: "later", Severity: Warning, Subject: "www", SeenBy: "b"}
	traits := later.Kind.Traits()
	if traits.Drill != BarsDrill || traits.Forecast != NoRisk || traits.Topics != OfResources {
		t.Errorf("its traits are %+v", traits)
	}
	if later.Kind.Label() != "" || later.SpeaksAgainst("www", "b") {
		t.Error("it has a label, or speaks against a move")
	}
	if Compare(later, Problem{Kind: NoQuorum, Severity: Warning}) >= 0 {
		t.Error("it is not the first of its severity")
	}
}
