package actions_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"systole/crm/planning/scheduler/actions"
	"systole/crm/planning/simulate"
	"systole/crm/planning/transition"
	_ "systole/integration/structure/seeded"
)

// draw makes a small cluster in a random state, as [cluster] reads it.
func draw(t *rapid.T) string {
	pick := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
	var b strings.Builder
	rsc := []string{"a", "b", "c", "d", "e"}
	for i, n := range []string{"n1", "n2", "n3"}[:rapid.IntRange(1, 3).Draw(t, "nodes")] {
		if i > 0 {
			b.WriteString(" | ")
		}
		b.WriteString(n + ": " + pick("state "+n, "", "", "leaves ", "lost "))
		for _, r := range rsc {
			b.WriteString(pick(r+" on "+n, "", "", r+" ", r+"! "))
		}
		b.WriteString(pick("unprobed on "+n, "", "new a d"))
	}
	b.WriteString("\nproperty stonith-enabled=true\nprimitive device stonith:fence_ipmilan\n")
	for _, r := range rsc {
		fmt.Fprintf(&b, "primitive %s ocf:heartbeat:Dummy op monitor interval=10s meta is-managed=%s allow-migrate=%s\n", r,
			pick("managed "+r, "true", "true", "true", "false"), pick("migrates "+r, "true", "false"))
	}
	b.WriteString("group g b c\n")
	fmt.Fprintf(&b, "clone k d meta interleave=%s notify=%s\n", pick("interleave", "true", "false"), pick("notify", "true", "false"))
	all := []string{"a", "g", "k", "e"}
	for i := range rapid.IntRange(0, 4).Draw(t, "constraints") {
		x := rapid.IntRange(0, 2).Draw(t, "first")
		y := rapid.IntRange(x+1, 3).Draw(t, "second")
		switch pick("kind", "order", "together", "place") {
		case "order":
			fmt.Fprintf(&b, "order o%d %s: %s %s\n", i, pick("order", "Mandatory", "Optional", "Serialize"), all[x], all[y])
		case "together":
			fmt.Fprintf(&b, "colocation c%d %s: %s %s\n", i, pick("score", "inf", "-inf", "10"), all[y], all[x])
		default:
			fmt.Fprintf(&b, "location l%d %s %s: %s\n", i, all[x], pick("score", "inf", "-inf", "10"), pick("node", "n1", "n2"))
		}
	}
	return b.String()
}

// real reports whether an action changes something: on paper, a node that was asked to leave stays and is asked again.
func real(a actions.Action) bool { return a.InGraph && !a.Pseudo && a.Task != transition.TaskShutdown }

// TestPropSettles carries out one transition after the other. Each comes to its end, and soon nothing is left to do but what is
// blocked, for a reason that is reported.
func TestPropSettles(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := draw(t)
		root, at := cluster(t, text), now
		var last []string
		for range 8 {
			_, r := decide(root, at)
			at = at.Add(time.Minute)
			last = summaryLines(r)
			if !slices.ContainsFunc(r.Plan.Actions, real) {
				for _, c := range r.Plan.Changes {
					if !c.Blocked || c.Reason == "" {
						t.Fatalf("%s\nleft undone: %q", text, last)
					}
				}
				return
			}
			done := simulate.Execute(root, r.Graph, simulate.ExecuteOptions{At: at})
			if len(done.Waiting) > 0 {
				t.Fatalf("%s\n%q gets stuck: %v", text, last, done.Waiting[0])
			}
			root = done.CIB
		}
		t.Fatalf("%s\ndoes not settle: %q", text, last)
	})
}
