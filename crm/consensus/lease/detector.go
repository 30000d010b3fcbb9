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
// One rule shapes most of it: a node gets only what the CIB has on record for it, because a later DC knows nothing else
// when it decides how long to wait for that node.
//
// These terms are used below; the rule numbers are those of DESIGN.md.
//
//	CIB            the cluster's configuration and status, which raft replicates
//	record         what a node will do when its lease ends; it is sent in each beat, and committed to the CIB
//	incarnation    the number of one run of a node's daemon; it grows with every start
//	restart grant  a longer lease, in which a node can restart its daemon
//	ride-out       a grace period after the end of a lease, in which the node keeps its costly resources
//	give-up bound  the time that a node needs to stop its resources
//	detect-within  how long a node may be silent before it is missed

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
	committed Record // the node's record
	gone      bool   // the node runs nothing: it gets no lease, and nobody waits for it

	// A new record that is on its way into the CIB (see syncRecord):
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
	// untrackedLeaseFrom is the latest time at which the node may have begun a lease that this DC has not granted, and
	// which may be longer than its own. No silence is proof before such a lease is over too. It is set at the start of
	// the term (for a lease of an earlier DC), when the node cuts a restart grant to its earlier length, and when
	// another node may have extended the lease (prolong.go).
	untrackedLeaseFrom time.Duration

	// What shortens or lengthens the wait for a silent node:
	verdict      Verdict    // whether the node does its work, according to Health
	skipsRideOut bool       // see SkipRideOut
	poweredOff   bool       // according to its fence device
	stopping     stopNotice // its beats say that it is stopping its resources

	// After a fencing:
	fencedUpTo       uint64        // beats of this incarnation and earlier ones are ignored
	lastFencedRun    uint64        // the incarnation that was last heard before it; see NoteIdleRun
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

