package lease

import "time"

// This file has the messages that nodes send each other in datagrams, every few hundredths of a second. They keep two
// kinds of lease alive:
//
//	node   -> DC      Beat     asks to renew the node's lease, which lets it run resources
//	DC     -> node    Grant    renews it
//	DC     -> node    Hello    announces a new DC
//	leader -> voter   Renew    asks for a promise to elect no other leader, on which the DC's own lease rests
//	voter  -> leader  Renewed  gives that promise
//
// The DC is the raft leader in its role as the cluster's coordinator. The CIB is the replicated configuration and
// status.

// Message is one of those datagrams; see [Encode].
type Message interface{ message() }

func (Beat) message()    {}
func (Grant) message()   {}
func (Hello) message()   {}
func (Renew) message()   {}
func (Renewed) message() {}

// Beat is how a node asks the DC to renew its lease. It is sent every Timing.Beat.
type Beat struct {
	Node        string
	Incarnation uint64        // of this run of the daemon; grows with every start
	Seq         uint64        // of this beat within the incarnation, from 1
	Sent        time.Duration // on the node's own clock; nobody else may use it
	Term        uint64        // the highest term that the node has acknowledged; it refuses orders of older terms
	Applied     uint64        // raft index the node's CIB has reached
	Record      Record        // valid from this beat on
	Leaving     bool          // the node has stopped everything and leaves the cluster
	Unanswered  time.Duration // how long the node has not heard the DC; 0 while answers come
	Unreached   bool          // the node's TCP requests to the DC fail or are slow; the DC is to test the connection
	Stopping    bool          // the node's lease has ended and it is stopping its resources; it asks for no new one
	Stalled     bool          // a write to its disk hangs, and it asks to be waited for
}

// Record is what a node says in each beat about how it will behave without a lease. The DC commits it to the CIB,
// so that a later DC finds it there.
type Record struct {
	// Policy is what the node does when its lease ends.
	Policy Policy
	// GiveUp is how long the node needs to stop its resources after its lease has ended; 0 means Timing.GiveUp.
	GiveUp time.Duration
	// Restart is the restart grant that the node asks for: a longer lease, because it is about to restart
	// its daemon and cannot renew its lease meanwhile. 0 is none, MaxRestart the longest.
	Restart time.Duration
	// Lease is the longest lease that any DC may have granted this node, without restart grants. The DC
	// fills it in. It is 0 in a record that one of the first releases has stored.
	Lease time.Duration
	// RideOut is the grace period between the end of the lease and the policy.
	RideOut RideOut
}

// MaxRestart is the longest restart grant. While a node has one, the cluster does not notice that it has died.
// Five minutes are enough for a package upgrade on a slow disk.
const MaxRestart = 5 * time.Minute

// Grant answers one beat and renews the node's lease. The DC sends it only while its own lease is valid, and only if
// the beat acknowledges its term.
type Grant struct {
	DC          string // empty if the sender is no DC; see [Prolong]
	Term        uint64
	Node        string        // whose beat this answers
	Incarnation uint64        // of that beat
	Seq         uint64        // of that beat
	Length      time.Duration // counted from when the beat was sent: Timing.NodeLease, or a committed restart grant
	// Interim means that the beat's record is not committed yet, so the node must not relax its behaviour. If the
	// sender is no DC, it means that the grant cannot revive a lease that has ended.
	Interim bool
	// KnowsRideOut means that the sender has read Record.RideOut. No release that may be a peer acts on it, and the
	// plain form lacks it.
	KnowsRideOut bool
}

// Hello asks a node to acknowledge the DC's term with a beat, at once. A new DC sends it to every node, and in answer
// to beats of an older term.
type Hello struct {
	DC   string
	Term uint64
}

// Renew asks a voter to renew its promise to the leader of a term. Raft's heartbeats do the same, but
// they use TCP, where a lost packet causes a delay of at least 200 ms. Here it costs only one beat.
type Renew struct {
	Leader  string // raft id
	Term    uint64
	Sent    time.Duration // on the leader's own clock
	Lease   time.Duration // length of the leader's DC lease
	Stalled bool          // a write to the leader's disk hangs: the voter is to test its own
}

// Renewed says that the voter has renewed its promise. The promise begins when the Renew was sent.
type Renewed struct {
	Voter    string // raft id
	Leader   string
	Term     uint64
	Sent     time.Duration // of the Renew
	Commit   uint64        // commit index of the voter's raft; 0 when it does not follow this leader yet
	Lease    time.Duration // copied from the Renew: the promise lasts long enough for this lease
	Since    time.Duration // how long ago the voter last answered an older leader; 0 when it does not say
	Writable time.Duration // answers Renew.Stalled: for how long the voter's test writes have been quick
}
