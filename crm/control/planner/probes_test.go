package planner

import (
	"slices"
	"testing"

	"systole/crm/planning/scheduler"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/integration/scheduler/world"
)

// beforeProbes plans for a cluster, and returns what the nodes are ordered to do while no probe has answered.
func beforeProbes(t *testing.T, text string) (done []string) {
	t.Helper()
	root, err := world.Parse("property stonith-enabled=false\nrsc_defaults resource-stickiness=100\n" + text)
	if err != nil {
		t.Fatal(err)
	}
	p := Make(status.Unpack(root, world.Now), scheduler.Options{})
	if p.Objections != nil {
		t.Fatal(p.Objections)
	}
	run := transition.NewRun(p.Graph)
	walk := func(hold bool) {
		for started := true; started; {
			started = false
			for a := range run.Ready(world.Now) {
				started = true
				if hold && a.Kind == transition.KindResource && a.Task != transition.TaskCancel && a.Interval() == 0 {
					done = append(done, a.Task+" "+a.Resource.ID+" "+a.Node)
				}
				if !hold || a.Task != "monitor" || a.Interval() > 0 {
					run.Confirm(a.ID, transition.Succeeded)
				}
			}
		}
	}
	walk(true)
	for _, probe := range run.InFlight() {
		run.Confirm(probe.Action.ID, transition.Succeeded)
	}
	if walk(false); run.State() != transition.Complete {
		t.Errorf("the transition is %v, want it complete", run.State())
	}
	slices.Sort(done)
	return done
}

// The history of db on node a was cleared.
func TestDependentsWaitForProbeAfterCleanup(t *testing.T) {
	const (
		db = "primitive db ocf:pacemaker:Stateful\nclone dbs db meta promotable=true notify=true\n" +
			"@op b db start 0\n@attr a master-db 10\n@attr b master-db 5\n"
		x = "primitive x ocf:pacemaker:Dummy\n@op a x start 0\n@op b x monitor 7\n"
		y = "primitive y ocf:pacemaker:Dummy\n@op a y start 0\n@op b y monitor 7\n"
		p = "primitive p ocf:pacemaker:Stateful\nclone ps p meta promotable=true notify=true\n" +
			"@op a p promote 0\n@op b p start 0\n@attr a master-p 10\n@attr b master-p 5\n"
	)
	for name, text := range map[string]string{
		"primitive after promote":  db + x + "order o Mandatory: dbs:promote x:start\ncolocation c inf: x dbs:Promoted\n",
		"primitive that moves":     db + x + "order o Mandatory: dbs:promote x:start\ncolocation c inf: x dbs:Promoted\nlocation l dbs role=Promoted 1000: b\n",
		"primitive after start":    db + x + "order o Mandatory: dbs x\n",
		"group after promote":      db + x + y + "group g x y\norder o Mandatory: dbs:promote g:start\n",
		"clone after promote":      db + x + "clone xs x meta clone-max=1\norder o Mandatory: dbs:promote xs:start\n",
		"promotable after start":   db + p + "order o Mandatory: dbs ps\n",
		"promotable after promote": db + p + "order o Mandatory: dbs:promote ps:start\n",
		"promotion after promote":  db + p + "order o Mandatory: dbs:promote ps:promote\n",
		"member of a cloned group": "primitive db ocf:pacemaker:Dummy\n@op b db monitor 7\n" + x + "group g db x\nclone gs g meta clone-max=1\n",
	} {
		t.Run(name, func(t *testing.T) {
			got := slices.DeleteFunc(beforeProbes(t, text), func(s string) bool { return s == "notify db b" })
			if !slices.Equal(got, []string{"monitor db a"}) {
				t.Errorf("before the probe has answered: %q, want the probe alone", got)
			}
		})
	}
	for name, text := range map[string]string{
		"unrelated": db + x + "location l x -inf: a\n",
		"failed":    db + x + "@op a x monitor 1 interval=10s\norder o Mandatory: dbs:promote x:start\n",
	} {
		t.Run(name, func(t *testing.T) {
			if got := beforeProbes(t, text); !slices.Contains(got, "stop x a") {
				t.Errorf("before the probe has answered: %q, want the stop of x too", got)
			}
		})
	}
}

