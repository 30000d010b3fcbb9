package placement_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// TestRules runs the files under testdata: "place" prints where everything in a world goes (see world), "explain RESOURCE" why, in
// the world placed last. The comment above each case says why the answer is right.
func TestRules(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "*.rules"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var last *status.Status
			datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
				switch d.Cmd {
				case "place":
					last = world(t, d.Input)
					return places(last, placement.Place(last, placement.Options{}))
				case "explain":
					r, ok := last.Resource(d.CmdArgs[0].Key)
					if !ok {
						return "no such resource\n"
					}
					return explained(last, r.Index)
				}
				d.Fatalf(t, "unknown command %s", d.Cmd)
				return ""
			})
		})
	}
}

func places(s *status.Status, p *placement.Placement) string {
	var b strings.Builder
	for i := range s.Resources {
		r := &s.Resources[i]
		switch n := p.Node[i]; {
		case r.Kind != model.Primitive || r.Orphan && n == status.NoNode && !r.IsActive():
		case n == status.NoNode:
			fmt.Fprintf(&b, "%s: nowhere\n", r.ID)
		default:
			fmt.Fprintf(&b, "%s: %s on %s\n", r.ID, p.Role[i], s.Nodes[n].Name)
		}
	}
	return b.String()
}

func explained(s *status.Status, r status.ResID) string {
	var b strings.Builder
	why, nodes := placement.Place(s, placement.Options{Notes: true}).Explain(r)
	fmt.Fprintln(&b, why)
	for _, n := range nodes {
		fmt.Fprintf(&b, "  %s %s\n", n.Node, score.Score(n.Score))
		for _, c := range n.Contributions {
			fmt.Fprintf(&b, "    %s %s\n", score.Score(c.Score), c.Source)
		}
		for _, r := range n.Refusals {
			fmt.Fprintf(&b, "    no: %s\n", r)
		}
	}
	return b.String()
}
