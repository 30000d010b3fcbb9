package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file defines the input and the output of [Machine.Step], the state machine of a two-node cluster. Its terms:
//
//	DC           the node that schedules resources, and grants the others a lease to run them
//	ride-out     a grace period in which a silent peer may return
//	tie-breaker  a third host that a machine pings to test its own network
//	turn         a time slot in which only one of the two machines may fence (switch off) the other

// Observation is what a machine sees at one moment. It holds no conclusions.
type Observation struct {
	Names
	Settings Settings

	// The raft log and the disk.
	VoteRole           VoteRole
	Armed              bool // [Facts.Armed] as it is saved on disk
	Dirty              bool // [Facts.Dirty] as it is saved on disk
	History            History
	Applied, LastIndex uint64        // raft indexes
	Committed          bool          // the whole log is known to be committed
	WriteAge           time.Duration // the age of the oldest unfinished disk write
	UnrecordedFailure  bool          // a resource has failed here, and the log does not have the result

	// The lease. LeaseIsHeld, HasResourcesToStop and StopFailed are set only together with LeaseEndPending.
	Leased               bool          // a DC has granted a lease
	Policy               lease.Policy  // the no-quorum-policy that the DC has on record
	LeaseEndPending      bool          // the last lease has ended, and the stops that this requires are not done yet
	LeaseIsHeld          bool          // the daemon grants the lease to itself; see [Actions.HeldLease]
	HasResourcesToStop   bool          // something still runs that the end of the lease must stop
	StopFailed           bool          // such a stop has failed
	Promise, PeerPromise lease.Record  // from the log: when each machine stops its resources, and how long that takes
	ForceAfter           time.Duration // the time that takeover-deadline leaves for orderly stops; 0 without it

	Runs         Rank // how much runs here
	ShuttingDown bool // the daemon is about to exit

	// The peer and the network.
	ContactState
	MeetResult     MeetResult
	Links          int  // the number of cluster links
	AllLinksSilent bool // there are several, and nothing has come on any for detect-within
	Revoked        bool // the peer has refused this machine's certificate
	Survey         Survey
	Precheck       Survey // what the tie-breakers and routers answered while the two were together
	Ping           Ping
	PeerBeacon     PeerBeacon

	// Fencing.
	Proof        Proof  // a proof that has come since the last step
	PeerBoot     uint64 // the number of the peer's newest boot, according to a heartbeat or the log
	AttemptEnded bool   // the attempt that [Actions.Fence] asked for is over
	DeviceBusy   bool   // some fencing of the peer is running here
	Power        Power
}

// Source is who says that the peer is off.
type Source uint8

const (
	Nobody Source = iota
	Device
	Administrator
)

// Proof is a report that the peer is off (rule P3).
type Proof struct {
	From Source
	Boot uint64 // the peer's newest known boot when the source was asked; a later boot voids the proof
}

// Decision is the outcome of a step.
type Decision struct {
	State     State
	Facts     Facts
	Actions   Actions
	Heartbeat Heartbeat // to send, once [Detector.Next] has numbered it
	Beacon    Beacon    // to broadcast, if [Actions.Beacon] is set
	Announce  bool      // send gratuitous ARP for this machine's addresses
	Hiccup    Hiccup    // a short outage to report now, unless its length is 0

	DataWaitOver bool          // the peer has had its time to stop the data resources that this machine takes
	TakesIn      time.Duration // the time until then; 0 unless that wait is running
	RideOutCap   RideOutCap    // limits the ride-out of [Actions.HeldLease]

	FenceWithin time.Duration // how soon an attempt to fence must reach the device, to finish within the turn
	TurnLeft    time.Duration // for how much longer a fence agent may run here; 0 outside this machine's turns

	ProofDelay  time.Duration // to save in the [History] if the machine becomes the only voter now
	SharedIndex uint64        // to save in the [History]: the last log index known to be on both disks
}
