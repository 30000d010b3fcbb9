package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/planning/transition"
	"systole/resources"
)

// sideBySide is chain without the order.
func sideBySide(ops ...string) func(*transition.Graph) {
	return func(g *transition.Graph) {
		chain(ops...)(g)
		for i := range g.Synapses {
			g.Synapses[i].Inputs = nil
		}
	}
}

// wantOrders is want for orders and fencings only.
func (s *script) wantOrders(lines ...string) {
	s.t.Helper()
	s.commit()
	s.lines = slices.DeleteFunc(s.lines, func(l string) bool { return !strings.HasPrefix(l, "order ") && !strings.HasPrefix(l, "fence ") })
	s.want(lines...)
}

func TestPlanBesideASlowStop(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("stop r b"))
	s.elect("a", "b")
	s.wantOrders("order stop r b")
	s.next(sideBySide("stop r b", "start q a"))
	s.attribute("a", "news", "1")
	s.pass(200 * time.Millisecond)
	s.wantOrders("order start q a")
	s.result("start q a", resources.OK)
	if s.ctl.Snapshot().Settled() {
		t.Error("crm -w returns while r is stopping")
	}
	s.next(chain("start r a"))
	s.result("stop r b", resources.OK)
	s.wantOrders("order start r a")
}

func TestFencingBesideASlowStart(t *testing.T) {
	s := newScript(t, "a b c")
	s.next(chain("start r b"))
	s.elect("a", "b", "c")
	s.saw()
	both := sideBySide("start r b", "stonith c")
	s.plans = append(s.plans, both, both, both, both)
	s.step(NodeLost{Node: "c"})
	s.wantOrders("fence c reboot")
	s.attribute("a", "news", "1")
	s.pass(time.Second)
	s.wantOrders()
	s.step(FenceDone{Target: "c", Transition: s.fences[0].Transition, Action: s.fences[0].ID, Reason: "no power"})
	s.pass(holdOff)
	s.wantOrders("fence c reboot")
}

func TestLimitsCountEarlierActions(t *testing.T) {
	s := newScript(t, "a b", "stonith-enabled", "false", "node-action-limit", "1")
	s.next(chain("stop r b"))
	s.elect("a", "b")
	s.pass(time.Second)
	s.saw()
	s.next(sideBySide("stop q b", "stop p a"))
	s.reconsider("news")
	s.result("stop p a", resources.OK)
	s.want("order stop p a")
	s.next(chain("stop q b"))
	s.result("stop r b", resources.OK)
	s.want("order stop q b")
}

func TestNewDCAdoptsAStop(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	const key = "3:9:0:earlier"
	s.unfinished = map[string][]Unfinished{"b": {{Key: key, Instance: "r", Action: resources.ActionStop, Timeout: time.Minute}}}
	s.next(sideBySide("stop r b", "stop q b"))
	s.elect("a", "b")
	s.pass(time.Second)
	s.wantOrders("order stop q b")
	s.result("stop q b", resources.OK)
	s.next(chain("start r a"))
	s.commitResult(command.Result{Node: "b", Resource: "r", Operation: "stop", Key: key})
	s.wantOrders("order start r a")
}

// That is what a source of an earlier release, which cannot list its operations, leaves behind.
func TestSpentMigrationIsForgotten(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	empty := command.Result{Node: "b", Resource: "r", Operation: "monitor", RC: int(resources.NotRunning), Call: 2}
	s.commitResult(empty)
	s.commitResult(command.Result{Node: "a", Resource: "r", Operation: "migrate_to", Call: 1, Extra: map[string]string{"migrate_target": "b"}})
	s.saw()
	empty.Node = "a"
	s.commitResult(empty)
	s.want("propose forget history of r on b", "propose forget history of r on a")
}

// scheduled elects a DC with the real scheduler, and lets all actions succeed.
func scheduled(t *testing.T, text string) *script {
	s := newScript(t, "a b", noFencing...)
	d := clitext.NewDraft(s.cib.Configuration())
	if err := d.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	s.cib, _ = cib.FromRoot(s.cib.Root().WithChildren(d.Configuration(), s.cib.Status()))
	s.ctl = New("a", Scheduler(), ottosChange)
	s.elect("a", "b")
	s.succeedExcept("")
	return s
}

// succeedExcept answers all orders but one, for two seconds, and returns those that it has answered.
func (s *script) succeedExcept(slow string) (done []string) {
	for range 20 {
		for _, line := range s.saw() {
			if what, ordered := strings.CutPrefix(line, "order "); ordered && what != slow {
				s.answer(what, s.orders[what].Key.TargetRC, command.NotFailed)
				done = append(done, what)
			}
		}
		s.pass(100 * time.Millisecond)
	}
	return done
}

func (s *script) answer(what string, code resources.Code, failure command.Failure) {
	o := s.orders[what]
	r := command.ResultOf(o.Op, o.Key.String())
	r.Node, r.RC, r.Failure = o.Node, int(code), failure
	r.Call, r.LastChange = int(s.index), s.now
	r.Extra = transition.ParamRules{}.Digests(o.Op)
	s.commitResult(r)
}

func TestSlowInstanceIsSetAside(t *testing.T) {
	for _, slow := range []string{"stop web b", "start web b"} {
		s := scheduled(t, "primitive vip ocf:t:T\nprimitive web ocf:t:T op monitor interval=1s\nclone webs web meta interleave=true\n"+
			"colocation c inf: vip webs\norder first Mandatory: webs vip\nlocation l vip 10: a")
		s.answer("monitor web b", resources.ErrGeneric, command.Counted)
		s.succeedExcept(slow)
		s.answer("monitor web a", resources.NotRunning, command.Counted)
		if done := s.succeedExcept(slow); !slices.Contains(done, "start web a") || !slices.Contains(done, "start vip a") {
			t.Errorf("beside %s: only %v", slow, done)
		}
	}
}

func TestActionsEndWithTheirBoot(t *testing.T) {
	for name, c := range map[string]struct {
		incarnation uint64
		want        []string
	}{
		"another boot":   {2 << RestartBits, []string{"order start r a"}},
		"another daemon": {1<<RestartBits + 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t, "a b", noFencing...)
			s.next(chain("stop r b"))
			s.elect("a", "b")
			s.wantOrders("order stop r b")
			s.next(chain("start r a"))
			s.step(NodeReady{Node: "b", Incarnation: c.incarnation, Promise: lease.Record{Policy: lease.PolicyStop}})
			s.commit()
			s.pass(2 * time.Second)
			s.wantOrders(c.want...)
		})
	}
}

// The stop on the source deletes the only record of the migration. If the plan ended there, the guest would be forgotten.
func TestTargetIsProbedBeforeAMigrationIsGivenUp(t *testing.T) {
	s := newScript(t, "a b c", noFencing...)
	s.elect("a", "b", "c")
	s.happened("VirtualDomain", "a r start 0, c r monitor 7")
	s.saw()
	giveUp := chain("stop r a", "start r c")
	s.next(giveUp)
	s.plans = append(s.plans, giveUp, giveUp)
	s.happened("VirtualDomain", "a r migrate_to 0")
	s.want("propose forget history of r on c", "order stop r a")
}
