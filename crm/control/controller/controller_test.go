package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/planning/transition"
	"systole/resources"
)

var noFencing = []string{"stonith-enabled", "false"}

func TestPlansOnlyWhenEverybodyIsAccountedFor(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b") // a first DC writes both as online
	s.step(Deposed{Cause: "test"})
	s.saw()

	s.planned = 0
	s.next(chain("start r b"))
	s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
	s.ready("a")
	s.commit()
	if s.planned != 0 {
		t.Fatal("planned although b, which may hold orders of an earlier DC, has not answered")
	}
	if w := s.ctl.Snapshot().Waiting; len(w) != 1 || !strings.HasPrefix(w[0], "b:") {
		t.Errorf("waits for %v, want b", w)
	}
	s.ready("b")
	s.commit()
	if s.planned != 1 || s.ctl.Snapshot().State != Running {
		t.Errorf("%d plans, state %v", s.planned, s.ctl.Snapshot().State)
	}
}

// A node that is known to run nothing is not waited for.
func TestGoneNodeIsNotWaitedFor(t *testing.T) {
	s := newScript(t, "a b c", noFencing...)
	s.elect("a")
	if s.planned == 0 {
		t.Error("waits for nodes that were never seen")
	}
}

// Attributes of a node may be in the CIB before its daemon has ever joined. Until dc-deadtime is over, such a node is
// waited for as one that nothing is known of. Otherwise the first plan would fence it while it starts.
func TestNodeWithAttributesAloneIsWaitedFor(t *testing.T) {
	for name, e := range map[string]command.Entry{
		"attribute": {Kind: command.KindAttrs, Attrs: &command.Attrs{Node: "b", Changes: []command.AttrChange{{Name: "rack", Value: "1"}}}},
		"watchdog":  {Kind: command.KindNode, Node: &command.Node{Name: "b", Set: map[string]string{"watchdog": "5s"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t, "a b")
			s.apply(e)
			s.elect("a")
			if s.planned != 0 {
				t.Fatal("planned before b had time to join")
			}
			s.now = s.ctl.Wake()
			s.step(Tick{})
			if s.planned != 1 {
				t.Errorf("%d plans after dc-deadtime, want 1", s.planned)
			}
		})
	}
}

func TestStartIsOnRecordBeforeItIsOrdered(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b", "monitor r b"))
	s.step(Elected{Term: 7, UUID: "u7", CIB: s.cib, Index: s.index})
	s.ready("a")
	s.ready("b")
	s.want("propose DC a", "propose node a online expected", "propose node b online expected")
	s.commit()
	s.want("propose pending r", "order start r b")
	if w := s.ctl.Snapshot().InFlight; len(w) != 1 || w[0].Action.Node != "b" || w[0].Action.Resource.ID != "r" || w[0].Action.Task != "start" || w[0].Since != s.now || !w[0].Deadline.After(s.now) {
		t.Errorf("awaited %+v, want the start of r on b, with an end", w)
	}
	op := s.cib.Status().Children()[1].Path("lrm", "lrm_resources", "lrm_resource", "lrm_rsc_op")
	if op.Get("op-status") != "-1" || op.Get("transition-key") != "1:1:0:u7" {
		t.Errorf("record: %s", op)
	}
	s.result("start r b", resources.OK)
	s.want("order monitor r b")
	s.result("monitor r b", resources.OK)
	s.want()
	if got := s.ctl.Snapshot(); got.State != Idle || s.planned != 1 {
		t.Errorf("state %v after %d plans; want idle after 1: the results were expected", got.State, s.planned)
	}
}

func TestDrainAttributeMattersOnlyToARule(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	plansFor := func(name, value string) int {
		before := s.planned
		s.attribute("b", name, value)
		return s.planned - before
	}
	if set, removed := plansFor("lvs-drain-real", "true"), plansFor("lvs-drain-real", ""); set+removed != 0 {
		t.Errorf("%d plans when it is set, and %d when it is removed; want none", set, removed)
	}
	if n := plansFor("rack", "1"); n != 1 {
		t.Errorf("%d plans for another attribute, want 1", n)
	}
	s.loadText("primitive r ocf:pacemaker:Dummy\nlocation away r rule -inf: defined lvs-drain-real")
	if n := plansFor("lvs-drain-real", "true"); n != 1 {
		t.Errorf("%d plans although a rule reads it, want 1", n)
	}
}

