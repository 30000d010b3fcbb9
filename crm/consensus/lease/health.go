package lease

import (
	"slices"
	"time"

	"systole/crm/consensus/quorum"
)

// This file lets the raft leader find nodes that are alive but do no work, as with a full disk or blocked TCP. It also
// notices when the fault is the leader's own, so that the leader should step down. All this only withholds leases, so
// safety never depends on it.
//
// It has three sources: the nodes' beats (the datagrams in which they ask for leases), their progress with the raft
// log, and checks. A check is a test of TCP in both directions, which the caller runs. A time of 0 means "never". The
// rule numbers are those of DESIGN.md.
//
// Two spans recur. Something is recent if it happened within detect-within, after which a silent node is missed
// (350 ms by default). And NoProgressTimeout, about 6 s, is how long a node may do no work. A fault escalates so:
//
//	a quarter of it  a check that has not passed is repeated, and the other nodes are checked too
//	half of it       the fault is lasting: it is shown, and the node no longer counts towards a working majority
//	all of it        the node is broken, and gets no lease
//
// The file has the inputs first, then the judgement of the nodes, that of the leader, and the results for display.

// Health judges the work of all nodes for the leader of one term. The caller passes on every beat, runs the checks that
// [Health.BeginCheck] asks for, and calls [Health.Observe] and [Health.Judge] once per beat interval.
type Health struct {
	timing    Timing
	self      string
	term      uint64
	electedAt time.Duration
	nodes     map[string]*nodeHealth

	termAcknowledged bool          // a beat has named this term; before that, every node seems deaf
	ownDiskStalls    bool          // a write to the leader's disk hangs
	unwritableAt     time.Duration // when the leader, or a majority of the voters, was last unable to write
	judgedAt         time.Duration // when Judge last ran
	leaderImpairedAt time.Duration // when the leader was last paused, or without a working majority
	unfitSince       time.Duration // since when the leader has had a reason to step down; 0 without one
}

// nodeHealth is what Health knows about one other node.
type nodeHealth struct {
	Replication
	flapState
	broken bool // see [Broken]

	beat           Beat          // the last one received
	beatAt         time.Duration // when that came
	beatIsIgnored  bool          // see [Detector.Ignores]
	heardLeaderAt  time.Duration // when a beat last showed that the node hears this leader
	diskStalledAt  time.Duration // when a beat last reported that its disk stalls
	datagramAt     time.Duration // when any datagram last came
	reachableSince time.Duration // since when datagrams have come without a gap of detect-within

	checkRequiredAt  time.Duration // the node must pass a check that begins at this time or later
	recheckWanted    bool          // a request has failed, so another check is due
	checkIsRunning   bool
	checkBegan       time.Duration // when the newest check began
	passedCheckBegan time.Duration // when the newest check that was passed began
	failingSince     time.Duration // when the first check after that one began; 0 without one
	checkResult      Fault         // of the last check that has ended
}

func (n *nodeHealth) hasPassedRequiredCheck() bool { return n.passedCheckBegan >= n.checkRequiredAt }

// Replication is what the leader's store knows about one peer in this term.
type Replication struct {
	RenewSentAt      time.Duration // when the newest [Renew] datagram was sent that the peer has answered
	StreamAnsweredAt time.Duration // when it last answered over TCP
	// LogOwedSince is since when the peer has owed an answer to log entries; 0 if it owes none. It is in the future
	// while the peer loads a snapshot.
	LogOwedSince time.Duration
	RefusesLog   bool // its last answer was that it cannot store the log
	HasWholeLog  bool // it has had the whole log, and nothing has failed since
}

// NewHealth makes the Health of a term in which the node self was elected at the given time.
func NewHealth(t Timing, self string, term uint64, electedAt time.Duration) *Health {
	return &Health{timing: t, self: self, term: term, electedAt: electedAt, nodes: map[string]*nodeHealth{}}
}

// Term is the term that is judged.
func (h *Health) Term() uint64 { return h.term }

// node returns what is known about a node, and creates the record if there is none.
func (h *Health) node(name string) *nodeHealth {
	n := h.nodes[name]
	if n == nil {
		n = &nodeHealth{}
		h.nodes[name] = n
	}
	return n
}

// Forget drops a node that was removed from the cluster.
func (h *Health) Forget(node string) { delete(h.nodes, node) }

// isRecent reports whether something has happened within the last detect-within.
func (h *Health) isRecent(now, at time.Duration) bool {
	return at > 0 && now-at < h.timing.DetectWithin
}

func (h *Health) termIsNew(now time.Duration) bool { return now-h.electedAt < h.timing.DetectWithin }

