package lease

import (
	"maps"
	"slices"
	"time"
)

// This file has the side of the node leases that runs on the DC, the cluster's coordinator. Each node asks for a
// renewal of its lease in datagrams called beats. The [Detector] answers them, and reports the nodes whose beats come
// or stop. deadlines.go computes how long it waits for a silent node.
//
// These terms are used below; the rule numbers are those of DESIGN.md.
//
//	CIB            the cluster's configuration and status, which raft replicates
//	record         what a node will do when its lease ends; it is sent in each beat, and committed to the CIB
//	incarnation    the number of one run of a node's daemon; it grows with every start
//	restart grant  a longer lease, in which a node can restart its daemon
//	ride-out       a grace period after the end of a lease, in which the node keeps its costly resources
//	give-up bound  the time that a node needs to stop its resources

// Detector finds out for the DC which nodes are ready, lost or proved silent, and answers their beats. The caller feeds
// it with the CIB ([Detector.Expect]), beats ([Detector.Beat]) and the time ([Detector.Tick]). Each raft term needs a
// new Detector.
type Detector struct {
	timing         Timing
	dc             string // this node
	term           uint64
	electedAt      time.Duration
	fencingEnabled bool // only fencing proves that a lost node is silent

	formerDC             string        // the previous DC, or ""
	lastOlderAnswer      time.Duration // when the voters last answered an earlier leader
	knowsLastOlderAnswer bool

	nodes    map[string]*trackedNode
	names    []string      // the keys of nodes, sorted
	events   []Event       // for the next Tick
	lastTick time.Duration // when Tick last ran
}

// trackedNode is what the detector knows about one node.
type trackedNode struct {
	state  nodeState
	losses int // how often the node was missed in this term

	// From the CIB:
	record Record
	gone   bool // the node runs nothing: it gets no lease, and nobody waits for it

	// A new record that is on its way into the CIB:
	commitPending bool
	pendingRecord Record
	commitAskedAt time.Duration // when NodeRecord was last emitted for it

	// From the node's beats:
	beat Beat // the newest one; its Seq is 0 before the first
	// acknowledgedTerm is true once a beat has named this DC's term. Until then, a beat may be older than a grant of an
	// earlier DC.
	acknowledgedTerm bool
	aliveAt          time.Duration // when the last sign of life was received, or the start of the term
	readyAt          time.Duration // when a beat last found the node ready; 0 for never
	// longLeaseFrom is the latest time at which a lease may have begun that is longer than this DC's. That is the start
	// of the term, or the end of a restart grant, after which the node returns to its earlier length.
	longLeaseFrom time.Duration

	// What shortens or lengthens the wait for a silent node:
	verdict      Verdict // of Health
	skipsRideOut bool
	poweredOff   bool // according to its fence device
	stopping     stopNotice

	// After a fencing:
	fencedUpTo       uint64        // beats of this incarnation and earlier ones are ignored
	heardWhenFenced  uint64        // the newest of those incarnations that had sent a beat by then
	fencingCommitDue time.Duration // when the CIB must show the fencing; 0 if none is awaited
}

func (n *trackedNode) hasSentBeat() bool { return n.beat.Seq > 0 }

// watchAgain puts a node back into its state at the start of the term.
func (n *trackedNode) watchAgain() { n.state, n.fencingCommitDue = waiting, 0 }

type nodeState byte

const (
	waiting  nodeState = iota // not yet heard in this term
	ready                     // sends beats, and hears this DC
	suspect                   // missed, but may return within its ride-out
	lapsed                    // suspect, and its lease is over
	lost                      // the ride-out is over too
	silenced                  // lost, and its virtual IPs no longer answer
	timedOut                  // its lease and its give-up bound are over
	fenced                    // fenced, but the CIB does not show that yet
	left                      // has shut down in good order
)

func (s nodeState) isRidingOut() bool { return s == suspect || s == lapsed }

func (s nodeState) isMissed() bool { return s != waiting && s != ready && s != left }

