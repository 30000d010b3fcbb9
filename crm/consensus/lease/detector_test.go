package lease

import (
	"slices"
	"testing"
	"time"
)

// dcTest is a detector of term 7, elected at hour, with the node n.
type dcTest struct {
	t *testing.T
	*Detector
	seq uint64
}

var stopping = Record{Policy: PolicyStop}

func newDCTest(t *testing.T, former string) *dcTest {
	d := &dcTest{t: t, Detector: NewDetector(derive(proportionalUpTo), "x", 7, hour, former)}
	d.Expect("n", stopping, false)
	return d
}

// Expect has this DC's own lease on record where the test does not say.
func (d *dcTest) Expect(node string, r Record, gone bool) {
	if r.Lease == 0 {
		r.Lease = d.timing.NodeLease
	}
	d.Detector.Expect(node, r, gone)
}

// beat gives the next beat of n to the detector.
func (d *dcTest) beat(now time.Duration, term uint64, r Record) (Message, bool) {
	d.seq++
	return d.Beat(now, Beat{Node: "n", Incarnation: 1, Seq: d.seq, Term: term, Record: r}, true)
}

// kinds ticks and returns what was said of n.
func (d *dcTest) kinds(now time.Duration) []string {
	var out []string
	for _, e := range d.Tick(now) {
		if e.Node != "n" {
			d.t.Errorf("an event of %q", e.Node)
		}
		out = append(out, e.Kind.String())
	}
	return out
}

// run ticks every millisecond and returns the instants of the events.
func (d *dcTest) run(from, to time.Duration) map[string]time.Duration {
	out := make(map[string]time.Duration)
	for now := from; now <= to; now += ms {
		for _, k := range d.kinds(now) {
			out[k] = now
		}
	}
	return out
}

func (d *dcTest) want(got []string, want ...string) {
	d.t.Helper()
	if !slices.Equal(got, want) {
		d.t.Errorf("events %q, want %q", got, want)
	}
}

func TestDetectorHearsANode(t *testing.T) {
	d := newDCTest(t, "")
	if m, ok := d.beat(hour, 6, stopping); !ok || m != (Hello{DC: "x", Term: 7}) {
		t.Errorf("a beat of an older term is answered by %v, want a Hello", m)
	}
	d.want(d.kinds(hour))
	if got := d.Unsettled(); !slices.Equal(got, []string{"n"}) {
		t.Errorf("unsettled %v, want n: it has not acknowledged the term", got)
	}
	m, ok := d.beat(hour, 7, stopping)
	if want := (Grant{DC: "x", Term: 7, Node: "n", Incarnation: 1, Seq: 2, Length: derive(proportionalUpTo).NodeLease}); !ok || m != want {
		t.Errorf("granted %+v, want %+v", m, want)
	}
	d.want(d.kinds(hour), "ready")
	if len(d.Unsettled()) > 0 {
		t.Error("not settled")
	}
	d.seq--
	if _, ok := d.beat(hour, 7, stopping); ok {
		t.Error("a repeated beat is answered")
	}
	if _, ok := d.Beat(hour, Beat{Node: "n", Incarnation: 1, Seq: 3, Term: 7, Record: stopping}, false); ok {
		t.Error("answered without a valid lease")
	}
	if _, ok := d.Beat(hour, Beat{Node: "stranger", Incarnation: 1, Seq: 3, Term: 7}, true); ok {
		t.Error("a node that is not in the cluster got an answer")
	}
}