func TestUnexpectedResultMakesANewPlan(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b", "monitor r b"))
	s.elect("a", "b")
	s.result("start r b", resources.ErrGeneric)
	if s.planned != 2 || s.ctl.Snapshot().State != Idle {
		t.Errorf("%d plans, state %v", s.planned, s.ctl.Snapshot().State)
	}
	if _, ordered := s.orders["monitor r b"]; ordered {
		t.Error("the action behind the failed one was ordered")
	}
}

// A node whose lease ends stops by itself what runs there. Its stop may replace the result of an order before the DC has seen that,
// and nothing reports the end of a monitor. But without a result the order may still be on its way, and take effect later.
func TestOwnStopDuringAnOrder(t *testing.T) {
	for _, c := range []struct {
		order string
		ended bool // the log has its result
		over  bool
	}{{"start r b", true, true}, {"start r b", false, false}, {"monitor r b", false, true}, {"migrate_to r b", false, false}} {
		s := newScript(t, "a b", noFencing...)
		s.next(func(g *transition.Graph) {
			chain(c.order)(g)
			g.MigrationLimit = -1
		})
		s.elect("a", "b")
		o := s.orders[c.order]
		result := command.ResultOf(o.Op, o.Key.String())
		stop := command.ResultOf(o.Op, transition.Key{UUID: NoTransition}.String())
		stop.Operation = "stop"
		e := command.Entry{Kind: command.KindResult, Time: s.now}
		for _, r := range []command.Result{result, stop} {
			r.Node, r.LastChange = "b", s.now
			if c.ended || r.Operation == "stop" {
				e.Results = append(e.Results, r)
			}
		}
		s.apply(e)
		s.step(CIBChanged{CIB: s.cib, Index: s.index})
		s.commit()
		if now := s.ctl.Snapshot(); (now.State == Idle) != c.over || (s.planned == 2) != c.over {
			t.Errorf("%s, ended %v: the DC is %v after %d plans and waits for %v", c.order, c.ended, now.State, s.planned, now.Pending())
		}
	}
}

// Notifications leave no record in the CIB: their end is only in the log, and their exit code does not count.
func TestNotificationsEndWithTheLog(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("notify r b", "start r b"))
	s.elect("a", "b")
	s.result("notify r b", resources.ErrGeneric)
	if _, ordered := s.orders["start r b"]; !ordered {
		t.Errorf("the DC still waits for %v", s.ctl.Snapshot().Pending())
	}
}

// Many changes while a transition runs: it is left a moment to finish what is in flight,
// and one plan follows.
func TestChangesAbortOnceAndBatch(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b", "start q b"))
	s.elect("a", "b")
	for _, v := range []string{"1", "2", "3"} {
		s.attribute("b", "ping", v)
	}
	if s.planned != 1 {
		t.Fatalf("%d plans in the first moment of a start", s.planned)
	}
	s.result("start r b", resources.OK)
	if s.planned != 2 {
		t.Errorf("%d plans, want one more for all three changes", s.planned)
	}
	if _, ordered := s.orders["start q b"]; ordered {
		t.Error("an aborted transition went on")
	}
}