// EventKind is what a [Detector] found out about a node.
type EventKind byte

const (
	// NodeReady: the node sends beats and has acknowledged the DC's term, so it refuses orders of earlier DCs
	// (rule D4). The event comes again after a loss and for every new incarnation.
	NodeReady EventKind = iota + 1
	// NodeLost: the node has been silent for detect-within (or for its restart grant), and then for its ride-out. It
	// may still run its services.
	NodeLost
	// NodeProven: the node's lease and its give-up bound are over, so nothing that may run only once is active there
	// (rule N3). It never comes if the node's policy lets services go on. The node's next beat makes it ready again.
	NodeProven
	// NodeSilenced: the node's kernel has blocked its virtual IPs. This comes before NodeProven if the node needs
	// longer to stop its other resources.
	NodeSilenced
	// NodeLeft: the node has stopped everything and says that it leaves.
	NodeLeft
	// NodeRecord: the caller must commit Event.Record for the node, then call Expect. The event is repeated when that
	// takes long.
	NodeRecord
	// NodeSuspect: the node is silent, but the DC waits for its ride-out (rule R4). NodeReady or NodeLost follows.
	NodeSuspect
	// NodeLapsed: the lease of a suspect node is over. Its resources without a ride-out, such as virtual IPs, may start
	// elsewhere.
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
	Silent      time.Duration // time since the last beat; for NodeReady, how long a suspect node was away
	Proof       time.Duration // time until NodeProven, for NodeLost; 0 when NodeProven will not come
}

// NewDetector makes the detector of a term. electedAt is when this node, dc, was elected, or later. formerDC is the
// previous DC, or "" when the log does not name it.
func NewDetector(t Timing, dc string, term uint64, electedAt time.Duration, formerDC string) *Detector {
	return &Detector{
		timing: t, dc: dc, term: term, electedAt: electedAt, formerDC: formerDC,
		lastTick: electedAt, nodes: make(map[string]*trackedNode),
	}
}

// SetLastOlderAnswer takes the result of [Leader.LastOlderAnswer]. The lease of the former DC's own services began
// before that time, which may shorten the wait for it.
func (d *Detector) SetLastOlderAnswer(at time.Duration) {
	d.lastOlderAnswer, d.knowsLastOlderAnswer = at, true
}

// SetFencing sets whether the cluster fences (stonith-enabled). If it does, no timeout counts as proof.
func (d *Detector) SetFencing(enabled bool) { d.fencingEnabled = enabled }

// timeoutIsProof reports whether waiting long enough will prove that the node runs nothing.
func (d *Detector) timeoutIsProof(n *trackedNode) bool {
	return !d.fencingEnabled && n.record.Policy.StopsAll()
}

// SetVerdict records what [Health] has found out about a node. Until the first call it is [Working].
func (d *Detector) SetVerdict(node string, v Verdict) {
	if n := d.nodes[node]; n != nil {
		n.verdict = v
	}
}

// Expect sets what the CIB says about a node. Call it at the start and whenever the CIB changes.
//
// gone means that the node runs nothing: it has left, or it is proved silent. Nobody waits for such a node, and it gets
// no lease. When it comes back ([NodeReady]), the DC must first commit that it is there and call Expect again.
func (d *Detector) Expect(node string, committed Record, gone bool) {
	n := d.nodes[node]
	if n == nil {
		n = &trackedNode{aliveAt: d.electedAt, longLeaseFrom: d.electedAt}
		d.nodes[node] = n
		d.names = slices.Sorted(maps.Keys(d.nodes))
	}
	n.record = committed
	if n.commitPending && committed == n.pendingRecord {
		n.commitPending = false
	}
	n.gone = gone
	hasProof := n.state == timedOut || n.state == fenced
	if gone && hasProof {
		n.watchAgain()
	}
}

// Forget drops a node that was removed from the cluster.
func (d *Detector) Forget(node string) {
	delete(d.nodes, node)
	d.names = slices.Sorted(maps.Keys(d.nodes))
}