// Beat notes a beat of another node, and whether the [Detector] ignores it.
func (h *Health) Beat(now time.Duration, b Beat, ignored bool) {
	n := h.node(b.Node)
	h.noteDatagram(n, now)
	hearsLeader := b.Term >= h.term && b.Unanswered == 0
	if hearsLeader {
		h.noteContact(n, now)
	}
	if b.Incarnation != n.beat.Incarnation { // its daemon was restarted
		n.checkRequiredAt = now
	}
	isFirstAfterSilence := !h.isRecent(now, n.beatAt) // then the node has had no answer that it could have heard
	if hearsLeader || isFirstAfterSilence {
		n.heardLeaderAt = now
	}
	if b.Term >= h.term {
		h.termAcknowledged = true
	}
	if b.Stalled {
		n.diskStalledAt = now
	}
	// The node reports that its TCP requests fail; or it was fenced, and only a check can make its beats count again.
	if b.Unreached || ignored {
		n.recheckWanted = true
	}
	n.beat, n.beatAt, n.beatIsIgnored = b, now, ignored
}

// Observe notes what the store knows about another node.
func (h *Health) Observe(node string, r Replication) {
	n := h.node(node)
	n.Replication = r
	h.noteDatagram(n, r.RenewSentAt)
	h.noteContact(n, r.RenewSentAt)
}

// noteDatagram records any datagram of a node. A node that returns from silence must pass a new check.
func (h *Health) noteDatagram(n *nodeHealth, at time.Duration) {
	if at > 0 && !h.isRecent(at, n.datagramAt) {
		n.reachableSince = at
		n.checkRequiredAt = max(n.checkRequiredAt, at)
	}
	n.datagramAt = max(n.datagramAt, at)
}

// SetOwnDiskStalls sets whether a write to the leader's own disk hangs.
func (h *Health) SetOwnDiskStalls(stalls bool) { h.ownDiskStalls = stalls }

// RequestCheck asks for another check of a node, because a request to it has failed or is slow.
func (h *Health) RequestCheck(node string) { h.node(node).recheckWanted = true }

// InvalidateChecks makes all checks of a node count for nothing that have begun up to and including now.
func (h *Health) InvalidateChecks(now time.Duration, node string) {
	h.node(node).checkRequiredAt = now + time.Nanosecond
}

// BeginCheck reports whether the caller must begin a check of the node now. The caller must end the check within
// [Timing.CheckWithin], and then call [Health.EndCheck].
func (h *Health) BeginCheck(now time.Duration, node string) bool {
	n := h.node(node)
	failoverMayBeUnderWay := h.termIsNew(now)
	isSilent := !h.isRecent(now, n.datagramAt)
	if n.checkIsRunning || failoverMayBeUnderWay || isSilent || now < n.checkRequiredAt {
		return false
	}
	isRequired := n.checkBegan < n.checkRequiredAt // the newest check began too early to count
	needsRepeat := n.recheckWanted || n.failingSince > 0
	repeatIsDue := needsRepeat && now-n.checkBegan >= h.timing.NoProgressTimeout/4
	if !isRequired && !repeatIsDue {
		return false
	}
	n.checkIsRunning, n.recheckWanted, n.checkBegan = true, false, now
	if n.failingSince == 0 { // a check counts as failing until it has been passed
		n.failingSince = now
	}
	return true
}

// EndCheck records the result of a check. It returns true if the node has passed, and no later check has been required
// since.
func (h *Health) EndCheck(node string, result Fault) bool {
	n := h.node(node)
	n.checkIsRunning, n.checkResult = false, result
	if result != NoFault {
		return false
	}
	n.passedCheckBegan, n.failingSince = n.checkBegan, 0
	return n.hasPassedRequiredCheck()
}

// Judge decides which nodes are broken, and returns why this leader must step down; "" if it need not. lacksOwnLease
// says that this node is the DC (coordinator), but has no lease for its own services.
func (h *Health) Judge(now time.Duration, voters quorum.Voters, lacksOwnLease bool) Resignation {
	canWrite := func(node string) bool { return h.canWrite(now, node) }
	if h.ownDiskStalls || !voters.Met(canWrite) {
		h.unwritableAt = now
	}
	works := func(node string) bool { return h.works(now, node) }
	majorityWorks := voters.Met(works)
	h.judgeFlapping(now, voters, works)
	h.judgeNodes(now, majorityWorks)

	reason, tolerated := h.reasonToStepDown(now, voters, majorityWorks, lacksOwnLease)
	if reason == "" {
		h.unfitSince = 0
		return ""
	}
	if h.unfitSince == 0 {
		h.unfitSince = now
	}
	if now-h.unfitSince < tolerated {
		return ""
	}
	return reason
}