func TestLostNodeWithoutFencing(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b"))
	s.elect("a", "b")
	s.saw()
	s.step(NodeLost{Node: "b", Proof: time.Second})
	s.want("warn node lost", "propose node b expected unproven")
	s.commit()
	if now := s.ctl.Snapshot(); now.Settled() || len(now.Waiting) != 1 || !strings.HasPrefix(now.Waiting[0], "b:") {
		t.Errorf("the DC is %v and waits for %v; want it to wait for the proof that b is silent", now.State, now.Waiting)
	}
	r := s.cib.Status().Children()[1].Path("lrm", "lrm_resources", "lrm_resource", "lrm_rsc_op")
	if r.Get("op-status") != "-1" {
		t.Error("the record that r may be starting on b is gone without proof")
	}
	s.saw()
	s.step(NodeProven{Node: "b"})
	s.want("propose node b gone")
	s.commit()
	if !command.RecordOf(s.cib, "b").Gone() || s.cib.Status().Children()[1].Child("lrm") != nil || !s.ctl.Snapshot().Settled() {
		t.Errorf("after proof the DC is %v: %s", s.ctl.Snapshot().State, s.cib.Status())
	}
}

func TestLostNodeIsFencedBeforeAnythingFollows(t *testing.T) {
	s := newScript(t, "a b")
	s.elect("a", "b")
	s.next(chain("stonith b", "start r a"))
	s.saw()
	s.step(NodeLost{Node: "b"})
	s.commit()
	s.want("warn node lost", "propose node b expected", "fence b reboot")
	s.step(NodeProven{Node: "b"}) // no proof where fencing is configured
	s.want()
	s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true})
	s.commit()
	s.want("propose node b gone", "propose pending r", "order start r a")
}

// A node that has never joined is fenced when the cluster starts. That it is off must be written down: nothing else in the CIB changes,
// so the transition would wait until its time-out, and the next plan would fence the node again.
func TestFencedBeforeItEverJoined(t *testing.T) {
	s := newScript(t, "a b")
	s.next(chain("stonith b", "start r a"))
	s.elect("a")
	s.pass(time.Minute)
	if len(s.fences) != 1 {
		t.Fatalf("fenced %d times: %v", len(s.fences), s.lines)
	}
	s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true})
	s.commit()
	if _, ordered := s.orders["start r a"]; !ordered || !command.RecordOf(s.cib, "b").Seen || !command.RecordOf(s.cib, "b").Gone() {
		t.Errorf("r was ordered: %v; the CIB says of b: %v", ordered, s.ctl.record("b"))
	}
}

// A fast machine, a slow device: the node is in again before anybody says that it was fenced.
// Another run of the daemon in the same boot does not count as that.
func TestBackBeforeTheDeviceAnswers(t *testing.T) {
	for run, back := range map[uint64]bool{65537: false, 131072: true} {
		s := newScript(t, "a b")
		s.elect("a", "b")
		s.next(chain("stonith b", "start r a"))
		s.step(NodeLost{Node: "b"})
		s.commit()
		s.step(NodeReady{Node: "b", Incarnation: run, Promise: lease.Record{Policy: lease.PolicyStop}})
		s.commit()
		s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true, Run: 131071})
		s.commit()
		if online := s.ctl.record("b").Online; online != back || s.ctl.Snapshot().State != Idle {
			t.Errorf("run %d: online %v, want %v; the DC is %v\n%s", run, online, back, s.ctl.Snapshot().State, s.cib.Status())
		}
	}
}

// The device has ended an earlier boot. That says nothing about the boot that is lost now.
func TestBackAndLostBeforeTheDeviceAnswers(t *testing.T) {
	s := newScript(t, "a b")
	s.elect("a", "b")
	s.next(chain("stonith b", "start r a"))
	s.step(NodeLost{Node: "b"})
	s.commit()
	s.step(NodeReady{Node: "b", Incarnation: 131072, Promise: lease.Record{Policy: lease.PolicyStop}})
	s.commit()
	s.step(NodeLost{Node: "b"})
	s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, OK: true, Run: 131071})
	s.commit()
	if _, ordered := s.orders["start r a"]; ordered || s.ctl.record("b").Gone() {
		t.Errorf("r was ordered: %v; the CIB says of b: %v", ordered, s.ctl.record("b"))
	}
}

