package actions_test

import (
	"slices"
	"strings"
	"testing"
)

const (
	fencing = "property stonith-enabled=true\nprimitive device stonith:fence_ipmilan\n"
	two     = "primitive a ocf:heartbeat:Dummy\nprimitive b ocf:heartbeat:Dummy\n"
)

// TestRules has one small example for each group of rules: the summary, and chains of actions of which each waits for the one
// before it.
func TestRules(t *testing.T) {
	for _, c := range []struct {
		rule, world string
		summary     string // lines of the summary, sorted
		chains      []string
	}{
		{"nothing to do", "n1: a b\n" + two, "", nil},
		{"probes come before every start", "n1: new a | n2: new a\nprimitive a ocf:heartbeat:Dummy", "Start a (n1)",
			[]string{"a_monitor_0@n1 a_start_0@n1", "a_monitor_0@n2 a_start_0@n1"}},
		{"what failed stops before it starts again", "n1: a!\nprimitive a ocf:heartbeat:Dummy op monitor interval=10s",
			"Recover a (n1)", []string{"a_stop_0@n1 a_start_0@n1 a_monitor_10000@n1"}},
		{"a move stops first", "n1: a | n2:\nprimitive a ocf:heartbeat:Dummy\nlocation l a inf: n2",
			"Move a (n1 -> n2)", []string{"a_stop_0@n1 a_start_0@n2"}},
		{"a live migration stops last", "n1: a | n2:\nprimitive a ocf:heartbeat:Dummy meta allow-migrate=true\nlocation l a inf: n2",
			"Migrate a (n1 -> n2)", []string{"a_migrate_to_0@n1 a_migrate_from_0@n2 a_stop_0@n1"}},
		{"nothing starts twice: the lost node is fenced first", "n1: device | n2: lost a\n" + fencing + "primitive a ocf:heartbeat:Dummy",
			"Fence (reboot) n2 due to peer is no longer part of the cluster\nMove a (n2 -> n1)",
			[]string{"stonith-n2-reboot@n2 a_start_0@n1"}},
		{"an instance does not migrate live to where another one stops", "n1: b! | n2: b\n" + fencing + "primitive a ocf:heartbeat:Dummy\n" +
			"primitive b ocf:heartbeat:Dummy meta allow-migrate=true\nclone c b\ncolocation l -inf: c a",
			"Move b:1 (n2 -> n1)\nStart a (n2)\nStart device (n1)\nStop b:0 (n1) due to node availability", []string{"b:0_stop_0@n1 b:1_start_0@n1"}},
		{"a fence device counts as active where it can be used", "n1: lost device | n2: device?\n" + fencing,
			"Fence (reboot) n1 due to peer is no longer part of the cluster\nRecover device (n2)", nil},
		{"a node that leaves is left by everything first", "n1: | n2: leaves a\nprimitive a ocf:heartbeat:Dummy",
			"Move a (n2 -> n1)", []string{"a_stop_0@n2 do_shutdown-n2@n2"}},
		{"an order holds in both directions", "n1: a! b\n" + two + "order o Mandatory: a b",
			"Recover a (n1)\nRestart b (n1) due to required a start",
			[]string{"b_stop_0@n1 a_stop_0@n1 a_start_0@n1 b_start_0@n1"}},
		{"an optional order moves nothing", "n1: a! b\n" + two + "order o Optional: a b", "Recover a (n1)", nil},
		{"what cannot start keeps its followers down", "n1:\n" + two + "order o Mandatory: a b\nlocation l a -inf: n1",
			"Start b (n1) due to unrunnable a start blocked", nil},
		{"a group starts in order and stops backwards", "n1: a! b\n" + two + "group g a b",
			"Recover a (n1)\nRestart b (n1) due to required a start",
			[]string{"b_stop_0@n1 a_stop_0@n1 a_start_0@n1 b_start_0@n1 g_running_0"}},
		{"unmanaged means hands off", "n1: a!\nprimitive a ocf:heartbeat:Dummy meta is-managed=false", "", nil},
		{"what follows a failed resource that is not managed stays down", "n1: a?\nprimitive a ocf:heartbeat:Dummy meta is-managed=false\n" +
			"primitive b ocf:heartbeat:Dummy\ngroup g a b", "Start b (n1) due to unrunnable a start blocked", nil},
		{"or up, if it is", "n1: a? b\nprimitive a ocf:heartbeat:Dummy meta is-managed=false\nprimitive b ocf:heartbeat:Dummy\ngroup g a b", "", nil},
		{"an instance waits until every node can be asked", "n1: device a | n2: joins new device a | n3:\n" + fencing + "primitive a ocf:heartbeat:Dummy\nclone c a",
			"Start a:1 (n3) due to unrunnable a:0 monitor blocked", nil},
		{"another fence device switches its node on again", "n1: device~ a\nproperty stonith-enabled=true\nprimitive device stonith:fence_scsi meta provides=unfencing\n" +
			"primitive a ocf:heartbeat:Dummy meta requires=unfencing", "Fence (on) n1 due to Device definition changed\nRestart a (n1) due to required stonith\nRestart device (n1)",
			[]string{"a_stop_0@n1 stonith-n1-on@n1 a_start_0@n1"}},
		{"promotion follows the start, demotion comes before the stop", "n1: leaves a+ | n2:\nprimitive a ocf:heartbeat:Stateful\n" +
			"clone c a meta promotable=true clone-max=1\nlocation l c role=Promoted 10: n2", "Move a:0 (n1 -> n2 Promoted)",
			[]string{"a:0_demote_0@n1 a:0_stop_0@n1 a:0_start_0@n2 a:0_promote_0@n2"}},
		{"a restart for new parameters goes on after the demotion",
			"n1: a-\nprimitive a ocf:heartbeat:Stateful params state=new\nclone c a meta promotable=true",
			"Restart a:0 (Unpromoted n1) due to resource definition change", []string{"a:0_stop_0@n1 a:0_start_0@n1"}},
		{"the demotion's own parameters restart nothing",
			"n1: a-\nprimitive a ocf:heartbeat:Stateful op demote interval=0 op_params why=fault\nclone c a meta promotable=true", "", nil},
		{"notified instances hear of it before and after", "n1: | n2: a\nprimitive a ocf:heartbeat:Dummy\nclone c a meta notify=true",
			"Start a:1 (n1)", []string{"a:0_pre_notify_start_0@n2 a:1_start_0@n1 a:0_post_notify_start_0@n2"}},
	} {
		t.Run(c.rule, func(t *testing.T) {
			s, r := decide(cluster(t, c.world), now)
			got := summaryLines(r)
			slices.Sort(got)
			if text := strings.Join(got, "\n"); text != c.summary {
				t.Errorf("summary:\n%s\nwant:\n%s", text, c.summary)
			}
			for _, names := range c.chains {
				if err := chain(s, r, strings.Fields(names)...); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