// judgeNodes marks a node as broken if it has had a fault for NoProgressTimeout. That needs a working majority, because
// otherwise the fault may be the leader's. A node stays broken until it has the whole log and passes a new check
// (rule W2).
func (h *Health) judgeNodes(now time.Duration, majorityWorks bool) {
	var newestFailure time.Duration // when the newest run of failing checks began
	for _, n := range h.nodes {
		faultyFor := h.faultyFor(now, n)
		switch {
		case n.broken:
			recovered := n.HasWholeLog && n.hasPassedRequiredCheck() && n.checkResult == NoFault
			n.broken = !recovered
		case faultyFor >= h.timing.NoProgressTimeout && majorityWorks:
			n.broken, n.checkRequiredAt = true, now // only a check from now on can show that it has recovered
		case faultyFor > 0 && h.keepsFailingChecks(now, n):
			newestFailure = max(newestFailure, n.failingSince, n.reachableSince)
		}
	}
	// When one node fails its checks, check all the others too, to see whether the fault is the leader's.
	for _, n := range h.nodes {
		if n.checkBegan < newestFailure {
			n.recheckWanted = true
		}
	}
}

func (h *Health) keepsFailingChecks(now time.Duration, n *nodeHealth) bool {
	return n.failingSince > 0 && now-n.failingSince >= h.timing.NoProgressTimeout/4
}

// faultyFor returns for how long a node has failed its checks, or not taken the log, while its datagrams came.
func (h *Health) faultyFor(now time.Duration, n *nodeHealth) (longest time.Duration) {
	if !h.isRecent(now, n.datagramAt) {
		return 0
	}
	for _, since := range []time.Duration{n.failingSince, h.logOverdueSince(n)} {
		if since > 0 {
			longest = max(longest, now-max(since, n.reachableSince))
		}
	}
	return longest
}

// logOverdueSince returns since when a node has not acknowledged log entries, or 0.
//
// The time in which the node reports a stalled disk does not count. That excuse is limited: the node is broken after
// DiskStallTimeout in all, counted while it is reachable and a majority can write. For a stall that begins at 0, the
// result moves along with the node's reports until about 54 s. NoProgressTimeout later, at 60 s, the node is broken.
func (h *Health) logOverdueSince(n *nodeHealth) time.Duration {
	if n.LogOwedSince == 0 || n.RefusesLog { // there is nothing to excuse, or no excuse
		return n.LogOwedSince
	}
	stallBegan := max(n.LogOwedSince, n.reachableSince, h.unwritableAt)
	excuseEnds := stallBegan + DiskStallTimeout - h.timing.NoProgressTimeout
	excusedUntil := min(n.diskStalledAt, excuseEnds)
	return max(n.LogOwedSince, excusedUntil)
}

// works reports whether a node answers the leader's datagrams, and has no lasting fault.
func (h *Health) works(now time.Duration, node string) bool {
	if node == h.self {
		return true
	}
	n := h.node(node)
	return h.isRecent(now, n.RenewSentAt) && !h.hasLastingFault(now, n)
}

func (h *Health) hasLastingFault(now time.Duration, n *nodeHealth) bool {
	return h.faultyFor(now, n) >= h.timing.NoProgressTimeout/2
}

// canWrite reports whether a node is there, and has not reported that its disk stalls.
func (h *Health) canWrite(now time.Duration, node string) bool {
	if node == h.self {
		return true
	}
	n := h.node(node)
	return h.isRecent(now, n.datagramAt) && !n.beat.Stalled
}

// Resignation is why a leader must step down.
type Resignation string

// The reasons.
const (
	HearsNoMajority   Resignation = "a majority of the voters is responding to this node over TCP, but not over UDP"
	ReachesNoMajority Resignation = "a majority of the voters is responding to this node over UDP, but not over TCP"
	HasNoLease        Resignation = "this node cannot get a new lease (permission to run resources), " +
		"because some resources on this node have not stopped"
)

// reasonToStepDown returns what is wrong with this leader, and for how long that is tolerated. A leader steps down only
// if the other voters could do better without it (rule W5).
func (h *Health) reasonToStepDown(
	now time.Duration, voters quorum.Voters, majorityWorks, lacksOwnLease bool,
) (_ Resignation, tolerated time.Duration) {
	otherFollows := func(node string) bool { return node != h.self && h.follows(now, h.node(node)) }
	otherCouldVote := func(node string) bool { return node != h.self && h.couldVote(now, h.node(node)) }
	tcpWorks := func(node string) bool {
		if node == h.self {
			return true
		}
		return otherFollows(node) && !h.hasLastingFault(now, h.node(node))
	}
	anotherCouldLead := slices.ContainsFunc(voters, func(node string) bool { return h.couldLeadInstead(now, node) })

	switch { // the first case that applies decides
	case !majorityWorks && voters.Met(otherFollows) && voters.Met(tcpWorks):
		// The others are a majority by themselves, and TCP to them works. So only their datagrams do not arrive here.
		return HearsNoMajority, h.timing.DetectWithin
	case !majorityWorks && voters.Met(otherCouldVote):
		// The others are alive and could elect a leader, but this one cannot work with them.
		return ReachesNoMajority, h.timing.NoProgressTimeout / 2
	case lacksOwnLease && anotherCouldLead:
		return HasNoLease, h.timing.NoProgressTimeout
	}
	return "", 0
}