func TestDetectorLoss(t *testing.T) {
	D, G, F := derive(proportionalUpTo).DetectWithin, derive(proportionalUpTo).GiveUp, derive(proportionalUpTo).FormerDC
	frozen := Record{Policy: PolicyFreeze}
	for _, c := range []struct {
		name         string
		former       string
		prepare      func(d *dcTest)
		lost, proven time.Duration // after the election; 0 is never
	}{
		{"heard in this term", "", func(d *dcTest) { d.beat(hour+100*ms, 7, stopping) }, 100*ms + D, 100*ms + D + G},
		{"heard, but of an older term", "", func(d *dcTest) { d.beat(hour+ms, 6, stopping) }, ms + D, ms + D + G},
		{"never heard", "", func(d *dcTest) {}, D, D + G},
		{"the DC before", "n", func(d *dcTest) {}, F + G, F + G},
		{"the DC before, to be fenced", "n", func(d *dcTest) { d.SetFencing(true) }, D - derive(proportionalUpTo).Promise, 0},
		{"the DC before, heard since", "n", func(d *dcTest) { d.beat(hour+100*ms, 7, stopping) }, 100*ms + D, 100*ms + D + G},
		{"freeze proves nothing", "", func(d *dcTest) { d.Expect("n", frozen, false); d.beat(hour+100*ms, 7, frozen) }, 100*ms + D, 0},
		{"a longer give-up", "", func(d *dcTest) { d.Expect("n", Record{Policy: PolicyStop, GiveUp: time.Second}, false) }, D, D + time.Second},
		{"a restart grant", "", func(d *dcTest) {
			d.Expect("n", Record{Policy: PolicyStop, Restart: 9 * time.Second}, false)
		}, 11 * time.Second, 11*time.Second + G},
		{"gone", "", func(d *dcTest) { d.Expect("n", stopping, true) }, 0, 0},
		{"left", "", func(d *dcTest) {
			d.Beat(hour, Beat{Node: "n", Incarnation: 1, Seq: 1, Term: 7, Leaving: true}, true)
		}, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newDCTest(t, c.former)
			c.prepare(d)
			got := d.run(hour, hour+20*time.Second)
			want := func(kind string, after time.Duration) {
				at, output := got[kind]
				if output != (after > 0) || output && (at < hour+after || at > hour+after+ms) {
					t.Errorf("%s %v after the election (said: %v), want %v", kind, at-hour, output, after)
				}
			}
			want("lost", c.lost)
			want("proven", c.proven)
		})
	}
}

// N4: an earlier DC may have had a longer detect-within, and granted leases that are longer than D. Their
// length is in the CIB.
func TestDetectorWaitsForLeasesOfEarlierDCs(t *testing.T) {
	long := 2 * time.Second
	for name, c := range map[string]struct {
		former string
		record time.Duration
	}{
		"on record":                   {"", long},
		"on record, of the DC before": {"n", long},
	} {
		for _, term := range []uint64{0, 6, 7} {
			if c.former != "" && term > 0 {
				continue // heard since
			}
			d := newDCTest(t, c.former)
			d.Expect("n", Record{Policy: PolicyStop, Lease: c.record}, false)
			if term > 0 {
				d.beat(hour+ms, term, stopping)
			}
			got := d.run(hour, hour+5*time.Second)
			if want := hour + Stretch(long) + derive(proportionalUpTo).GiveUp; got["proven"] < want || got["proven"] > want+ms {
				t.Errorf("%s, heard with term %d: proven %v after the election, want %v", name, term, got["proven"]-hour, want-hour)
			}
		}
	}
}

// The recorded length goes down only when no such lease can last any more, and goes up before
// a longer lease is granted.
func TestDetectorRecordsItsLease(t *testing.T) {
	long := 2 * time.Second
	d := newDCTest(t, "")
	d.Expect("n", Record{Policy: PolicyStop, Lease: long}, false)
	if _, ok := d.beat(hour, 7, stopping); !ok {
		t.Error("a lease shorter than the one on record is not granted")
	}
	d.want(d.kinds(hour), "ready")
	for now := hour; now < hour+Stretch(long); now += 100 * ms {
		d.beat(now, 7, stopping)
		d.want(d.kinds(now))
	}
	d.beat(hour+Stretch(long), 7, stopping)
	if e := d.Tick(hour + Stretch(long)); len(e) != 1 || e[0].Kind != NodeRecord || e[0].Record.Lease != derive(proportionalUpTo).NodeLease {
		t.Errorf("when the longer leases have ended: %+v", e)
	}

	d = newDCTest(t, "")
	d.Expect("n", Record{Policy: PolicyStop, Lease: 100 * ms}, false)
	if _, ok := d.beat(hour, 7, stopping); ok {
		t.Error("granted more than is on record")
	}
	d.want(d.kinds(hour), "ready", "record")
}