// Beat handles a received beat, also the DC's own. hasDCLease says whether this node's lease as DC is valid now.
//
// If ok is true, the caller must send the answer at once. It is a Grant, or a Hello to a node that does not show that
// it hears this DC.
func (d *Detector) Beat(now time.Duration, b Beat, hasDCLease bool) (answer Message, ok bool) {
	n := d.nodes[b.Node]
	if n == nil || b.Incarnation <= n.fencedUpTo || !isNewer(b, n.beat) {
		return nil, false
	}
	if b.Stopping {
		return d.takeStoppingBeat(now, b, n, hasDCLease)
	}
	if d.isSignOfLife(b, n, hasDCLease) {
		n.aliveAt = now
	}
	d.storeBeat(now, b, n)

	returnsUntested := n.gone && n.state != ready && n.verdict == Untested
	switch { // the first case that applies decides
	case n.state == fenced:
		return nil, false // no answer before the CIB has the fencing
	case b.Leaving:
		d.markLeft(n)
		return nil, false
	case !d.isHeardBy(b):
		return Hello{DC: d.dc, Term: d.term}, hasDCLease
	case n.verdict == Broken: // a node that does no work gets no lease (rule W2)
		return nil, false
	case returnsUntested: // a node that was gone must first show that it works (rule W3)
		return nil, false
	}
	d.markReady(now, n)
	return d.grant(now, n, hasDCLease)
}

// isNewer reports whether a beat is newer than another of the same node; datagrams may arrive in any order.
func isNewer(b, than Beat) bool {
	if b.Incarnation != than.Incarnation {
		return b.Incarnation > than.Incarnation
	}
	return b.Seq > than.Seq
}

// isHeardBy reports whether a beat shows that its node hears this DC.
func (d *Detector) isHeardBy(b Beat) bool { return b.Term >= d.term && b.Unanswered == 0 }

// isSignOfLife reports whether a beat that has not been stored yet ends its node's silence.
func (d *Detector) isSignOfLife(b Beat, n *trackedNode, hasDCLease bool) bool {
	// These beats get no answer from here, or need none, so nothing more is asked of them.
	if b.Leaving || !hasDCLease || b.Node == d.dc {
		return true
	}
	// A node that does no work counts as silent (rule W2).
	if n.verdict == Broken {
		return false
	}
	// After its first beat in a term, a node must show that it hears the DC (rule W1).
	return d.isHeardBy(b) || !n.hasSentBeat()
}

// storeBeat makes b the node's newest beat, and completes its record.
func (d *Detector) storeBeat(now time.Duration, b Beat, n *trackedNode) {
	b.Record.Restart = min(max(b.Record.Restart, 0), MaxRestart)

	// A node gives its restart grant back by asking for less. Only the first beat that does so counts, and only one
	// that has acknowledged the term: an earlier beat may be older than the grant.
	acknowledgedTerm := n.acknowledgedTerm || b.Term >= d.term
	asksLessThanCommitted := b.Record.Restart < n.record.Restart
	alreadyCounted := n.acknowledgedTerm && b.Record.Restart >= n.beat.Record.Restart
	if acknowledgedTerm && asksLessThanCommitted && !alreadyCounted {
		n.longLeaseFrom = now
	}
	b.Record.Lease = d.leaseToRecord(now, n)

	daemonRestarted := b.Incarnation != n.beat.Incarnation
	if daemonRestarted && !n.state.isMissed() {
		n.state = waiting // so that NodeReady comes again
	}
	n.beat, n.acknowledgedTerm = b, acknowledgedTerm
}

// leaseToRecord is the lease length that the CIB must have for a node: usually what this DC grants. A longer length of
// an earlier DC stays while such a lease may still last, or the node may return to one after a restart grant.
func (d *Detector) leaseToRecord(now time.Duration, n *trackedNode) time.Duration {
	recorded := n.record.Lease
	mayBeInUse := n.record.Restart > 0 || now < n.longLeaseFrom+Stretch(recorded)
	if recorded > d.timing.NodeLease && mayBeInUse {
		return recorded
	}
	return d.timing.NodeLease
}