func TestStonithMaxAttempts(t *testing.T) {
	for value, want := range map[string]int{"1": 1, "2": 2, "12": 12, "INFINITY": 20, "0": 10} {
		s := newScript(t, "a b", "stonith-max-attempts", value)
		s.elect("a", "b")
		s.plans = slices.Repeat([]func(*transition.Graph){chain("stonith b")}, 100)
		s.step(NodeLost{Node: "b"})
		s.commit()
		for i := 0; i < len(s.fences) && i < 19; i++ {
			s.step(FenceDone{Target: "b", Transition: s.fences[i].Transition, Action: s.fences[i].ID, Reason: "no power"})
			s.pass(maxFenceWait)
		}
		if len(s.fences) != want {
			t.Errorf("stonith-max-attempts=%s: %d attempts, want %d", value, len(s.fences), want)
		}
	}
}

// An order whose node is lost while the order is being recorded would wait for the node's return.
func TestNothingIsSentToALostNode(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	s.next(func(g *transition.Graph) { chain("start r b", "start q a")(g); g.Synapses[1].Inputs = nil })
	s.saw()
	s.reconsider("a test")
	s.step(NodeLost{Node: "b"})
	s.commit()
	s.want("propose pending r q", "warn node lost", "propose node b expected unproven", "order start q a")
}

// The driver sends an order only if it has the number of losses that the detector has, and the detector forgets a removed node.
func TestLossesBeginAgainAfterARemoval(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	for want, gone := range []Event{1: NodeLost{Node: "b"}, 2: NodeLost{Node: "b"}, 3: NodeRemoved{Node: "b"}} {
		if gone != nil {
			s.step(gone)
			s.commit()
			s.ready("b")
			s.commit()
		}
		s.next(chain("monitor r b"))
		s.reconsider("a test")
		if got := s.orders["monitor r b"].Losses; got != want%3 {
			t.Errorf("after %#v the order has %d losses, want %d", gone, got, want%3)
		}
		s.result("monitor r b", resources.OK)
	}
}

// The same plan may come again, so the next one must not be made at once.
func TestShutdownOfAnAbsentNode(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.plans = slices.Repeat([]func(*transition.Graph){chain("do_shutdown b")}, 100)
	s.elect("a")
	if s.planned != 1 || len(s.orders) > 0 {
		t.Errorf("%d plans and the orders %v, want one plan and no order", s.planned, s.orders)
	}
}

func TestFailedFencingIsTriedAgainLater(t *testing.T) {
	const maxFenceFailures = 10
	s := newScript(t, "a b")
	s.elect("a", "b")
	fence := chain("stonith b", "start r a")
	s.plans = slices.Repeat([]func(*transition.Graph){fence}, 100)
	s.step(NodeLost{Node: "b"})
	s.commit()
	var waits []time.Duration
	s.saw()
	for range maxFenceFailures {
		f := s.fences[len(s.fences)-1]
		s.step(FenceDone{Target: "b", Transition: f.Transition, Action: f.ID, Reason: "no power"})
		waits = append(waits, s.ctl.Wake().Sub(s.now))
		s.now = s.ctl.Wake()
		if len(waits) < maxFenceFailures {
			s.step(Tick{})
		}
	}
	for i, want := range []time.Duration{1, 2, 4, 8, 16, 16} {
		if waits[i] != want*time.Second {
			t.Errorf("wait %d is %v, want %v s", i, waits[i], want)
		}
	}
	if warnings := slices.DeleteFunc(s.saw(), func(l string) bool { return !strings.HasPrefix(l, "warn") }); !slices.Equal(warnings, []string{
		"warn fencing failed", "warn fencing has failed too many times; the cluster will try again after a configuration change or at the next recheck"}) {
		t.Errorf("warnings %q", warnings)
	}
	if len(s.fences) != maxFenceFailures {
		t.Errorf("fenced %d times, want %d", len(s.fences), maxFenceFailures)
	}
	if s.planned > maxFenceFailures+2 {
		t.Errorf("%d plans: the controller makes plans although it gave up fencing", s.planned)
	}
	s.now = s.ctl.Wake() // the recheck tries again
	s.step(Tick{})
	if len(s.fences) != maxFenceFailures+1 {
		t.Errorf("fenced %d times after the recheck", len(s.fences))
	}
	if _, ordered := s.orders["start r a"]; ordered {
		t.Error("r was started although b was never fenced")
	}
}

