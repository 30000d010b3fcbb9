package lease

import (
	"maps"
	"slices"
	"time"
)

// EventKind is what a [Detector] found out about a node.
type EventKind byte

const (
	// NodeReady: the node sends beats and has acknowledged the DC's term (rule D4). The event comes again
	// after a loss and for every new incarnation.
	NodeReady EventKind = iota + 1
	// NodeLost: the node has been silent for detect-within (or for its restart grant), and then for its ride-out, the grace period
	// in which it keeps its costly resources. The node may still run its services.
	NodeLost
	// NodeProven: the node's lease and its give-up bound (the time it needs to stop its resources) are over, so nothing that may
	// run only once is active there (rules N3 and N4). It never comes if the node's policy lets services go on. The node's next
	// beat makes it ready again.
	NodeProven
	// NodeSilenced: the node's lease and the DC's own give-up bound (Timing.GiveUp) are over, so the addresses
	// that the node's kernel guard silences are silent. It comes before NodeProven if the node's own bound is longer.
	NodeSilenced
	// NodeLeft: the node has stopped everything and says that it leaves.
	NodeLeft
	// NodeRecord: the caller must commit Event.Record for the node, then call Expect. Until then the node
	// gets interim grants at most. The event is repeated when that takes long.
	NodeRecord
	// NodeSuspect: the node would be lost, but the DC waits for it (rule R4). NodeReady or NodeLost follows.
	NodeSuspect
	// NodeLapsed: the lease of a suspect node is over, so its quick resources, such as virtual IPs, may start elsewhere.
	NodeLapsed
)

var eventNames = [...]string{"", "ready", "lost", "proven", "silenced", "left", "record", "suspect", "lapsed"}

func (k EventKind) String() string { return eventNames[k] }

// Event is one thing that the [Detector] found out about one node.
type Event struct {
	Kind        EventKind
	Node        string
	Incarnation uint64
	Record      Record        // of the newest beat
	Silent      time.Duration // time since the last beat, also for the NodeReady of a suspect node that was ready before
	Proof       time.Duration // time until NodeProven, for NodeLost; 0 when NodeProven will not come
}

// Detector finds out for the DC which nodes are ready, lost or proved silent (rules N3, N4 and D4 in DESIGN.md), and answers
// their beats (lease requests). crm/node feeds it with beats and the time. Each term needs a new Detector.
type Detector struct {
	timing        Timing
	dc            string // this node
	term          uint64
	elected       time.Duration // when it was elected
	former        string        // the previous DC, or ""
	answered      time.Duration // when the voters last answered an earlier leader
	answeredKnown bool          // answered is valid
	lastTick      time.Duration // when Tick last ran
	fencing       bool          // only fencing proves that a lost node is silent
	nodes         map[string]*trackedNode
	names         []string // of nodes, sorted
	events        []Event  // for the next Tick
}

// trackedNode is what the detector knows about one node.
type trackedNode struct {
	record     Record        // what is committed in the CIB
	gone       bool          // the CIB says that the node runs nothing: it gets no lease, and nobody waits for it
	committing bool          // a new record is being committed
	asked      Record        // that new record
	askedAt    time.Duration // when it was last asked for

	last                time.Duration // when the last sign of life was received, or the start of the term
	readyAt             time.Duration // when a beat last found the node ready; 0 for never
	restartEnded        time.Duration // when a restart grant last ended, or the start of the term
	beat                Beat          // the newest beat; its Seq is 0 before the first
	fencedRun           uint64        // the last incarnation that was ended by fencing
	ended               uint64        // the newest incarnation that had been heard when it was fenced
	state               nodeState
	acknowledged        bool    // a beat has acknowledged the term; until then a beat may be older than an earlier DC's grant
	verdict             Verdict // of Health
	writtenOff, seenOff bool    // either one cuts the ride-out short
	stopping            stopNotice
	losses              int           // how often the node was missed in this term
	recordBy            time.Duration // when the CIB must show the fencing that made the state fenced; 0 if there is none
}

type nodeState byte

const (
	waiting  nodeState = iota // not yet heard in this term
	ready                     // sends beats, and hears this DC
	suspect                   // missed, but may return within its ride-out
	lapsed                    // suspect, and its lease is over
	lost                      // the ride-out is over too
	silenced                  // lost, and its guarded addresses are silent
	timedOut                  // its lease and its give-up bound are over
	fenced                    // until the CIB says gone
	left                      // has shut down in good order
)

