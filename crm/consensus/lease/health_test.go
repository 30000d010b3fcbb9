package lease

import (
	"testing"
	"time"

	"systole/crm/consensus/quorum"
)

// ailment says what is wrong with a node, as its leader sees it. The zero value is a healthy node.
type ailment struct {
	off       bool
	noUDP     bool
	check     Fault // what a check finds, when its time is over
	noLog     bool
	refuses   bool
	unreached bool
	noTerm    bool // its store has not learned the leader's term, so it answers no Renew
	noHello   bool // its beats do not acknowledge the term
	stalled   bool
}

// ward plays the caller of the Health of the leader "a".
type ward struct {
	*Health
	voters   quorum.Voters
	now      time.Duration
	ails     map[string]ailment
	unleased bool
	rideOut  time.Duration
	seen     map[string]Replication
	checkEnd map[string]time.Duration
	checks   int
	broken   map[string]bool // at any time
	resigns  Resignation     // the first reason
}

// newWard has run for a while with healthy nodes.
func newWard(voters ...string) *ward {
	w := electedWard(voters...)
	w.run(2 * time.Second)
	return w
}

// electedWard is at the beginning of its term.
func electedWard(voters ...string) *ward {
	return &ward{
		Health: NewHealth(Default(), "a", 7, hour), voters: voters, now: hour,
		ails: map[string]ailment{}, seen: map[string]Replication{}, checkEnd: map[string]time.Duration{}, broken: map[string]bool{},
	}
}

func (w *ward) run(span time.Duration) {
	for end := w.now + span; w.now < end; w.now += w.timing.Beat {
		for _, name := range w.voters[1:] {
			w.visit(name, w.ails[name])
		}
		if why := w.Judge(w.now, w.voters, w.unleased); w.resigns == "" {
			w.resigns = why
		}
		for _, name := range w.voters[1:] {
			if w.Verdict(w.now, name) == Broken {
				w.broken[name] = true
			}
		}
	}
}

func (w *ward) visit(name string, a ailment) {
	r := w.seen[name]
	if !a.off && !a.noUDP {
		b := Beat{Node: name, Incarnation: 1, Term: 7, Unreached: a.unreached, Stalled: a.stalled, Record: Record{RideOut: RideOut{Span: w.rideOut}}}
		if a.noHello {
			b.Term--
		}
		if !a.noTerm {
			r.RenewSentAt = w.now
		}
		w.Beat(w.now, b, false)
	}
	if !a.off && !a.noLog {
		r.StreamAnsweredAt = w.now
	}
	if r.HasWholeLog, r.RefusesLog = !a.off && !a.noLog && !a.refuses, a.refuses; r.HasWholeLog {
		r.LogOwedSince = 0
	} else if r.LogOwedSince == 0 {
		r.LogOwedSince = w.now
	}
	w.seen[name] = r
	w.Observe(name, r)
	if w.BeginCheck(w.now, name) {
		w.checks++
		w.checkEnd[name] = w.now + w.timing.CheckWithin()
	}
	if end := w.checkEnd[name]; end > 0 && (a.check == NoFault || w.now >= end) {
		w.EndCheck(name, a.check)
		w.checkEnd[name] = 0
	}
}

func TestHealthVerdicts(t *testing.T) {
	three, noTCP := []string{"a", "b", "c"}, ailment{noLog: true, check: NoStreams}
	noWayBack := ailment{check: NoWayBack, unreached: true}
	for _, c := range []struct {
		name      string
		voters    []string
		b, c      ailment
		unleased  bool
		broken    bool // b
		wantFault Fault
		resigns   Resignation
	}{
		{name: "all are well", voters: three},
		{name: "one is off", voters: three, b: ailment{off: true}},
		{name: "one takes no log", voters: three, b: ailment{noLog: true}, broken: true, wantFault: LogUnheard},
		{name: "one refuses the log", voters: three, b: ailment{refuses: true}, broken: true, wantFault: LogRefused},
		{name: "one takes no new streams", voters: three, b: ailment{check: NoStreams, unreached: true}, broken: true, wantFault: NoStreams},
		{name: "one opens no streams", voters: three, b: noWayBack, broken: true, wantFault: NoWayBack},
		{name: "one has no UDP", voters: three, b: ailment{noUDP: true}, wantFault: NoDatagrams},
		{name: "the leader has no UDP", voters: three, b: ailment{noUDP: true}, c: ailment{noUDP: true}, wantFault: NoDatagrams, resigns: HearsNoMajority},
		{name: "the leader has no TCP", voters: three, b: noTCP, c: noTCP, wantFault: LogUnheard, resigns: ReachesNoMajority},
		{name: "the leader takes no streams, and only one has noticed", voters: three, b: noWayBack, c: ailment{check: NoWayBack}, wantFault: NoWayBack, resigns: ReachesNoMajority},
		{name: "the leader has no lease", voters: three, unleased: true, resigns: HasNoLease},
		{name: "the others could elect nobody", voters: three, b: noTCP, c: ailment{off: true}, wantFault: LogUnheard},
		{name: "the others' disks are full", voters: three, b: ailment{refuses: true}, c: ailment{refuses: true}, wantFault: LogRefused},
		{name: "two voters", voters: three[:2], b: noTCP, wantFault: LogUnheard},
		{name: "one voter", voters: three[:1], unleased: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWard(c.voters...)
			w.ails["b"], w.ails["c"], w.unleased = c.b, c.c, c.unleased
			w.run(2 * w.timing.NoProgressTimeout)
			if wantFault, _ := w.Fault(w.now, "b"); w.broken["b"] != c.broken || w.broken["c"] || wantFault != c.wantFault || w.resigns != c.resigns {
				t.Errorf("broken %v, trouble %d, resigns %q; want b broken %v, %d, %q", w.broken, wantFault, w.resigns, c.broken, c.wantFault, c.resigns)
			}
			clear(w.ails)
			w.run(w.timing.NoProgressTimeout / 2)
			for _, name := range c.voters[1:] {
				if wantFault, _ := w.Fault(w.now, name); w.Verdict(w.now, name) != Working || wantFault != NoFault {
					t.Errorf("after the repair %s has the verdict %d and the fault %d", name, w.Verdict(w.now, name), wantFault)
				}
			}
		})
	}
}