// follows reports whether a node answers in this term, over UDP or TCP, and does not refuse the log.
func (h *Health) follows(now time.Duration, n *nodeHealth) bool {
	return !n.RefusesLog && h.isRecent(now, max(n.RenewSentAt, n.StreamAnsweredAt))
}

// couldVote reports whether a voter could help to elect another leader. A voter that has missed the election cannot
// follow until a TCP connection has reached it, so its beats count too.
func (h *Health) couldVote(now time.Duration, n *nodeHealth) bool {
	if h.follows(now, n) {
		return true
	}
	isDeaf := h.termAcknowledged && !h.isRecent(now, n.heardLeaderAt)
	diskWorks := !n.RefusesLog && !n.beat.Stalled
	return h.isRecent(now, n.beatAt) && !isDeaf && diskWorks
}

// couldLeadInstead reports whether a node could be the next leader.
func (h *Health) couldLeadInstead(now time.Duration, node string) bool {
	return node != h.self && h.works(now, node) && h.isRecent(now, h.node(node).beatAt) && h.canWrite(now, node)
}

// Verdict says whether a node works.
type Verdict byte

const (
	Working  Verdict = iota
	Untested         // no fault is known, but the node has not shown yet that it works
	Broken           // it gets no lease until it has shown that it works
)

// Verdict is the current verdict about a node. A node has shown that it works when it has the whole log and has passed
// a check. Just after an election, when no checks run yet, the log is enough (rule W3).
func (h *Health) Verdict(now time.Duration, node string) Verdict {
	n := h.node(node)
	if n.broken || n.flapping {
		return Broken
	}
	needsNoCheckYet := h.termIsNew(now) && !n.beat.Unreached
	isChecked := n.hasPassedRequiredCheck() || needsNoCheckYet
	if n.HasWholeLog && n.checkResult == NoFault && isChecked {
		return Working
	}
	return Untested
}

// Fault is the kind of fault that keeps a responding node from working.
type Fault byte

const (
	NoFault     Fault = iota
	Deaf              // its beats say that it does not hear the leader
	NoDatagrams       // it answers over TCP, but not over UDP
	NoStreams         // a check over TCP does not get through to it
	NoWayBack         // a check gets through, but the node cannot open a TCP connection to the leader
	LogUnheard        // it does not answer the entries of the log
	LogRefused        // it answers that it cannot store them
	Ignored           // its beats count for nothing: see [Detector.Ignores]
	DiskStalled       // its beats say that a write to its disk hangs
	Flapping          // it keeps losing contact; see flapping.go
)

// Fault returns the fault to show for a node, and for how long it has lasted. A node that stays silent has none.
func (h *Health) Fault(now time.Duration, node string) (Fault, time.Duration) {
	n := h.node(node)
	faultyFor := h.faultyFor(now, n)
	sendsBeats := h.isRecent(now, n.beatAt)
	logIsLate := n.LogOwedSince > 0 && now-n.LogOwedSince >= h.timing.NoProgressTimeout/2

	switch { // a cause comes before the faults that it leads to
	case sendsBeats && n.beatIsIgnored:
		return Ignored, 0
	case n.flapping && now-n.contactAt < h.timing.NoProgressTimeout+n.rideOut(): // after that, it is simply silent
		return Flapping, 0
	case sendsBeats && n.beatAt-n.heardLeaderAt >= h.timing.DetectWithin/2:
		return Deaf, now - n.heardLeaderAt
	case h.answersOnlyOverTCP(now, n):
		return NoDatagrams, now - max(n.datagramAt, h.electedAt)
	case h.isRecent(now, n.diskStalledAt) && logIsLate:
		return DiskStalled, now - n.LogOwedSince
	case !h.hasLastingFault(now, n):
		return NoFault, 0
	case n.checkResult != NoFault:
		return n.checkResult, faultyFor
	case h.keepsFailingChecks(now, n):
		return NoStreams, faultyFor
	case n.RefusesLog:
		return LogRefused, faultyFor
	}
	return LogUnheard, faultyFor
}

func (h *Health) answersOnlyOverTCP(now time.Duration, n *nodeHealth) bool {
	datagramsAreMissing := !h.isRecent(now, n.datagramAt) && !h.termIsNew(now)
	// The last answer of a node that has died may have come just after its last datagram, so require a clear gap.
	answeredMuchLater := n.StreamAnsweredAt-n.datagramAt >= h.timing.DetectWithin/2
	return h.isRecent(now, n.StreamAnsweredAt) && datagramsAreMissing && answeredMuchLater
}