// A node comes back from a restart grant with a lease of the length that an earlier DC granted.
func TestDetectorAfterARestartGrantOfASlowerDC(t *testing.T) {
	long, restartRequest := 2*time.Second, promising(time.Minute)
	d := newDCTest(t, "")
	recorded := restartRequest
	recorded.Lease = long
	d.Expect("n", recorded, false)
	back := hour + 10*time.Second
	for now := hour; now < back; now += 100 * ms {
		d.beat(now, 7, restartRequest)
		for _, e := range d.Tick(now) {
			if e.Kind == NodeRecord {
				t.Fatalf("%v after the election the record becomes %+v", now-hour, e.Record)
			}
		}
	}
	d.beat(back, 7, stopping)
	recorded.Restart = 0
	d.Expect("n", recorded, false)
	got := d.run(back, back+5*time.Second)
	if want := back + Stretch(long) + derive(proportionalUpTo).GiveUp; got["proven"] < want || got["proven"] > want+ms {
		t.Errorf("proven %v after the node was back, want %v", got["proven"]-back, want-back)
	}
}

// A node keeps its lease while its record is being committed, and takes up a laxer policy only afterwards.
func TestDetectorRecordsBeforeItConfirms(t *testing.T) {
	d := newDCTest(t, "")
	n := NewNodeLease(d.timing, "n", 1, stopping)
	n.Acknowledge("x", 7)
	frozen := Record{Policy: PolicyFreeze}
	beat := func(at time.Duration, r Record, acts Policy, events ...string) {
		t.Helper()
		n.Promise(r)
		m, _ := d.Beat(hour+at, n.Beat(hour+at, 1), true)
		if g, _ := m.(Grant); !n.Granted(hour+at, g) || n.Policy() != acts {
			t.Errorf("at %v: answer %+v, policy %v; want a longer lease and %v", at, m, n.Policy(), acts)
		}
		d.want(d.kinds(hour+at), events...)
	}
	beat(0, frozen, PolicyStop, "ready", "record")
	beat(50*ms, frozen, PolicyStop)
	beat(250*ms, frozen, PolicyStop, "record") // again: the first proposal may be lost
	d.Expect("n", frozen, false)
	beat(260*ms, frozen, PolicyFreeze)
	// back to stop, and back again before that is committed
	beat(300*ms, stopping, PolicyStop, "record")
	beat(310*ms, frozen, PolicyStop)
	d.Expect("n", stopping, false)
	beat(320*ms, frozen, PolicyStop, "record")
	d.Expect("n", frozen, false)
	beat(330*ms, frozen, PolicyFreeze)
}

func TestDetectorWaitsForABoundThatIsNotCommitted(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, Record{Policy: PolicyStop, GiveUp: time.Second})
	if got, want := d.run(hour, hour+2*time.Second)["proven"], hour+d.timing.DetectWithin+time.Second; got != want {
		t.Errorf("proven at %v, want %v", got, want)
	}
}

// A node that waits for its restart grant keeps its services running, and may withdraw its request.
func TestDetectorRestartRequest(t *testing.T) {
	d := newDCTest(t, "")
	have, restartRequest := Record{Policy: PolicyStop}, Record{Policy: PolicyStop, Restart: time.Minute}
	d.Expect("n", have, false)
	length := func(now time.Duration, r Record) time.Duration {
		m, _ := d.beat(now, 7, r)
		g, _ := m.(Grant)
		return g.Length
	}
	now := hour
	for ; now < hour+10*time.Second; now += d.timing.Beat {
		if got := length(now, restartRequest); got != d.timing.NodeLease {
			t.Fatalf("%v after the wish the lease is %v, want %v", now-hour, got, d.timing.NodeLease)
		}
	}
	d.kinds(now)
	if got := length(now, have); got != d.timing.NodeLease {
		t.Errorf("after the wish was taken back the lease is %v, want %v", got, d.timing.NodeLease)
	}
	d.want(d.kinds(now), "record")
	length(now+ms, restartRequest)
	d.Expect("n", restartRequest, false)
	if got := length(now+2*ms, restartRequest); got != time.Minute {
		t.Errorf("once committed the lease is %v, want a minute", got)
	}
	if got := length(now+3*ms, Record{Policy: PolicyIgnore, Restart: 2 * time.Minute}); got != d.timing.NodeLease {
		t.Errorf("a wish with another policy got a lease of %v before it was committed", got)
	}
}