// A leader can be elected over an old connection, and then reach no other voter on a stream.
func TestHealthCountsVotersThatMissedTheElection(t *testing.T) {
	voted := ailment{check: NoStreams}
	cutOff := ailment{check: NoStreams, noLog: true, noHello: true} // after its vote, and before the first commit
	missed := ailment{check: NoStreams, noLog: true, noTerm: true}
	ungreeted := ailment{check: NoStreams, noLog: true, noTerm: true, noHello: true}
	for _, c := range []struct {
		name    string
		others  []ailment
		resigns Resignation
	}{
		{"one of three", []ailment{voted, missed}, ReachesNoMajority},
		{"two of five, and one has no UDP", []ailment{voted, {noUDP: true}, missed, missed}, ReachesNoMajority},
		{"the leader never becomes DC", []ailment{cutOff, ungreeted}, ReachesNoMajority},
		{"the leader never becomes DC, and the voter is off", []ailment{cutOff, {off: true}}, ""},
		{"the leader works with a majority", []ailment{{}, missed}, ""},
		{"the voter is deaf", []ailment{voted, ungreeted}, ""},
		{"the voter's disk has stalled", []ailment{voted, {check: NoStreams, noLog: true, noTerm: true, stalled: true}}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			voters := []string{"a", "b", "c", "d", "e"}[:1+len(c.others)]
			w := electedWard(voters...)
			for i, a := range c.others {
				w.ails[voters[1+i]] = a
			}
			w.run(2 * w.timing.NoProgressTimeout)
			if w.resigns != c.resigns {
				t.Errorf("resigns %q, want %q", w.resigns, c.resigns)
			}
		})
	}
}

// TCP may stand still for some seconds, also for all nodes, and also just after a node was away for long.
func TestHealthToleratesBriefFaults(t *testing.T) {
	for _, nodes := range [][]string{{"b"}, {"b", "c"}} {
		w := newWard("a", "b", "c")
		for _, away := range []time.Duration{0, 0, time.Minute} {
			w.ails["b"] = ailment{off: true}
			w.run(away)
			for _, name := range nodes {
				w.ails[name] = ailment{noLog: true, check: NoStreams, unreached: true}
			}
			w.run(4 * time.Second)
			clear(w.ails)
			w.run(2 * time.Second)
		}
		if len(w.broken) > 0 || w.resigns != "" {
			t.Errorf("%v stood still: broken %v, resigns %q", nodes, w.broken, w.resigns)
		}
	}
}

// A healthy node is checked once, and again only when there is a reason.
func TestHealthChecksForAReason(t *testing.T) {
	w := newWard("a", "b")
	for i, reason := range []func(){func() {}, func() { w.RequestCheck("b") }, func() { w.InvalidateChecks(w.now, "b") }} {
		reason()
		if w.run(time.Minute); w.checks != i+1 {
			t.Fatalf("%d checks, want %d", w.checks, i+1)
		}
	}
}

func TestHealthCheckBeforeAFencingIsVoid(t *testing.T) {
	w := newWard("a", "b")
	w.RequestCheck("b")
	if !w.BeginCheck(w.now, "b") {
		t.Fatal("no check is due")
	}
	w.InvalidateChecks(w.now, "b")
	if w.EndCheck("b", NoFault) || w.Verdict(w.now, "b") != Untested {
		t.Error("the check counts")
	}
}

func TestDeadNodeHasNoFault(t *testing.T) {
	w := newWard("a", "b", "c")
	last := w.now
	w.Observe("b", Replication{RenewSentAt: last, StreamAnsweredAt: last + w.timing.Beat, HasWholeLog: true})
	if got, _ := w.Fault(last+w.timing.DetectWithin, "b"); got != NoFault {
		t.Errorf("a node that answered on a stream just before it died has trouble %d", got)
	}
}
