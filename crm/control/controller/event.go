package controller

import (
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/lease"
	"systole/crm/quorum"
	"systole/crm/transition"
)

// Event is something that happened. The driver (crm/node) hands it to [Controller.Step]. All concrete types are below.
type Event interface{ event() }

// Elected: this node has won the election, has applied all earlier entries of the log and holds the DC lease.
type Elected struct {
	Term uint64
	// UUID is different in each term; every transition key contains it.
	UUID string
	CIB  *cib.CIB
	// Index is the raft index CIB belongs to.
	Index uint64
	// Apart says that this node is only the DC of its own branch (crm/control/pair/DESIGN.md): it fences nobody, and its peer gets no orders.
	Apart bool
	// Auxiliaries are the nodes that a branch neither hears nor waits for.
	Auxiliaries []string
}

// Deposed: this node has lost the DC lease or the leadership. The controller forgets everything that is under way.
type Deposed struct{ Cause string }

// CIBChanged is the newest committed CIB; the driver may skip older ones.
type CIBChanged struct {
	CIB   *cib.CIB
	Index uint64
}

// NodeReady: the node sends beats and has acknowledged the term.
type NodeReady struct {
	Node        string
	Incarnation uint64
	// Promise is how the node behaves without a lease; its restart grant is the one that the node asks for.
	Promise lease.Record
	// QuorumWithout says that the cluster keeps its quorum while this node is down.
	QuorumWithout bool
}

// NodeRecord: the node says something new about itself, or asks for a restart grant. This must be
// committed before the DC relies on it.
type NodeRecord NodeReady

// NodeLoad: how busy a node is. Nodes say so in their answers to orders.
type NodeLoad struct {
	Node string
	Load Load
}

// NodeCondition: what speaks against starts on a node has changed.
type NodeCondition struct {
	Node string
	lease.Condition
}

// NodeSuspect: the node has not answered for the detection time, but may still return within its ride-out.
type NodeSuspect struct{ Node string }

// NodeLapsed: the lease of a suspect node has ended.
type NodeLapsed struct{ Node string }

// NodeLost: the node has not answered for the detection time and its ride-out, or it answers and does not work. That does not prove that it runs nothing.
type NodeLost struct {
	Node string
	// Trouble says in a sentence why the node counts as lost although it answers; "" if it is silent.
	Trouble string
	// Proof is how long the cluster must wait until it is certain that nothing runs there; 0 when waiting never proves it.
	Proof time.Duration
}

// NodeSilenced: the addresses that the lost node's kernel guard silences are silent. Everything else waits for [NodeProven].
type NodeSilenced struct{ Node string }

// NodeProven: the lost node's lease and the give-up bound are over, so nothing runs there any more.
type NodeProven struct{ Node string }

// NodeLeft: the node has stopped everything and has left in good order.
type NodeLeft struct{ Node string }

// NodeRemoved: somebody removed the node from the cluster; no more events about it will come.
type NodeRemoved struct{ Node string }

// Answered is the outcome of an [Inquire]. It comes after a CIB with the results of all other operations there. The list is
// empty if the node could not tell.
type Answered struct {
	Inquire
	Unfinished []Unfinished
}

// OrderRefused: the node refused an order, so the order had no effect.
type OrderRefused struct {
	Transition int
	Action     transition.ActionID
	Reason     string
}

// OrderWithdrawn: after a [Withdraw], the order is not sent any more, and it had no effect.
type OrderWithdrawn struct {
	Transition int
	Action     transition.ActionID
}

// Written: the log has these results, in the entry with this index. It comes before the first CIB that has them.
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
	// Run is the last known incarnation of the target's daemon when the fencing began. The fencing has
	// ended every run of that boot, but no run of a later boot. 0 means that it has ended all of them.
	Run    uint64
	Reason string
	// By is the value for [command.Fencing.By].
	By string
}

// Hearing is what the DC hears at this moment. It answers a [Survey].
type Hearing struct {
	// Ages has the time since the last sign of life for each node that was heard in this term. The beats of a node
	// that does not work are no sign of life.
	Ages map[string]time.Duration
	// Stalled are the nodes whose last beat said that their disks stall.
	Stalled []string
	// InOffice is how long this node has been DC, Punctual how long ago it was last held up or without its lease.
	InOffice, Punctual time.Duration
	Voters             quorum.Voters
	DetectWithin, Beat time.Duration
	// NoDoubt switches off the rule that asks a node again. Only tests set it, to show that they notice the missing rule.
	NoDoubt bool
}

// LeaseWithheld: no fence device can reach the target, and it gets no more leases from now on, so that its watchdog
// resets it. The controller answers with one [WatchdogDone], even while it is Off.
type LeaseWithheld struct {
	Target string
	Caller any // is handed back
}

// Proposed is the outcome of a [Propose]. If OK is false, Reason says why.
type Proposed struct {
	ID     int
	OK     bool
	Reason string
}

// Reconsider asks for a new plan although nothing in the CIB has changed.
type Reconsider struct{ Cause string }

// Tick: the time returned by [Controller.Wake] has come.
type Tick struct{}

func (Elected) event()        {}
func (Deposed) event()        {}
func (CIBChanged) event()     {}
func (NodeReady) event()      {}
func (NodeRecord) event()     {}
func (NodeLoad) event()       {}
func (NodeCondition) event()  {}
func (NodeSuspect) event()    {}
func (NodeLapsed) event()     {}
func (NodeLost) event()       {}
func (NodeSilenced) event()   {}
func (NodeProven) event()     {}
func (NodeLeft) event()       {}
func (NodeRemoved) event()    {}
func (Answered) event()       {}
func (OrderRefused) event()   {}
func (OrderWithdrawn) event() {}
func (Written) event()        {}
func (FenceDone) event()      {}
func (Hearing) event()        {}
func (LeaseWithheld) event()  {}
func (Proposed) event()       {}
func (Tick) event()           {}
func (Reconsider) event()     {}