func TestDetectorBoundsRestartGrants(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, Record{Policy: PolicyStop, Restart: time.Hour})
	for _, e := range d.Tick(hour) {
		if e.Kind == NodeRecord && e.Record.Restart != MaxRestart {
			t.Errorf("asks to record a restart of %v", e.Record.Restart)
		}
	}
	d.Expect("n", Record{Policy: PolicyStop, Restart: MaxRestart}, false)
	m, ok := d.beat(hour+ms, 7, Record{Policy: PolicyStop, Restart: time.Hour})
	if g, _ := m.(Grant); !ok || g.Length != MaxRestart {
		t.Errorf("granted %+v", m)
	}
}

// The addresses that the kernel guard silences do not wait until everything else on the node has stopped.
func TestDetectorSilencesBeforeItProves(t *testing.T) {
	d := newDCTest(t, "")
	slow := Record{Policy: PolicyStop, GiveUp: d.timing.GiveUp + 20*time.Second}
	d.Expect("n", slow, false)
	d.beat(hour, 7, slow)
	at := d.run(hour, hour+30*time.Second)
	lost := hour + d.timing.DetectWithin
	if at["lost"] != lost || at["silenced"] != lost+d.timing.GiveUp || at["proven"] != lost+slow.GiveUp {
		t.Errorf("events at %v, want lost, silenced and proven %v, %v and %v", at, lost, lost+d.timing.GiveUp, lost+slow.GiveUp)
	}
	quick := newDCTest(t, "")
	quick.beat(hour, 7, stopping)
	if at := quick.run(hour, hour+time.Second); at["silenced"] != 0 || at["proven"] == 0 {
		t.Errorf("a node with nothing slow: events at %v, want only the proof", at)
	}
}

// With unfenced-takeover=confirm, the CIB never gets the proof.
func TestNodeReturnsAlthoughItsTimeoutWasNotAccepted(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	if got := d.run(hour, hour+time.Second); got["proven"] == 0 {
		t.Fatalf("findings: %v, want proven", got)
	}
	d.Expect("n", stopping, false)
	if _, ok := d.beat(hour+2*time.Second, 7, stopping); !ok {
		t.Error("the node gets no lease")
	}
	d.want(d.kinds(hour+2*time.Second), "ready")
}

func TestDetectorAfterProof(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.run(hour, hour+time.Second)
	d.Expect("n", stopping, true)
	if _, ok := d.beat(hour+2*time.Second, 7, stopping); ok {
		t.Error("granted although the CIB says it is gone")
	}
	d.want(d.kinds(hour+2*time.Second), "ready")
	d.Expect("n", stopping, false)
	if _, ok := d.beat(hour+2*time.Second, 7, stopping); !ok {
		t.Error("not granted after it has joined again")
	}
}