func (s nodeState) ridesOut() bool { return s == suspect || s == lapsed }

func (s nodeState) missed() bool { return s != waiting && s != ready && s != left }

// NewDetector makes the detector of a term. elected is when this node was elected, or later. former is the
// previous DC, or "" when the log does not name it (crm/consensus/store: DC.Former). The services of a former DC may
// run for at most Timing.FormerDC after that election, because its lease comes from the voters' answers.
func NewDetector(t Timing, dc string, term uint64, elected time.Duration, former string) *Detector {
	return &Detector{timing: t, dc: dc, term: term, elected: elected, former: former, lastTick: elected, nodes: make(map[string]*trackedNode)}
}

// LastAnswerBefore says that after this instant no majority of the voters answered an earlier leader ([Leader.LastOlderAnswer]).
// So the lease of the former DC's own services began before it.
func (d *Detector) SetLastOlderAnswer(at time.Duration) { d.answered, d.answeredKnown = at, true }

// Expect sets what the CIB says about a node. Call it at the start and whenever the CIB changes. r is the node's committed
// record. gone means that the node runs nothing: it has left, or it is proved silent. Nobody waits for such a node, and it gets
// no lease. When it comes back ([NodeReady]), the DC must first commit that it is there and call Expect again.
func (d *Detector) Expect(node string, r Record, gone bool) {
	n := d.nodes[node]
	if n == nil {
		n = &trackedNode{last: d.elected, restartEnded: d.elected}
		d.nodes[node] = n
		d.names = slices.Sorted(maps.Keys(d.nodes))
	}
	n.record = r
	if n.committing && r == n.asked {
		n.committing = false
	}
	n.gone = gone
	if gone && (n.state == timedOut || n.state == fenced) {
		n.state, n.recordBy = waiting, 0
	}
}

// SetFencing sets whether only fencing proves that a lost node is silent (stonith-enabled). Then the end of its lease
// is not reported, and a lost node that is stopping its services gets time for that (rule R5).
func (d *Detector) SetFencing(on bool) { d.fencing = on }

// proves reports whether the end of the node's lease will prove that the node is silent.
func (d *Detector) proves(n *trackedNode) bool { return !d.fencing && n.record.Policy.StopsAll() }

// Forget drops a node that was removed from the cluster.
func (d *Detector) Forget(node string) {
	delete(d.nodes, node)
	d.names = slices.Sorted(maps.Keys(d.nodes))
}

// Fenced notes a confirmed fencing. It has ended all runs of the node's daemon up to this incarnation, so
// beats of those runs that still arrive are ignored. A later run is not affected.
func (d *Detector) Fenced(node string, incarnation uint64) {
	n := d.nodes[node]
	if n == nil {
		return
	}
	n.fencedRun = max(n.fencedRun, incarnation)
	n.ended = min(n.beat.Incarnation, n.fencedRun)
	if n.beat.Incarnation <= n.fencedRun && n.state != left {
		n.state, n.recordBy = fenced, d.lastTick+recordWithin
		if n.gone { // the CIB had it before this call
			n.state, n.recordBy = waiting, 0
		}
	}
}

// recordWithin is how long the detector waits for the CIB to show a fencing. One that was ordered in an earlier term is never
// recorded. The node is then watched again: it is lost and fenced once more, or it comes back after its boot.
const recordWithin = 10 * time.Second

// Ignores reports whether the beats of this run of a node's daemon count for nothing: it was fenced, or a later run was heard.
func (d *Detector) Ignores(node string, incarnation uint64) bool {
	n := d.nodes[node]
	return n != nil && (incarnation <= n.fencedRun || incarnation < n.beat.Incarnation)
}

// NoteIdleRun records that a check has found an ignored run of a node's daemon alive and running nothing, so its beats are not
// stragglers. They count again if the CIB has the node as gone, unless this very run was fenced (rule W4).
func (d *Detector) NoteIdleRun(node string, incarnation uint64) {
	if n := d.nodes[node]; d.Ignores(node, incarnation) && n.gone && incarnation != n.ended {
		n.fencedRun, n.beat = min(n.fencedRun, incarnation-1), Beat{}
	}
}

