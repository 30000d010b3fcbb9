package store

// rules has switches that turn off safety rules, so that a test can show what goes wrong without them. Only tests may set one.
// Each comment describes the faulty behaviour that the switch causes. V1 to D4 name the rules in crm/consensus/lease/DESIGN.md.
type rules struct {
	noStartWait    bool // V3: a restarted voter votes at once
	obeyTimeoutNow bool // V4: a voter obeys TimeoutNow although no leader has released it
	transferFlag   bool // V2: a vote with raft's transfer flag breaks a promise
	fastPath       bool // heartbeats bypass raft's main loop
	countArrival   bool // D1: the lease counts from the arrival of a voter's answer, not from the request
	noStall        bool // D2: a hanging disk does not end the lease
	pipeline       bool // D2: appends are sent without waiting for the answers
	noLease        bool // D1: leading is enough to be the DC
	votesAsDC      bool // D1: a DC votes for others while its own services rely on its lease
	sendAll        bool // every message of raft is sent, also those that idle.go would save
	noYield        bool // a candidate does not let another go first
	askOnce        bool // a request for a vote is not repeated after an old connection has failed
	keepMark       bool // D3: a DC that hands over does not take back its mark
	noBarrier      bool // the DC acts before it has applied everything committed

	keepStaleLog    bool // the log stays as it is when a snapshot is installed
	keepRefusedTerm bool // a leader whose barrier is refused stays the leader
}