// longestLease is the longest lease that this node may have from any DC, restart grants aside.
func (d *Detector) longestLease(n *trackedNode) time.Duration {
	return max(d.timing.NodeLease, n.record.Lease)
}

func (d *Detector) markLeft(n *trackedNode) {
	if n.state != left {
		n.state = left
		d.emit(NodeLeft, n)
	}
}

func (d *Detector) markReady(now time.Duration, n *trackedNode) {
	if n.state != ready {
		e := n.event(NodeReady)
		if n.state.isRidingOut() && n.readyAt > 0 {
			e.Silent = now - n.readyAt
		}
		d.events = append(d.events, e)
		n.state = ready
		n.poweredOff = false
		n.stopping = stopNotice{}
	}
	n.readyAt = now
}

// grant answers the newest beat of a ready node. It grants only a length that is in the CIB, because a later DC reads
// there how long to wait.
func (d *Detector) grant(now time.Duration, n *trackedNode, hasDCLease bool) (_ Message, ok bool) {
	recordIsCommitted := d.ensureCommitted(now, n)
	if n.gone || !hasDCLease {
		return nil, false
	}
	g := Grant{
		DC: d.dc, Term: d.term, Node: n.beat.Node, Incarnation: n.beat.Incarnation, Seq: n.beat.Seq,
		Length: d.timing.NodeLease, RidesOut: n.beat.Record.RideOut.Supported,
	}
	switch {
	case recordIsCommitted:
		g.Length = max(g.Length, n.record.Restart)
	case n.record.Lease >= g.Length:
		g.Interim = true // a commit may take longer than a lease, so renew it without confirming the record
	default:
		return nil, false
	}
	return g, true
}

// ensureCommitted reports whether the CIB has the record of the node's newest beat. If not, it emits NodeRecord, and
// repeats that after a while. A pending request for a restart grant counts as committed, because the DC may delay it
// for long.
func (d *Detector) ensureCommitted(now time.Duration, n *trackedNode) bool {
	wanted := n.beat.Record
	differs := wanted != n.record
	// A commit that is still on its way could replace the record that the CIB has now.
	recordIsStable := !n.commitPending || onlyLongerRestart(n.pendingRecord, n.record)
	if !differs && recordIsStable {
		if n.commitPending { // the node no longer asks for the restart grant: withdraw the request
			n.commitPending = false
			d.emit(NodeRecord, n)
		}
		return true
	}

	alreadyAsked := n.commitPending && wanted == n.pendingRecord
	mustAsk := differs && !alreadyAsked
	mustAskAgain := n.commitPending && now-n.commitAskedAt >= d.timing.NodeLease/2
	if mustAsk || mustAskAgain {
		n.pendingRecord, n.commitPending, n.commitAskedAt = wanted, true, now
		d.emit(NodeRecord, n)
	}
	return recordIsStable && onlyLongerRestart(wanted, n.record)
}

// onlyLongerRestart reports whether a record differs from the committed one only by a longer restart grant. Such a
// record may be committed at any moment without harm: the DC would only notice a loss later.
func onlyLongerRestart(r, committed Record) bool {
	same := r
	same.Restart = committed.Restart
	return same == committed && r.Restart > committed.Restart
}

func (n *trackedNode) event(kind EventKind) Event {
	return Event{Kind: kind, Node: n.beat.Node, Incarnation: n.beat.Incarnation, Record: n.beat.Record}
}

func (d *Detector) emit(kind EventKind, n *trackedNode) { d.events = append(d.events, n.event(kind)) }