// SetVerdict records the verdict of [Health] about a node. Until the first call it is [Working].
func (d *Detector) SetVerdict(node string, s Verdict) {
	if n := d.nodes[node]; n != nil {
		n.verdict = s
	}
}

// Beat handles a received beat, also the DC's own. valid says whether the DC lease is valid now. If ok is true, the caller must
// send the answer at once: a Grant, or a Hello to a node that does not show that it hears this DC. Such a node counts as silent
// (rule W1), and so does a node that [Health] has found broken (rule W2).
func (d *Detector) Beat(now time.Duration, b Beat, valid bool) (answer Message, ok bool) {
	n := d.nodes[b.Node]
	if n == nil || b.Incarnation <= n.fencedRun || !newer(b, n.beat) {
		return nil, false
	}
	if b.Stopping {
		return d.takeStoppingBeat(now, b, n, valid)
	}
	b.Record.Restart = min(max(b.Record.Restart, 0), MaxRestart)
	acknowledged := n.acknowledged || b.Term >= d.term
	first := n.beat.Seq == 0
	returnsGrant := b.Record.Restart < n.record.Restart && (!n.acknowledged || b.Record.Restart < n.beat.Record.Restart)
	if acknowledged && returnsGrant {
		n.restartEnded = now
	}
	b.Record.Lease = d.leaseToRecord(now, n)
	if b.Incarnation != n.beat.Incarnation && !n.state.missed() {
		n.state = waiting // the daemon was started again
	}
	n.beat, n.acknowledged = b, acknowledged
	hears := d.isHeardBy(b)
	works := (hears || first) && n.verdict != Broken
	if works || b.Leaving || !valid || b.Node == d.dc {
		n.last = now
	}
	switch {
	case n.state == fenced:
		return nil, false // no answer before the CIB has the fencing
	case b.Leaving:
		if n.state != left {
			n.state = left
			d.emit(NodeLeft, n)
		}
		return nil, false
	case !hears:
		return Hello{DC: d.dc, Term: d.term}, valid
	case n.verdict == Broken, n.verdict == Untested && n.gone && n.state != ready: // rules W2 and W3
		return nil, false
	}
	if n.state != ready {
		d.markReady(now, n)
	}
	n.readyAt = now
	g := Grant{DC: d.dc, Term: d.term, Node: b.Node, Incarnation: b.Incarnation, Seq: b.Seq, Length: d.timing.NodeLease}
	g.RidesOut = b.Record.RideOut.Supported
	switch committed := d.ensureCommitted(now, n); {
	case n.gone || !valid:
		return nil, false
	case committed:
		g.Length = max(g.Length, n.record.Restart)
	case n.record.Lease >= g.Length:
		g.Interim = true // a commit may take longer than a lease
	default:
		return nil, false // a later DC would not know how long to wait
	}
	return g, true
}

// isHeardBy reports whether a beat shows that its node hears this DC.
func (d *Detector) isHeardBy(b Beat) bool { return b.Term >= d.term && b.Unanswered == 0 }

func (d *Detector) markReady(now time.Duration, n *trackedNode) {
	e := Event{Kind: NodeReady, Node: n.beat.Node, Incarnation: n.beat.Incarnation, Record: n.beat.Record}
	if n.state.ridesOut() && n.readyAt > 0 {
		e.Silent = now - n.readyAt
	}
	d.events = append(d.events, e)
	n.state = ready
	n.seenOff = false
	n.stopping = stopNotice{}
}

// leaseToRecord is the lease length that the CIB must have for a node: what this DC grants. While a longer lease of an earlier
// DC may still last, or the node may return to one after a restart grant, it is that longer length.
func (d *Detector) leaseToRecord(now time.Duration, n *trackedNode) time.Duration {
	if before := n.record.Lease; before > d.timing.NodeLease && (n.record.Restart > 0 || now < n.restartEnded+Stretch(before)) {
		return before
	}
	return d.timing.NodeLease
}

// longest is the longest lease that this node may have from any DC, restart grants aside.
func (d *Detector) longest(n *trackedNode) time.Duration {
	return max(d.timing.NodeLease, n.record.Lease)
}