// Other causes get their plan at once, but they do not make the next fencing attempt come earlier.
func TestFailedFencingHoldsUpNothingElse(t *testing.T) {
	s := newScript(t, "a b c")
	s.elect("a", "b", "c")
	s.next(chain("stonith b"))
	s.step(NodeLost{Node: "b"})
	s.commit()
	s.step(FenceDone{Target: "b", Transition: s.fences[0].Transition, Action: s.fences[0].ID, Reason: "no power"})
	s.next(func(g *transition.Graph) { chain("stonith b", "start r a")(g); g.Synapses[1].Inputs = nil })
	s.reconsider("a test")
	s.commit()
	if _, ordered := s.orders["start r a"]; !ordered || len(s.fences) != 1 || s.ctl.Snapshot().State != Running {
		t.Errorf("orders %v, fenced %d times, want the start and no second shot", s.orders, len(s.fences))
	}
	s.result("start r a", resources.OK)
	if at := s.ctl.Wake(); s.ctl.Snapshot().State != Idle || at.Sub(s.now) != holdOff {
		t.Errorf("%s, awake in %v; want idle until the next attempt", s.ctl.Snapshot().State, at.Sub(s.now))
	}
}

func TestShutdown(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("do_shutdown b"))
	s.elect("a", "b")
	s.saw()
	s.commit()
	if _, ok := s.orders["shutdown b"]; !ok {
		t.Fatal("b was not told to leave")
	}
	s.step(NodeLeft{Node: "b"})
	s.commit()
	s.want("propose node b gone")
	if st := s.ctl.Snapshot().State; st != Idle || s.planned != 1 {
		t.Errorf("state %v after %d plans, want idle after one", st, s.planned)
	}
}

func TestRefusedOrderTakesThePendingRecordBack(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b"))
	s.elect("a", "b")
	o := s.orders["start r b"]
	s.saw()
	s.step(OrderRefused{Transition: o.Transition, Action: o.Action, Reason: "busy"})
	s.want("warn a node refused an action", "propose cancel pending r on b")
	s.commit()
	if r := s.cib.Status().Children()[1].Path("lrm", "lrm_resources", "lrm_resource"); r != nil {
		t.Errorf("left in the history: %s", r)
	}
}

// What an earlier DC recorded and perhaps never ordered is taken back once the
// node has acknowledged the new term.
func TestNewDCTakesPendingRecordsBack(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b"))
	s.elect("a", "b")
	s.step(Deposed{Cause: "test"})
	s.saw()
	s.plans, s.planned = nil, 0
	s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
	s.ready("a")
	s.ready("b")
	s.want("propose DC a", "propose cancel pending r on b")
	if s.planned != 0 {
		t.Error("planned before the records were taken back")
	}
	s.commit()
	if s.planned != 1 {
		t.Errorf("%d plans", s.planned)
	}
}

func TestActionWithoutResultFails(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b"))
	s.elect("a", "b")
	s.now = s.ctl.Wake()
	if s.now.IsZero() {
		t.Fatal("no deadline")
	}
	s.step(Tick{})
	if s.planned != 2 {
		t.Errorf("%d plans", s.planned)
	}
}

