package audit_test

import (
	"slices"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/control/audit"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
)

const configuration = `primitive f stonith:fence_ipmilan
primitive a ocf:pacemaker:Dummy
primitive q ocf:pacemaker:Dummy meta requires=quorum
primitive u ocf:pacemaker:Dummy meta is-managed=false
primitive k ocf:pacemaker:Dummy
clone ks k meta clone-max=2
primitive s ocf:pacemaker:Stateful
clone ss s meta promotable=true
@node n1
@node n2
@node n3
`

// graph reads actions such as "start a n2", "fence n1" or "migrate_to a n1 n1", whose last word is the source. After ";" an action waits
// for the one before it, after "," for nothing.
func graph(text string) *transition.Graph {
	g := &transition.Graph{}
	for chain := range strings.SplitSeq(text, ",") {
		var before []transition.ActionID
		for step := range strings.SplitSeq(chain, ";") {
			f := strings.Fields(step)
			a := &transition.Action{ID: transition.ActionID(len(g.Synapses) + 1), Kind: transition.KindCluster, Task: transition.TaskFence, Node: f[1]}
			if f[0] != "fence" {
				a.Kind, a.Task, a.Key, a.Node = transition.KindResource, f[0], transition.OpKey(f[1], f[0], 0), f[2]
			}
			if f[0] == "monitor" {
				a.Attributes = []cib.Attr{{Name: "CRM_meta_op_target_rc", Value: "7"}}
			}
			if len(f) == 4 {
				a.Attributes = []cib.Attr{{Name: "CRM_meta_migrate_source", Value: f[3]}}
			}
			g.Synapses, before = append(g.Synapses, transition.Synapse{Action: a, Inputs: before}), []transition.ActionID{a.ID}
		}
	}
	return g
}

func TestCheck(t *testing.T) {
	const (
		a       = "@op n1 a start 0\n"
		twice   = a + "@op n3 a start 0\n"
		two     = "@op n1 k start 0\n@op n2 k start 0\n"
		replica = "@op n2 s start 0\n@op n3 s monitor 7\n"
		primary = "@op n1 s promote 0\n" + replica
	)
	for _, c := range []struct{ history, plan, want string }{
		{a, "stop a n1; start a n2", ""},
		{a, "stop a n1; start k:0 n1; start a n2", ""},
		{a, "fence n1; start a n2", ""},
		{a, "start a n1", ""},
		{a, "start a n2", "start of a on n2: the resource may already be active on other nodes [n1], and the limit is 1"},
		{a, "stop a n1, start a n2", "start of a on n2"},
		{a, "fence n1, start a n2", "start of a on n2"},
		{a, "fence n3; start a n2", "start of a on n2"},
		{twice, "stop a n1; start a n1", "start of a on n1"},
		{"", "start a n1, start a n2", "start of a on n1"},
		{"@op n1 q start 0\n", "fence n1, start q n2", ""},
		{"@node n4 lost\n@op n4 q start 0\n", "start q n2", ""},
		{"@node n4 unproven\n@op n4 q start 0\n", "start q n2", "start of q on n2"},
		{"", "monitor a n1; start a n2", ""},
		{"", "monitor a n1, start a n2", "does not wait for the probe on n1"},

		{a, "migrate_to a n1 n1; migrate_from a n2 n1; stop a n1", ""},
		{twice, "migrate_to a n1 n1; migrate_from a n2 n1; stop a n1", "migrate_to of a on n1"},

		{"@op n1 k start 0\n", "start k:1 n2", ""},
		{two, "stop k:0 n1; start k:0 n3", ""},
		{two, "start k:0 n3", "[n1 n2], and the limit is 2"},

		{primary, "demote s:0 n1; promote s:1 n2", ""},
		{primary, "fence n1; promote s:1 n2", ""},
		{primary, "promote s:0 n1", ""},
		{primary, "demote s:0 n1, promote s:1 n2", "the resource may already be promoted on other nodes [s:0 on n1]"},
		{replica, "promote s:0 n2", "[s on n1]"},
		{replica, "monitor s:1 n1, promote s:0 n2", "[s on n1]"},
		{replica, "monitor s:1 n1; promote s:0 n2", ""},
		{"@op n1 s demote 1\n" + replica, "promote s:1 n2", "[s on n1]"},
		{"@op n1 s demote 1\n" + replica, "stop s:0 n1; promote s:1 n2", ""},
		{"@op n1 s stop 1\n" + replica, "fence n1; promote s:1 n2", ""},
		{"", "promote s:0 n1, promote s:1 n2", "promote of s:0 on n1"},
		{a, "promote a n1", "not promotable"},

		{a, "stop a n1; delete a n1, delete a n2", ""},
		{a, "delete a n1", "the resource may still be active there"},

		{"@op n1 u start 0\n", "monitor u n2, cancel u n1", ""},
		{"@op n1 u start 0\n", "stop u n1", "it is not managed"},
	} {
		root, err := world.Parse(configuration + c.history)
		if err != nil {
			t.Fatal(err)
		}
		got := audit.Check(status.Unpack(root, world.Now), graph(c.plan))
		if (len(got) == 0) != (c.want == "") || len(got) > 0 && !strings.Contains(got[0].Text, c.want) {
			t.Errorf("%q after\n%sgot %v, want %q", c.plan, c.history, got, c.want)
		}
	}
}

func TestWithout(t *testing.T) {
	g := graph("stop a n1; start a n2; start q n2; start u n2, start k:0 n1")
	slices.Reverse(g.Synapses) // what waits may be listed first
	var left []string
	for _, s := range audit.Without(g, []audit.Objection{{Action: 2}}).Synapses {
		left = append(left, s.Action.Key)
	}
	if want := []string{"k:0_start_0", "a_stop_0"}; !slices.Equal(left, want) || len(g.Synapses) != 5 {
		t.Errorf("left: %v, want %v; the original has %d of 5 actions", left, want, len(g.Synapses))
	}
}
