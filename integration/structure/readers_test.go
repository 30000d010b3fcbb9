package structure

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// documentOwners are the packages and files that may take the XML of the CIB apart. All others ask crm/config/effective what the
// configuration means, and crm/consensus/command what is recorded about a node.
var documentOwners = []string{
	"crm/config/cib", "crm/consensus/command", "crm/config/effective", // the document, the records in it, and the meaning of its configuration
	"crm/planning/status", "crm/planning/scheduler/actions/attributes.go", "crm/view/display/history.go", // also read histories that Pacemaker wrote
	"crm/planning/simulate", "crm/control/plancache/plancache.go", // write and compare status sections
	"crm/view/analyze/parts.go", "crm/view/explain/edit.go", "crm/service/apiserver/eventacl.go", // edit a copy to try something out
	"integration", // checks the product independently
}

func TestOneFactHasOneReader(t *testing.T) {
	used := map[string]bool{}
	for _, files := range parse(t) {
		for _, s := range files {
			for _, use := range rawReads(s) {
				if i := slices.IndexFunc(documentOwners, func(owner string) bool { return under(s.path, owner) }); i >= 0 {
					used[documentOwners[i]] = true
				} else {
					t.Errorf("%s: ask crm/config/effective about the configuration, and crm/consensus/command about the record of a node", use)
				}
			}
		}
	}
	for _, owner := range documentOwners {
		if !used[owner] {
			t.Errorf("%s no longer reads the XML itself: take it off the list", owner)
		}
	}
}

// rawReads returns the places where a file reads attribute sets as they are written, or names the elements of a node's record.
func rawReads(s source) (found []string) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			if n.Value == `"node_state"` || n.Value == `"lrm_rsc_op"` {
				found = append(found, s.position(n)+" "+n.Value)
			}
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && x.Name == "cib" && (n.Sel.Name == "Pairs" || n.Sel.Name == "Written") {
				found = append(found, s.position(n)+" cib."+n.Sel.Name)
			}
		}
		return true
	})
	return found
}

// spellings has words of the status section, and the files that may spell them: their one reader, and those that write them.
var spellings = map[string][]string{
	`"fail-count-"`:   {"crm/config/model/failures.go", "crm/planning/simulate/inject.go"},
	`"last-failure-"`: {"crm/config/model/failures.go", "crm/planning/simulate/inject.go"},
	`"in_ccm"`:        {"crm/config/model/presence.go", "crm/consensus/command/record.go", "crm/consensus/command/quorum.go", "crm/planning/simulate"},
}

func TestFailuresAndMembershipHaveOneReader(t *testing.T) {
	for pkg, files := range parse(t) {
		if under(pkg, "integration") {
			continue
		}
		for _, s := range files {
			for n := range ast.Preorder(s.file) {
				word, ok := n.(*ast.BasicLit)
				if !ok {
					continue
				}
				if owners := spellings[word.Value]; owners != nil && !underAny(s.path, owners) {
					t.Errorf("%s spells %s: ask %s", s.position(n), word.Value, owners[0])
				}
			}
		}
	}
}

// processListers are the files that may list /proc. Those besides the reader look for a watchdog's holder, and for a
// directory's writers.
var processListers = []string{
	"agents/internal/proc/census.go", "crm/node/watchdog/try.go", "crm/setup/template/datastep/tree.go",
}

func TestProcessesHaveOneReader(t *testing.T) {
	listing := regexp.MustCompile(`^./proc(/?.$|/[[*])`)
	for pkg, files := range parse(t) {
		for _, s := range files {
			if under(pkg, "integration") || strings.HasSuffix(s.path, "_test.go") || underAny(s.path, processListers) {
				continue
			}
			for n := range ast.Preorder(s.file) {
				call, ok := n.(*ast.CallExpr)
				if !ok || len(call.Args) != 1 {
					continue
				}
				word, ok := call.Args[0].(*ast.BasicLit)
				if ok && listing.MatchString(word.Value) {
					t.Errorf("%s lists all processes: ask agents/internal/proc", s.position(n))
				}
			}
		}
	}
}