// ensureCommitted reports whether the CIB has the record of the node's newest beat. If not, it emits NodeRecord, and repeats that
// after a while. A pending request for a restart grant counts as committed, because the DC may delay it for long.
func (d *Detector) ensureCommitted(now time.Duration, n *trackedNode) bool {
	r := n.beat.Record
	settled := !n.committing || onlyLongerRestart(n.asked, n.record)
	if r == n.record && settled {
		if n.committing { // the node does not ask for it any more
			n.committing = false
			d.emit(NodeRecord, n)
		}
		return true
	}
	retryDue := now-n.askedAt >= d.timing.NodeLease/2
	notRequested := !n.committing || r != n.asked
	if r != n.record && (notRequested || retryDue) || n.committing && retryDue {
		n.asked, n.committing, n.askedAt = r, true, now
		d.emit(NodeRecord, n)
	}
	return settled && onlyLongerRestart(r, n.record)
}

// onlyLongerRestart reports whether a record differs from the committed one only by a longer restart grant. Such a record may be
// committed at any moment without harm: the DC would only notice a loss later.
func onlyLongerRestart(r, committed Record) bool {
	same := r
	same.Restart = committed.Restart
	return same == committed && r.Restart > committed.Restart
}

func (d *Detector) emit(k EventKind, n *trackedNode) {
	d.events = append(d.events, Event{Kind: k, Node: n.beat.Node, Incarnation: n.beat.Incarnation, Record: n.beat.Record})
}

// newer reports whether a beat is newer than another of the same node; datagrams may arrive in any order.
func newer(b, than Beat) bool {
	if b.Incarnation != than.Incarnation {
		return b.Incarnation > than.Incarnation
	}
	return b.Seq > than.Seq
}

// Tick returns the events since the last call, also those that only the time causes. The caller must first
// hand every received datagram to Beat. If this DC itself was held up, every node gets the time
// of two more beats, so that no node counts as lost because of the DC's own delay.
func (d *Detector) Tick(now time.Duration) []Event {
	if now-d.lastTick > d.timing.DetectWithin/2 {
		for _, n := range d.nodes {
			n.last = max(n.last, now+2*d.timing.Beat-d.timing.DetectWithin)
		}
	}
	d.lastTick = now
	// This call shows that the DC lives, however late its own beat is. Only a fencing says otherwise.
	if self := d.nodes[d.dc]; self != nil && self.beat.Incarnation > self.fencedRun {
		self.last = now
	}
	for _, name := range d.names {
		n := d.nodes[name]
		if n.recordBy > 0 && now >= n.recordBy {
			n.state, n.recordBy = waiting, 0
		}
		d.passDeadlines(now, name, n)
	}
	events := d.events
	d.events = nil
	return events
}

// passDeadlines takes a node through all states that are due.
func (d *Detector) passDeadlines(now time.Duration, name string, n *trackedNode) {
	for {
		next, ok := d.nextDeadline(name, n)
		if !ok || now < next.at {
			return
		}
		if !n.state.missed() {
			n.losses++
		}
		n.state = next.state
		e := Event{Kind: next.event, Node: name, Incarnation: n.beat.Incarnation, Silent: now - n.last}
		if e.Kind == NodeLost && d.proves(n) {
			e.Proof = max(d.policyDue(name, n)+d.giveUp(n)-now, 1)
		}
		d.events = append(d.events, e)
	}
}

// Next is when the caller must call Tick even if no beat comes; false when that is not needed.
func (d *Detector) Next() (time.Duration, bool) {
	var earliest time.Duration
	found := false
	for name, n := range d.nodes {
		if next, ok := d.nextDeadline(name, n); ok && (!found || next.at < earliest) {
			earliest = next.at
			found = true
		}
	}
	return earliest, found
}

// Losses is how often a node was missed in this term.
func (d *Detector) Losses(node string) int {
	if n := d.nodes[node]; n != nil {
		return n.losses
	}
	return 0
}

// Heard returns the newest beat of a node and when the node last showed a sign of life; false before the first.
func (d *Detector) Heard(node string) (b Beat, at time.Duration, ok bool) {
	n := d.nodes[node]
	if n == nil || n.beat.Seq == 0 {
		return Beat{}, 0, false
	}
	return n.beat, n.last, true
}