// Tick returns the events since the last call, also those that only the time causes. The caller must first hand every
// received datagram to Beat.
func (d *Detector) Tick(now time.Duration) []Event {
	// If this DC itself was paused, no node may count as lost for that. Each gets the time of two more beats.
	if now-d.lastTick > d.timing.DetectWithin/2 {
		for _, n := range d.nodes {
			n.aliveAt = max(n.aliveAt, now+2*d.timing.Beat-d.timing.DetectWithin)
		}
	}
	d.lastTick = now
	// This call shows that the DC lives, however late its own beat is. Only a fencing says otherwise.
	if self := d.nodes[d.dc]; self != nil && self.beat.Incarnation > self.fencedUpTo {
		self.aliveAt = now
	}
	for _, name := range d.names {
		n := d.nodes[name]
		if n.fencingCommitDue > 0 && now >= n.fencingCommitDue {
			n.watchAgain()
		}
		d.passDeadlines(now, name, n)
	}
	events := d.events
	d.events = nil
	return events
}

// passDeadlines takes a silent node through all states that are due.
func (d *Detector) passDeadlines(now time.Duration, name string, n *trackedNode) {
	for {
		next, ok := d.nextDeadline(name, n)
		if !ok || now < next.at {
			return
		}
		if !n.state.isMissed() {
			n.losses++
		}
		n.state = next.state
		e := Event{Kind: next.event, Node: name, Incarnation: n.beat.Incarnation, Silent: now - n.aliveAt}
		if e.Kind == NodeLost && d.timeoutIsProof(n) {
			provenAt := d.policyDue(name, n) + d.giveUpBound(n)
			e.Proof = max(provenAt-now, time.Nanosecond) // 0 would mean "never"
		}
		d.events = append(d.events, e)
	}
}

// Next is when the caller must call Tick even if no beat comes; false when that is not needed.
func (d *Detector) Next() (earliest time.Duration, found bool) {
	for name, n := range d.nodes {
		next, ok := d.nextDeadline(name, n)
		if !ok {
			continue
		}
		if !found || next.at < earliest {
			earliest, found = next.at, true
		}
	}
	return earliest, found
}

// Fenced notes a confirmed fencing. It has ended all runs of the node's daemon up to this incarnation, so
// beats of those runs that still arrive are ignored. A later run is not affected.
func (d *Detector) Fenced(node string, incarnation uint64) {
	n := d.nodes[node]
	if n == nil {
		return
	}
	n.fencedUpTo = max(n.fencedUpTo, incarnation)
	n.heardWhenFenced = min(n.beat.Incarnation, n.fencedUpTo)
	laterRunIsUp := n.beat.Incarnation > n.fencedUpTo
	switch {
	case laterRunIsUp, n.state == left: // the state stays
	case n.gone: // the CIB had the fencing before this call
		n.watchAgain()
	default:
		n.state, n.fencingCommitDue = fenced, d.lastTick+fencingCommitTimeout
	}
}

// fencingCommitTimeout is how long the detector waits for the CIB to show a fencing. One that was ordered in an earlier
// term is never recorded. The node is then watched again: it is lost and fenced once more, or it comes back after its
// boot.
const fencingCommitTimeout = 10 * time.Second

// Ignores reports whether the beats of this run of a node's daemon count for nothing: it was fenced, or a later run was
// heard.
func (d *Detector) Ignores(node string, incarnation uint64) bool {
	n := d.nodes[node]
	if n == nil {
		return false
	}
	return incarnation <= n.fencedUpTo || incarnation < n.beat.Incarnation
}

// NoteIdleRun records that a check has found an ignored run of a node's daemon alive and running nothing. So its beats
// are not merely late datagrams. They count again if the CIB has the node as gone, unless this very run was fenced
// (rule W4).
func (d *Detector) NoteIdleRun(node string, incarnation uint64) {
	n := d.nodes[node]
	if d.Ignores(node, incarnation) && n.gone && incarnation != n.heardWhenFenced {
		n.fencedUpTo = min(n.fencedUpTo, incarnation-1)
		n.beat = Beat{}
	}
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
	if n == nil || !n.hasSentBeat() {
		return Beat{}, 0, false
	}
	return n.beat, n.aliveAt, true
}