// isMissed reports whether the node has fallen silent, or was fenced.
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
	// takes long. It replaces any earlier NodeRecord of the node that the caller has put off.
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
	return !d.fencingEnabled && n.committed.Policy.StopsAll()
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
		n = &trackedNode{aliveAt: d.electedAt, untrackedLeaseFrom: d.electedAt}
		d.nodes[node] = n
		d.names = slices.Sorted(maps.Keys(d.nodes))
	}
	n.committed = committed
	if n.commitPending && committed == n.pendingRecord {
		n.commitPending = false
	}
	n.gone = gone
	hasProof := n.state == timedOut || n.state == fenced
	if gone && hasProof {
		n.watchAgain() // the CIB has the proof now, so the node may come back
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
	if n == nil || b.Incarnation <= n.fencedUpTo || !isNewer(b, n.beat) { // unknown, fenced, or overtaken
		return nil, false
	}
	if b.Stopping { // it asks for no lease, only not to be fenced yet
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

// storeBeat makes b the node's newest beat. It fills in the lease length of its record, which is the DC's to choose.
func (d *Detector) storeBeat(now time.Duration, b Beat, n *trackedNode) {
	b.Record.Restart = min(max(b.Record.Restart, 0), MaxRestart)

	acknowledgedTerm := n.acknowledgedTerm || b.Term >= d.term
	// Until the node has acknowledged the term, a beat proves no cut: it may be a late datagram from before the grant.
	if acknowledgedTerm && n.isFirstToCutRestartGrant(b) {
		n.untrackedLeaseFrom = now // what is left of the grant ends at most one lease from now
	}
	b.Record.Lease = d.leaseLengthToCommit(now, n)

	daemonRestarted := b.Incarnation != n.beat.Incarnation
	if daemonRestarted && !n.state.isMissed() {
		n.state = waiting // so that NodeReady comes again
	}
	n.beat, n.acknowledgedTerm = b, acknowledgedTerm
}

// isFirstToCutRestartGrant reports whether b, which is not stored yet, is the first beat to show that the node has cut
// its restart grant short. A node does that before it sends a beat that asks for less. With 60 s in the CIB:
//
//	beat 7 asks for 60 s  false: the node may have a lease of 60 s
//	beat 8 asks for 0     true: the node has cut its lease to the usual length
//	beat 9 asks for 0     false: the cut is known, even if the CIB still has 60 s
func (n *trackedNode) isFirstToCutRestartGrant(b Beat) bool {
	asksLessThanCommitted := b.Record.Restart < n.committed.Restart
	previousBeatShowedIt := n.acknowledgedTerm && b.Record.Restart >= n.beat.Record.Restart
	return asksLessThanCommitted && !previousBeatShowedIt
}

// leaseLengthToCommit is the lease length that the CIB must have for a node: usually what this DC grants. A longer
// length of an earlier DC stays while such a lease may still last, or the node may return to one after a restart grant.
func (d *Detector) leaseLengthToCommit(now time.Duration, n *trackedNode) time.Duration {
	recorded := n.committed.Lease
	mayReturnToIt := n.committed.Restart > 0
	mayStillLast := now < n.untrackedLeaseFrom+Stretch(recorded) // Stretch allows for a slow clock on the node
	mayBeInUse := mayReturnToIt || mayStillLast
	if recorded > d.timing.NodeLease && mayBeInUse {
		return recorded
	}
	return d.timing.NodeLease
}

// longestLease is the longest lease that this node may have from any DC, restart grants aside.
func (d *Detector) longestLease(n *trackedNode) time.Duration {
	return max(d.timing.NodeLease, n.committed.Lease)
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
	mayConfirmRecord := d.syncRecord(now, n)
	if n.gone || !hasDCLease {
		return nil, false
	}
	g := Grant{
		DC: d.dc, Term: d.term, Node: n.beat.Node, Incarnation: n.beat.Incarnation, Seq: n.beat.Seq,
		Length: d.timing.NodeLease, KnowsRideOut: n.beat.Record.RideOut.Supported,
	}
	switch {
	case mayConfirmRecord:
		g.Length = max(g.Length, n.committed.Restart)
	case n.committed.Lease >= g.Length:
		g.Interim = true // a commit may take longer than a lease, so renew it without confirming the record
	default: // not even the length of this DC's leases is in the CIB yet
		return nil, false
	}
	return g, true
}

// syncRecord has the record of the node's newest beat committed, and reports whether a grant may confirm it. The node
// acts on a confirmed record, so the CIB must have it, and no commit that is on its way may replace it. With a policy
// as the example:
//
//	the beat has  the CIB has  on its way  action                            confirm
//	stop          stop         nothing     none                              yes
//	ignore        stop         nothing     request "ignore"                  no
//	ignore        stop         ignore      repeat the request after a while  no
//	stop          stop         ignore      request "stop" after a while      no
//
// A difference that only adds time for a restart is harmless, and never prevents the confirmation. That matters because
// the DC may put off such a commit for long.
func (d *Detector) syncRecord(now time.Duration, n *trackedNode) (mayConfirm bool) {
	wanted := n.beat.Record
	needsCommit := wanted != n.committed
	committedWillHold := !n.commitPending || onlyAddsRestartTime(n.pendingRecord, n.committed)
	if !needsCommit && committedWillHold {
		if n.commitPending { // that can only be a restart grant, which the node no longer asks for
			d.withdrawCommit(n)
		}
		return true
	}

	alreadyAsked := n.commitPending && wanted == n.pendingRecord
	mustAsk := needsCommit && !alreadyAsked
	mustAskAgain := n.commitPending && now-n.commitAskedAt >= d.timing.NodeLease/2
	if mustAsk || mustAskAgain {
		d.requestCommit(now, n)
	}
	return committedWillHold && onlyAddsRestartTime(wanted, n.committed)
}

// requestCommit asks the caller to commit the record of the node's newest beat.
func (d *Detector) requestCommit(now time.Duration, n *trackedNode) {
	n.pendingRecord, n.commitPending, n.commitAskedAt = n.beat.Record, true, now
	d.emit(NodeRecord, n)
}

// withdrawCommit cancels a request. That needs no event of its own, because each NodeRecord replaces the one before,
// and this one has the record that is already in the CIB.
func (d *Detector) withdrawCommit(n *trackedNode) {
	n.commitPending = false
	d.emit(NodeRecord, n)
}

// onlyAddsRestartTime reports whether a record differs from the committed one only by a longer restart grant. Such a
// record may be committed at any moment without harm: the DC would only notice a loss later.
func onlyAddsRestartTime(r, committed Record) bool {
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
		if n.fencingCommitDue > 0 && now >= n.fencingCommitDue { // see fencingCommitTimeout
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

// Fenced notes a confirmed fencing. It has ended all runs of the node's daemon up to this incarnation, so beats of
// those runs that still arrive are ignored. The caller passes the highest incarnation that the fenced boot could reach,
// because the daemon may have restarted unheard. A run after the next boot is not affected.
func (d *Detector) Fenced(node string, incarnation uint64) {
	n := d.nodes[node]
	if n == nil {
		return
	}
	n.fencedUpTo = max(n.fencedUpTo, incarnation)
	n.lastFencedRun = min(n.beat.Incarnation, n.fencedUpTo)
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

// NoteIdleRun lets an ignored run of a node's daemon count again (rule W4). Call it when a request over TCP has found
// that run alive, and running no resource. That shows that its beats are not merely late datagrams.
//
// For example, run 5 was heard last, and a fencing has barred all runs of that boot, but has not rebooted the machine.
// The daemon is then restarted as run 6. If run 6 is found idle, only the runs up to 5 stay barred. Run 5 itself never
// counts again.
func (d *Detector) NoteIdleRun(node string, incarnation uint64) {
	if !d.Ignores(node, incarnation) {
		return
	}
	n := d.nodes[node]
	wasFencedItself := incarnation == n.lastFencedRun
	if n.gone && !wasFencedItself { // gone: the CIB too says that the node runs nothing
		n.fencedUpTo = min(n.fencedUpTo, incarnation-1)
		n.beat = Beat{} // so that the next beat of this run counts as the newest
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
