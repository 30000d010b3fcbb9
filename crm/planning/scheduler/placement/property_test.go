package placement_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	_ "systole/integration/structure/seeded"
)

// drawWorld makes a small cluster in any state, as world reads it.
func drawWorld(t *rapid.T) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	pick := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
	line("property stonith-enabled=false placement-strategy=%s symmetric-cluster=%t", pick("strategy", "default", "utilization", "minimal", "balanced"), !rapid.Bool().Draw(t, "opt-in"))
	line("rsc_defaults resource-stickiness=%s migration-threshold=1", pick("stickiness", "0", "1", "inf"))
	roots, parts := []string{"a", "b", "g", "g2", "ks", "ss"}, []string{"a", "b", "g1", "g2", "k", "s"}
	line("primitive a ocf:pacemaker:Dummy meta is-managed=%t utilization cpu=2", pick("managed", "yes", "yes", "no") == "yes")
	for _, p := range parts[1:] {
		line("primitive %s ocf:pacemaker:Stateful utilization cpu=1", p)
	}
	line("group g g1 g2")
	line("clone ks k meta clone-max=%s interleave=%t", pick("clone-max", "0", "1", "2", "3"), rapid.Bool().Draw(t, "interleave"))
	line("clone ss s meta promotable=true promoted-max=%s", pick("promoted-max", "1", "2"))
	nodes := []string{"n1", "n2", "n3"}[:rapid.IntRange(1, 3).Draw(t, "nodes")]
	for i := range rapid.IntRange(0, 6).Draw(t, "constraints") {
		x, y, points := pick("rsc", roots...), pick("with", roots...), pick("score", "inf", "-inf", "50", "-50", "500000")
		role := ""
		if y == "ss" {
			role = pick("role", "", ":Promoted", ":Unpromoted")
		}
		switch {
		case rapid.Bool().Draw(t, "location"):
			line("location l%d %s %s: %s", i, x, points, pick("node", nodes...))
		case x != y && !(strings.HasPrefix(x, "g") && strings.HasPrefix(y, "g")): // a group has no opinion about its own member
			line("colocation c%d %s: %s %s%s", i, points, x, y, role)
		}
	}
	for _, n := range nodes {
		line("node %s utilization cpu=%s", n, pick("capacity", "1", "4"))
		line("@node %s %s", n, pick("state", "", "", "standby", "offline", "unproven"))
		for _, p := range parts {
			switch pick("history of "+p, "nothing", "idle", "runs", "failed", "promoted") {
			case "idle":
				line("@idle %s %s", n, p)
			case "runs":
				line("@runs %s %s", n, p)
			case "failed":
				line("@runs %s %s failed", n, p)
			case "promoted":
				line("@runs %s %s", n, p)
				if p == "s" {
					line("@attr %s master-s 10", n)
				}
			}
		}
	}
	return b.String()
}

func TestPropPlacement(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		text := drawWorld(r)
		s := world(t, text)
		p := placement.Place(s, placement.Options{})
		for i := range s.Resources {
			check(r, s, p, &s.Resources[i], text)
		}
		if again := placement.Place(s, placement.Options{}); !reflect.DeepEqual(p, again) {
			r.Fatalf("another run places otherwise:\n%s", text)
		}
		noted := placement.Place(s, placement.Options{Notes: true})
		if !reflect.DeepEqual(p.Scores(), noted.Scores()) || !reflect.DeepEqual(p.Node, noted.Node) {
			r.Fatalf("taking notes changes the placement:\n%s", text)
		}
	})
}

// check: what the cluster manages is only where it may be, and no clone has more instances than allowed.
func check(t *rapid.T, s *status.Status, p *placement.Placement, r *status.Resource, text string) {
	n := p.Node[r.Index]
	switch {
	case r.Kind == model.Clone:
		placed, promoted := 0, 0
		for _, c := range r.Children {
			if s.Resources[c].Managed && p.Node[c] != status.NoNode {
				placed++
			}
			if p.Role[c] == status.RolePromoted {
				promoted++
			}
		}
		if placed > r.Clone.Max || r.Promotable && promoted > r.Clone.PromotedMax {
			t.Fatalf("%s: %d instances, %d promoted\n%s", r.ID, placed, promoted, text)
		}
	case r.Kind == model.Primitive && r.Managed && n != status.NoNode:
		node := &s.Nodes[n]
		if !node.Online || node.Standby || node.Unproven || node.Shutdown {
			t.Fatalf("%s is placed on %s, which takes nothing\n%s", r.ID, node.Name, text)
		}
		for _, rec := range p.Scores() {
			if rec.Resource == r.Index && rec.Node == n && rec.Stage == "pcmk__clone_assign" && score.Score(rec.Score) <= score.MinusInfinity {
				t.Fatalf("%s is placed on %s, where it is banned\n%s", r.ID, node.Name, text)
			}
		}
	}
}
