package controller

import (
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/quorum"
	"systole/crm/planning/transition"
)

// This file has the controller's inputs. A node sends heartbeats to the DC, which answers with a lease: a short-lived
// permission to run resources. A silent node is first suspect, then lost, and counts as stopped only with proof.

// Event is something that happened. The driver (crm/node) hands it to [Controller.Step]. All concrete types are below.
type Event interface{ event() }

// Elected reports that this node has won the election, has applied all earlier log entries and holds the DC lease.
type Elected struct {
	Term  uint64
	UUID  string // differs in each term; every transition key contains it
	CIB   *cib.CIB
	Index uint64 // the raft index of CIB
	// Apart is true if this node of a pair has lost its peer, and is DC only of its own copy of the CIB, a branch. It
	// fences nobody, and its peer gets no orders (crm/control/pair/DESIGN.md).
	Apart       bool
	Auxiliaries []string // the non-voting nodes of a pair; a branch does not wait for them
}

// Deposed reports that this node has lost the DC lease or the leadership. The controller forgets all its state.
type Deposed struct{ Cause string }

// CIBChanged is the newest committed CIB; the driver may skip older ones.
type CIBChanged struct {
	CIB   *cib.CIB
	Index uint64
}

// NodeReady reports that a node sends heartbeats and has acknowledged the term.
type NodeReady struct {
	Node        string
	Incarnation uint64 // identifies this run of the node's daemon; see [Boot]
	// Promise says what the node stops when its lease ends, and how soon. Its Restart field requests time for a daemon restart.
	Promise       lease.Record
	QuorumWithout bool // the cluster keeps its quorum while this node is down
}

// NodeRecord reports that a node has changed its promise, or asks for a restart grant. The DC relies on that only after
// it is committed.
type NodeRecord NodeReady

// NodeLoad reports how busy a node is. Nodes include that in their answers to orders.
type NodeLoad struct {
	Node string
	Load Load
}

// NodeCondition reports a change in whether a node's disk stalls, or whether it gets leases.
type NodeCondition struct {
	Node string
	lease.Condition
}

// NodeSuspect reports that a node has been silent for detect-within. It may still return within its ride-out, a grace period.
type NodeSuspect struct{ Node string }

// NodeLapsed reports that the lease of a suspect node has expired.
type NodeLapsed struct{ Node string }

// NodeLost reports that a node has stayed silent past its ride-out, or answers but does not work. It may still be
// running resources.
type NodeLost struct {
	Node  string
	Fault string // why the node counts as lost although it answers; "" if it is silent
	// Proof is how long the cluster must wait until it is certain that nothing runs there; 0 when waiting never proves it.
	Proof time.Duration
}

// NodeSilenced reports that a lost node's kernel guard now blocks its virtual IPs. All else waits for [NodeProven].
type NodeSilenced struct{ Node string }

// NodeProven reports that a lost node's lease has expired, and that it has had the time to stop all its resources.
type NodeProven struct{ Node string }

// NodeLeft reports that a node has stopped everything and shut down cleanly.
type NodeLeft struct{ Node string }

// NodeRemoved reports that a node was removed from the cluster. No more events about it will come.
type NodeRemoved struct{ Node string }

// Answered is the outcome of an [Inquire]. It comes after a CIB with the results of all other operations there. The list is
// empty if the node could not answer.
type Answered struct {
	Inquire
	Unfinished []Unfinished
}

// OrderRefused reports that a node has refused an order, which therefore had no effect.
type OrderRefused struct {
	Transition int
	Action     transition.ActionID
	Reason     string
}

// OrderWithdrawn confirms a [Withdraw]: the order is not sent any more, and had no effect.
type OrderWithdrawn struct {
	Transition int
	Action     transition.ActionID
}

// Written reports results that are in the log entry with this index. It comes before the first CIB that has them.
type Written struct {
	Index   uint64
	Results []command.Result
}

// FenceDone is the outcome of a fencing that the controller or an administrator
// (Action 0) asked for. It proves that the target is off only if OK is true.
type FenceDone struct {
	Target     string
	Transition int
	Action     transition.ActionID
	OK         bool
	On         bool // the target was switched on (unfencing), not off
	CalledOff  bool // the target was back before a device was used
	// Run is the last known incarnation of the target's daemon when the fencing began. The fencing proves that this boot of the
	// machine has ended, but says nothing about a later boot. 0 means that it covers every boot.
	Run    uint64
	Reason string
	// By is the value for [command.Fencing.By].
	By string
}

// HeartbeatReport says whose heartbeats reach the DC at this moment. It answers a [RequestHeartbeatReport].
type HeartbeatReport struct {
	// Ages has the time since the last sign of life for each node that was heard in this term. The beats of a node
	// that does not work are no sign of life.
	Ages    map[string]time.Duration
	Stalled []string // the nodes whose last heartbeat reported a stalled disk
	// How long this node has been DC, and how long ago it was last stalled or without its lease.
	SinceElection, SinceStall time.Duration
	Voters                    quorum.Voters
	DetectWithin, Beat        time.Duration
}

// LeaseWithheld reports that no fence device can reach the target. It gets no more leases, so that its watchdog resets
// it. The controller answers with one [WatchdogDone], even while it is Off.
type LeaseWithheld struct {
	Target string
	Caller any // returned unchanged in WatchdogDone
}

// Proposed is the outcome of a [Propose]. If OK is false, Reason says why.
type Proposed struct {
	ID     int
	OK     bool
	Reason string
}

// Reconsider asks for a new plan although nothing in the CIB has changed.
type Reconsider struct{ Cause string }

// Tick reports that the time returned by [Controller.Wake] has come.
type Tick struct{}

func (Elected) event()         {}
func (Deposed) event()         {}
func (CIBChanged) event()      {}
func (NodeReady) event()       {}
func (NodeRecord) event()      {}
func (NodeLoad) event()        {}
func (NodeCondition) event()   {}
func (NodeSuspect) event()     {}
func (NodeLapsed) event()      {}
func (NodeLost) event()        {}
func (NodeSilenced) event()    {}
func (NodeProven) event()      {}
func (NodeLeft) event()        {}
func (NodeRemoved) event()     {}
func (Answered) event()        {}
func (OrderRefused) event()    {}
func (OrderWithdrawn) event()  {}
func (Written) event()         {}
func (FenceDone) event()       {}
func (HeartbeatReport) event() {}
func (LeaseWithheld) event()   {}
func (Proposed) event()        {}
func (Tick) event()            {}
func (Reconsider) event()      {}
