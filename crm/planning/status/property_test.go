package status_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"systole/crm/config/model"
	"systole/crm/planning/status"
	_ "systole/integration/structure/seeded"
)

// drawWorld makes a small cluster whose nodes remember whatever may have happened.
func drawWorld(t *rapid.T) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	pick := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }

	line("property stonith-enabled=%s shutdown-lock=%s", pick("fencing", "true", "false"), pick("lock", "true", "false"))
	line("rsc_defaults failure-timeout=%s", pick("failure-timeout", "0", "500s"))
	for _, p := range []string{"a", "b", "c", "d"} {
		line("primitive %s ocf:pacemaker:Stateful meta multiple-active=%s op monitor interval=10s on-fail=%s", p,
			pick("several", "stop_start", "stop_only", "block"), pick("on-fail", "restart", "ignore", "block", "stop", "migrate", "standby", "fence", "demote"))
	}
	line("clone bs b meta clone-max=%s", pick("clone-max", "1", "3"))
	line("clone cs c meta promotable=true")
	line("primitive far ocf:pacemaker:remote params server=192.0.2.1")
	nodes := []string{"x", "y", "z"}
	for _, n := range nodes {
		line("@node %s %s", n, pick("state", "", "", "join=pending", "crmd=offline", "in_ccm=false crmd=offline join=down",
			"in_ccm=false crmd=offline join=down expected=down", "in_ccm=false crmd=offline join=down unproven=true"))
	}
	line("@node far remote_node=true")
	for _, n := range append(nodes, "far") {
		for _, r := range []string{"a", "b", "c", "d", "removed", "far"} {
			var ops []string
			for range rapid.IntRange(0, 4).Draw(t, "operations") {
				op := pick("operation", "start", "stop", "monitor", "monitor/10", "promote", "demote", "migrate_to", "migrate_from") + "=" + pick("code", "0", "0", "0", "1", "5", "7", "8", "?")
				if strings.HasPrefix(op, "migrate") {
					op += ",migrate_source=" + pick("from", n, "x") + ",migrate_target=" + pick("to", n, "y", "z")
				}
				ops = append(ops, op)
			}
			if ops != nil && !(n == "far" && r == "far") {
				line("@on %s %s %s", n, r, strings.Join(ops, " "))
			}
		}
	}
	return b.String()
}

// TestPropStates: whatever happened, the same CIB means the same, is left as it is, and the state agrees with itself.
func TestPropStates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := drawWorld(t)
		root, err := readWorld(text)
		if err != nil {
			t.Fatal(err)
		}
		before := root.String()
		s := status.Unpack(root, now)
		ask(s)
		t.Logf("%s\n%s", text, show(s))
		if root.String() != before {
			t.Fatal("the CIB was changed")
		}
		if again := show(status.Unpack(root, now)); again != show(s) {
			t.Fatalf("the same CIB means something else:\n%s", again)
		}
		for i := range s.Resources {
			agrees(t, s, &s.Resources[i])
		}
		for _, n := range s.Nodes {
			mayRun(t, s, n.Index)
		}
	})
}

// agrees: a resource is where its nodes say it is, and what contains it is there, too.
func agrees(t *rapid.T, s *status.Status, r *status.Resource) {
	if int(r.Index) >= len(s.Resources) || r.Parent >= r.Index {
		t.Fatalf("%s has a wrong number", r.ID)
	}
	for _, n := range r.Active {
		if r.Kind == model.Primitive && !slices.Contains(s.Nodes[n].Active, r.Index) {
			t.Fatalf("%s is active on %s, which does not know", r.ID, s.Nodes[n].Name)
		}
		if r.Parent != status.NoRes && !s.Resources[r.Parent].ActiveOn(n) {
			t.Fatalf("%s is active on %s, what it is in is not", r.ID, s.Nodes[n].Name)
		}
	}
	if r.Kind == model.Primitive && r.IsActive() && r.Role == status.RoleUnknown {
		t.Fatalf("%s is active in no role", r.ID)
	}
}

// mayRun: what was started on a node last, or is starting there, is never taken for stopped there. Safety rests on it.
func mayRun(t *rapid.T, s *status.Status, n status.NodeID) {
	node := &s.Nodes[n]
	if node.IsRemote() || !s.Options.Fencing && !node.Online && !node.Unproven && !s.Options.ShutdownLock {
		return // that node counts as stopped
	}
	for history := range node.State.Path("lrm", "lrm_resources").Each("lrm_resource") {
		ops := status.SortedOps(history)
		last := ops[len(ops)-1]
		if last.Get("operation") != "start" || last.Get("rc-code") != "0" && last.Get("op-status") != "-1" {
			continue // a start that failed may have expired
		}
		if !slices.ContainsFunc(node.Active, func(r status.ResID) bool { return s.Resources[r].BaseID == history.ID() }) {
			t.Fatalf("%s was started on %s, and is taken for stopped", history.ID(), node.Name)
		}
	}
}
