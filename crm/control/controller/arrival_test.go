package controller

import (
	"slices"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// The DC changes in the middle of a live migration.
func TestNewDCProbesTheTargetToo(t *testing.T) {
	s := newScript(t, "a b c", noFencing...)
	s.elect("a", "b", "c")
	s.commitResult(command.Result{Node: "c", Resource: "vm", Operation: "monitor", Call: -1, RC: 7, Key: transition.Key{UUID: "u7", TargetRC: 7}.String()})
	leave := resources.Op{Resource: "vm", Instance: "vm", Node: "b", Action: resources.ActionMigrateTo, Meta: map[string]string{"migrate_source": "b", "migrate_target": "c"}}
	for _, e := range Entries(Pending{Orders: []Order{{Node: "b", Op: leave, Key: transition.Key{UUID: "u7"}}}}, command.Entry{Time: s.now, User: "t", Client: "t", Origin: "a"}) {
		s.apply(e)
	}
	s.step(Deposed{Cause: "test"})
	s.saw()
	s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
	s.ready("b")
	s.want("propose DC a", "propose forget history of vm on c", "propose cancel pending vm on b")
}

// The source of a live migration is lost in the middle of it. Its target, c, was asked before; now it may have the resource.
func TestTargetOfALostSourceIsProbedAgain(t *testing.T) {
	record := func(node, op string, status resources.Status, rc resources.Code) command.Result {
		return command.Result{Node: node, Resource: "vm", Operation: op, Call: -1, Status: int(status), RC: int(rc),
			Key: transition.Key{UUID: "u7", TargetRC: rc}.String(), Extra: map[string]string{"migrate_source": "b", "migrate_target": "c"}}
	}
	for _, c := range []struct {
		name    string
		history []command.Result
		then    []string
	}{
		{"under way", []command.Result{record("b", "start", 0, 0), record("c", "monitor", 0, 7), record("b", "migrate_to", resources.StatusPending, 193)},
			[]string{"propose forget history of vm on c", "propose node b gone"}},
		{"sent", []command.Result{record("b", "start", 0, 0), record("c", "stop", 0, 0), record("b", "migrate_to", 0, 0)},
			[]string{"propose forget history of vm on c", "propose node b gone"}},
		{"stopped on its way", []command.Result{record("b", "start", 0, 0), record("b", "migrate_to", resources.StatusPending, 193), record("c", "stop", 0, 0)},
			[]string{"propose forget history of vm on c", "propose node b gone"}},
		{"known to be there", []command.Result{record("b", "start", 0, 0), record("c", "monitor", 0, 7), record("b", "migrate_to", 0, 0), record("c", "migrate_from", 0, 0)},
			[]string{"propose node b gone", "propose pending r", "order start r a"}},
		{"stayed", []command.Result{record("b", "start", 0, 0), record("c", "monitor", 0, 7)},
			[]string{"propose node b gone", "propose pending r", "order start r a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScript(t, "a b c")
			s.elect("a", "b", "c")
			for _, r := range c.history {
				s.commitResult(r)
			}
			s.next(chain("stonith b", "start r a"))
			s.step(NodeLost{Node: "b"})
			s.commit()
			s.saw()
			s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true})
			s.commit()
			s.want(c.then...)
		})
	}
}

// A person cleans up the source of a migration that failed. It may have brought the resource to c all the same, after c had stopped it.
func TestCleanupAsksTheTargetAgain(t *testing.T) {
	record := func(node, op string, status resources.Status, rc resources.Code) command.Result {
		return command.Result{Node: node, Resource: "vm", Operation: op, Call: -1, Status: int(status), RC: int(rc),
			Key: transition.Key{UUID: "u7", TargetRC: rc}.String(), Extra: map[string]string{"migrate_source": "b", "migrate_target": "c"}}
	}
	for _, test := range []struct {
		what string
		last command.Result // on c
		want []command.Cleanup
	}{
		{"stopped", record("c", "stop", 0, 0), []command.Cleanup{{Node: "c", Resource: "vm"}}},
		{"running", record("c", "start", 0, 0), nil},
	} {
		s := newScript(t, "a b c")
		s.elect("a", "b", "c")
		for _, r := range []command.Result{record("b", "start", 0, 0), record("b", "migrate_to", resources.StatusError, 1), test.last} {
			s.commitResult(r)
		}
		for _, resource := range []string{"vm", ""} {
			if got := command.Doubtful(s.cib, "b", resource); !slices.Equal(got, test.want) {
				t.Errorf("%s there, %q is cleaned up: %v, want %v", test.what, resource, got, test.want)
			}
		}
		if got := command.Doubtful(s.cib, "b", "other"); got != nil {
			t.Errorf("another resource is cleaned up: %v", got)
		}
	}
}

// A guest has left b, has come back by live migration, and is now unmanaged.
func TestMonitorOfAnArrivedGuestIsCancelled(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	monitor := command.Result{Node: "b", Resource: "vm", Operation: "monitor", IntervalMS: 3000, Call: 3}
	s.commitResult(command.Result{Node: "b", Resource: "vm", Operation: "stop", Call: 1})
	s.commitResult(command.Result{Node: "b", Resource: "vm", Operation: "migrate_from", Call: 2})
	s.commitResult(monitor)
	s.next(func(g *transition.Graph) {
		chain("cancel vm b")(g)
		a := g.Synapses[0].Action
		a.Attributes = slices.Insert(a.Attributes, 0, cib.Attr{Name: "CRM_meta_interval", Value: "3000"})
	})
	s.reconsider("a test")
	if s.ctl.Snapshot().State != Running {
		t.Fatalf("the DC does not wait for the cancellation: %v", s.saw())
	}
	monitor.Call, monitor.Status = 4, int(resources.StatusCancelled)
	s.commitResult(monitor)
	if now := s.ctl.Snapshot(); now.State != Idle {
		t.Errorf("the DC is %v and waits for %v", now.State, now.Pending())
	}
}