// A refresh may delete the record that would have confirmed a monitor, or that a monitor was cancelled.
func TestHistoryRemovedUnderAnOrder(t *testing.T) {
	for _, last := range []string{"monitor r b", "cancel r b"} {
		s := newScript(t, "a b", noFencing...)
		s.next(chain("start r b", last))
		s.elect("a", "b")
		s.result("start r b", resources.OK)
		if s.planned != 1 {
			t.Fatalf("%s: %d plans before it has ended", last, s.planned)
		}
		if o, ordered := s.orders[last]; ordered {
			r := command.ResultOf(o.Op, o.Key.String())
			r.Node, r.LastChange = o.Node, s.now
			s.apply(command.Entry{Kind: command.KindResult, Time: s.now, Results: []command.Result{r}})
		}
		s.apply(command.Entry{Kind: command.KindCleanup, Time: s.now, Cleanup: &command.Cleanup{Resource: "r"}})
		s.step(CIBChanged{CIB: s.cib, Index: s.index})
		if s.planned != 2 || s.ctl.Snapshot().State != Idle {
			t.Errorf("%s: %d plans, state %v", last, s.planned, s.ctl.Snapshot().State)
		}
	}
}

func TestDeposedDoesNothingMore(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b", "start q b"))
	s.elect("a", "b")
	s.step(Deposed{Cause: "test"})
	s.saw()
	s.result("start r b", resources.OK)
	s.step(NodeLost{Node: "b"})
	s.step(Tick{})
	s.want()
	if st := s.ctl.Snapshot().State; st != Off {
		t.Errorf("state %v", st)
	}
}

// Another boot has nothing of what an earlier one ran; another run of the daemon
// in the same boot has all of it.
func TestIncarnations(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("start r b"))
	s.elect("a", "b")
	s.result("start r b", resources.OK)
	history := func() bool {
		return s.cib.Status().Children()[1].Path("lrm", "lrm_resources", "lrm_resource") != nil
	}
	s.step(NodeReady{Node: "b", Incarnation: 65537, Promise: lease.Record{Policy: lease.PolicyStop}})
	s.commit()
	if !history() {
		t.Error("a restart of the daemon lost the history")
	}
	s.step(NodeReady{Node: "b", Incarnation: 131072, Promise: lease.Record{Policy: lease.PolicyStop}})
	s.commit()
	if history() {
		t.Error("the history of an earlier boot is still believed")
	}
}

// A daemon asked to leave and was started again before it had left: the new run does not leave.
func TestRestartEndsTheRequestToLeave(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.elect("a", "b")
	s.commit()
	s.apply(command.Entry{Kind: command.KindAttrs, Attrs: &command.Attrs{Node: "b", Changes: []command.AttrChange{{Name: "shutdown", Value: "1"}}}})
	requested := func() bool { return strings.Contains(s.cib.Status().String(), `name="shutdown"`) }
	if !requested() {
		t.Fatal("the request to leave is not in the CIB")
	}
	s.step(NodeReady{Node: "b", Incarnation: 65537, Promise: lease.Record{Policy: lease.PolicyStop}})
	s.commit()
	if requested() {
		t.Error("the request to leave is still there after the daemon was started again")
	}
}

func TestRecheck(t *testing.T) {
	s := newScript(t, "a", append(noFencing, "cluster-recheck-interval", "5min")...)
	s.elect("a")
	n := s.planned
	if got := s.ctl.Wake().Sub(s.now); got != 5*time.Minute {
		t.Fatalf("recheck in %v", got)
	}
	s.now = s.ctl.Wake()
	s.step(Tick{})
	if s.planned != n+1 {
		t.Errorf("%d plans, want %d", s.planned, n+1)
	}
}

// A notification leaves nothing in the CIB; the log has its end.
func TestNotification(t *testing.T) {
	s := newScript(t, "a b", noFencing...)
	s.next(chain("notify r b", "start r b"))
	s.elect("a", "b")
	o := s.orders["notify r b"]
	old := o.Key
	old.UUID = "another term"
	s.step(Written{Index: s.index, Results: []command.Result{command.ResultOf(o.Op, old.String())}})
	if _, ordered := s.orders["start r b"]; ordered {
		t.Fatal("another term's notification counted")
	}
	s.step(Written{Index: s.index, Results: []command.Result{command.ResultOf(o.Op, o.Key.String())}})
	s.commit()
	if _, ordered := s.orders["start r b"]; !ordered {
		t.Error("the transition did not go on")
	}
}