// With fencing the end of a lease proves nothing, and a lost node that returns before it was
// fenced is ready again.
func TestDetectorWithFencing(t *testing.T) {
	d := newDCTest(t, "")
	d.SetFencing(true)
	d.beat(hour, 7, stopping)
	if got := d.run(hour, hour+time.Minute); got["lost"] == 0 || got["proven"] != 0 {
		t.Errorf("findings: %v, want lost and not proven", got)
	}
	if at, ok := d.Next(); ok {
		t.Errorf("a look is due at %v although nothing can change", at)
	}
	if _, ok := d.beat(hour+time.Minute, 7, stopping); !ok {
		t.Error("a node that was lost and not fenced gets no lease when it returns")
	}
	d.want(d.kinds(hour+time.Minute), "ready")

	d = newDCTest(t, "")
	d.SetFencing(true)
	d.beat(hour, 7, stopping)
	d.run(hour, hour+time.Minute)
	d.SetFencing(false)
	if got := d.run(hour+time.Minute, hour+2*time.Minute); got["proven"] == 0 {
		t.Errorf("findings after fencing was switched off: %v, want proven", got)
	}
}

func TestDetectorFenced(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.kinds(hour)
	d.Fenced("n", 1)
	if len(d.Unsettled()) > 0 {
		t.Error("a fenced node is unsettled")
	}
	d.Expect("n", stopping, true)
	d.beat(hour+ms, 7, stopping)
	d.want(d.kinds(hour + ms)) // a beat of the dead, still travelling
	d.Beat(hour+2*ms, Beat{Node: "n", Incarnation: 2, Seq: 1, Term: 7, Record: stopping}, true)
	d.want(d.kinds(hour+2*ms), "ready")
	d.Fenced("n", 1) // told late: the new run is not meant
	d.Beat(hour+3*ms, Beat{Node: "n", Incarnation: 2, Seq: 2, Term: 7, Record: stopping}, true)
	if got := d.Unsettled(); len(got) > 0 {
		t.Errorf("unsettled %v after a fencing of the run before", got)
	}
}

// A fencing that was ordered in an earlier term may end in this one. The controller knows nothing of it and never records it.
func TestDetectorForgetsAFencingThatIsNotRecorded(t *testing.T) {
	d := newDCTest(t, "")
	d.SetFencing(true)
	d.beat(hour, 7, stopping)
	d.kinds(hour)
	d.Fenced("n", 1)
	if got := d.run(hour, hour+time.Minute); got["lost"] == 0 {
		t.Errorf("findings: %v, want lost", got)
	}
	d.Beat(hour+time.Minute, Beat{Node: "n", Incarnation: 2, Seq: 1, Term: 7, Record: stopping}, true)
	d.want(d.kinds(hour+time.Minute), "ready")
}

// The CIB may say that a fenced node is gone before the detector hears of the fencing. The
// node can come back all the same, although the CIB does not change again.
func TestDetectorLearnsOfAFencingLate(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.kinds(hour)
	d.Expect("n", stopping, true)
	d.Fenced("n", 1)
	d.beat(hour+ms, 7, stopping)
	d.want(d.kinds(hour + ms)) // of the dead
	d.Beat(hour+2*ms, Beat{Node: "n", Incarnation: 2, Seq: 1, Term: 7, Record: stopping}, true)
	d.want(d.kinds(hour+2*ms), "ready")
}

// A node is back before it counted as lost: the first beat of its new run acknowledges no term yet.
func TestDetectorHearsANewRun(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.want(d.kinds(hour), "ready")
	again := func(term uint64, seq uint64) {
		d.Beat(hour+ms, Beat{Node: "n", Incarnation: 2, Seq: seq, Term: term, Record: stopping}, true)
	}
	again(0, 1)
	d.want(d.kinds(hour + ms))
	if got := d.Unsettled(); len(got) != 1 {
		t.Errorf("unsettled %v, want the new run", got)
	}
	again(7, 2)
	d.want(d.kinds(hour+ms), "ready")
}

func TestDetectorBlamesItselfFirst(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.kinds(hour)
	d.want(d.kinds(hour + time.Minute)) // held up for a minute: the node is given two beats
	d.want(d.kinds(hour + time.Minute + 2*derive(proportionalUpTo).Beat - ms))
	d.want(d.kinds(hour+time.Minute+2*derive(proportionalUpTo).Beat), "lost")
	d.beat(hour+time.Minute+2*derive(proportionalUpTo).Beat, 7, stopping)
	d.want(d.kinds(hour+time.Minute+2*derive(proportionalUpTo).Beat), "ready")
}