// A stop that the probe waits for must not wait for the probe, or the transition would never begin.
func TestAwaitProbesClosesNoCycle(t *testing.T) {
	step := func(id transition.ActionID, resource, task string, inputs ...transition.ActionID) transition.Synapse {
		a := &transition.Action{ID: id, Kind: transition.KindResource, Task: task, Resource: &transition.Resource{ID: resource}}
		return transition.Synapse{Action: a, Inputs: inputs}
	}
	g := &transition.Graph{Synapses: []transition.Synapse{
		step(1, "ip", "stop"),
		step(2, "web", "stop"),
		step(3, "db", "monitor", 1),
		step(4, "db", "start", 3),
		step(5, "ip", "start", 1, 4),
		step(6, "web", "start", 2, 4),
	}}
	awaitProbes(g, &status.Status{})
	if got := g.Synapses[0].Inputs; len(got) > 0 {
		t.Errorf("the stop of ip waits for %v, although the probe waits for that stop", got)
	}
	if got := g.Synapses[1].Inputs; !slices.Equal(got, []transition.ActionID{3}) {
		t.Errorf("the stop of web waits for %v, want the probe", got)
	}
}

// The history of x and y on node a was cleared, so they may be running there. What they need is to leave that node.
func TestPrerequisitesWaitForProbeAfterCleanup(t *testing.T) {
	const (
		xy = "primitive x ocf:pacemaker:Dummy\nprimitive y ocf:pacemaker:Dummy\n@op b x monitor 7\n@op b y monitor 7\n" +
			"@attr a standby on\n"
		p     = "primitive p ocf:pacemaker:Stateful\n@op a p start 0\n"
		plain = p + "@op b p monitor 7\n"
		roles = p + "clone ps p meta promotable=true\n@op a p promote 0\n@op b p start 0\n@attr b master-p 5\n"
	)
	for name, text := range map[string]string{
		"primitive":            plain + "order o Mandatory: p x\n",
		"through another":      plain + "@op a x stop 0\norder o Mandatory: p x y\n",
		"member":               plain + "group g p x y\n",
		"clone":                plain + "clone ps p meta interleave=true\norder o Mandatory: ps x\n",
		"clone and group":      plain + "clone ps p meta interleave=true\ngroup g x y\norder o Mandatory: ps g\n",
		"clones":               plain + "clone ps p meta interleave=true\nclone xs x meta interleave=true\norder o Mandatory: ps xs\n",
		"promotable":           roles + "order o Mandatory: ps:promote x:start\n",
		"promotable and group": roles + "group g x y\norder o Mandatory: ps:promote g:start\n",
	} {
		t.Run(name, func(t *testing.T) {
			got := beforeProbes(t, xy+text)
			if slices.Contains(got, "stop p a") || slices.Contains(got, "demote p a") {
				t.Errorf("before the probes have answered: %q", got)
			}
		})
	}
	if got := beforeProbes(t, xy+plain); !slices.Contains(got, "stop p a") {
		t.Errorf("before the probes of unrelated resources have answered: %q, want the stop of p too", got)
	}
}

// The history of x and y on node a was cleared, and the scheduler has no other reason to keep p from there.
func TestAntiColocatedWaitForProbeAfterCleanup(t *testing.T) {
	const all = "primitive x ocf:pacemaker:Dummy\nprimitive y ocf:pacemaker:Dummy\ngroup g x y\nlocation l g inf: b\n" +
		"primitive p ocf:pacemaker:Dummy\nprimitive q ocf:pacemaker:Dummy\ngroup h p q\nlocation m h 100: a\n" +
		"@op b x monitor 7\n@op b y monitor 7\n@op a p stop 0\n@op b p monitor 7\n@op a q stop 0\n@op b q monitor 7\n"
	for constraint, waits := range map[string]bool{"colocation c -inf: p g": true, "colocation c -inf: x h": true, "colocation c -inf: h g": true, "": false} {
		if got := beforeProbes(t, all+constraint); slices.Contains(got, "start p a") == waits {
			t.Errorf("with %q, before the probes have answered: %q", constraint, got)
		}
	}
}