func TestDetectorNext(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.kinds(hour)
	at, ok := d.Next()
	if !ok || at != hour+derive(proportionalUpTo).DetectWithin {
		t.Errorf("next %v, %v", at, ok)
	}
	d.run(hour, at)
	if at, ok = d.Next(); !ok || at != hour+derive(proportionalUpTo).DetectWithin+derive(proportionalUpTo).GiveUp {
		t.Errorf("after the loss next %v, %v", at, ok)
	}
	d.run(at-ms, at)
	if _, ok = d.Next(); ok {
		t.Error("something is expected of a proven node")
	}
}

// The node may have asked an earlier DC for a restart grant after it sent a beat that arrives only now.
func TestDetectorRestartGrantIsGivenBack(t *testing.T) {
	D := derive(proportionalUpTo).DetectWithin
	for term, want := range map[uint64]time.Duration{6: Stretch(9 * time.Second), 7: D} {
		d := newDCTest(t, "")
		d.Expect("n", Record{Policy: PolicyStop, Restart: 9 * time.Second}, false)
		d.beat(hour, term, stopping)
		if got := d.run(hour, hour+20*time.Second)["lost"] - hour; (got - want).Abs() > ms {
			t.Errorf("after a beat of term %d the node is lost after %v, want %v", term, got, want)
		}
	}
}

// Rules W1 and W2: beats alone keep no node alive.
func TestDetectorBeatsWithoutWork(t *testing.T) {
	for name, c := range map[string]struct {
		term    uint64
		verdict Verdict
	}{"never hears the DC": {0, Working}, "broken": {7, Broken}} {
		d := newDCTest(t, "")
		d.SetVerdict("n", c.verdict)
		var output []string
		for now := hour; now <= hour+d.timing.DetectWithin+d.timing.GiveUp; now += ms {
			if m, _ := d.beat(now, c.term, stopping); m != nil && m != (Hello{DC: "x", Term: 7}) {
				t.Fatalf("%s: answered by %+v", name, m)
			}
			output = append(output, d.kinds(now)...)
		}
		d.want(output, "lost", "proven")
	}
}

// Rule W3: a node that is gone must show that it works. One that is there keeps its lease meanwhile.
func TestDetectorUntriedNode(t *testing.T) {
	d := newDCTest(t, "")
	d.SetVerdict("n", Untested)
	if _, ok := d.beat(hour, 7, stopping); !ok {
		t.Error("a node that is there gets no lease")
	}
	d = newDCTest(t, "")
	d.Expect("n", stopping, true)
	d.SetVerdict("n", Untested)
	d.beat(hour, 7, stopping)
	d.want(d.kinds(hour))
	d.SetVerdict("n", Working)
	d.beat(hour+ms, 7, stopping)
	d.want(d.kinds(hour+ms), "ready")
}

// Rule W4: of a boot that was fenced, only another run of the daemon comes back, and only after the CIB has the fencing.
func TestDetectorIdleAfterFencing(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.kinds(hour)
	d.Fenced("n", 99)
	idle := func(run uint64) []string {
		d.NoteIdleRun("n", run)
		d.seq++
		d.Beat(hour, Beat{Node: "n", Incarnation: run, Seq: d.seq, Term: 7, Record: stopping}, true)
		return d.kinds(hour)
	}
	d.want(idle(2))
	d.Expect("n", stopping, true)
	if !d.Ignores("n", 2) {
		t.Error("a check counts that ended before the CIB had the fencing")
	}
	d.want(idle(1))
	d.want(idle(2), "ready")
	if !d.Ignores("n", 1) {
		t.Error("late beats of the fenced run count again")
	}
}

// Unsettled lists the nodes that have neither acknowledged this term nor been proved silent.
func (d *dcTest) Unsettled() []string {
	return slices.DeleteFunc(slices.Clone(d.names), func(name string) bool {
		n := d.nodes[name]
		return n.gone || n.state == ready || n.state == timedOut || n.state == fenced || n.state == left
	})
}
