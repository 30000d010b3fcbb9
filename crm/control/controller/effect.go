package controller

import (
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/transition"
	"systole/resources"
)

// Effect is something that the driver (crm/node) must do. All concrete types are below.
type Effect interface{ effect() }

// Propose asks for one committed entry; the driver answers with [Proposed].
// Proposals are committed in the order in which they were returned.
type Propose struct {
	ID     int
	Change Change
}

// Change is what an entry changes. The concrete types are [NodeState],
// [Pending], [Silenced], [CancelPending], [ForgetFailures], [ForgetHistory], [Attributes] and [NewDC].
type Change interface{ change() }

// NodeState writes what the DC knows about a node.
type NodeState struct{ command.NodeUpdate }

// Pending records operations that are about to be ordered.
type Pending struct{ Orders []Order }

// ForgetFailures clears the fail counts of a resource on a node.
type ForgetFailures struct{ Node, Resource string }

// Silenced records that resources of a lost node are stopped, because the end of the node's lease has
// silenced them. The records look like those of ordinary stops.
type Silenced struct {
	Node      string
	Resources []string
}

// CancelPending cancels the record of an operation that will never have a result: the node
// refused it, or the DC that ordered it is gone. The resource is probed again on that node;
// the probe waits until the node has finished what it may still be doing.
type CancelPending struct {
	Node, Resource, Operation string
	Interval                  time.Duration
	Key                       string // transition key
}

// ForgetHistory drops the history of a resource on a node.
type ForgetHistory struct{ Node, NodeID, Resource string }

// Attributes sets transient attributes of a node.
type Attributes struct {
	Node   string
	Values []cib.Attr
}

// NewDC records who is DC.
type NewDC struct{ Node, NodeID string }

func (NodeState) change()      {}
func (Pending) change()        {}
func (Silenced) change()       {}
func (CancelPending) change()  {}
func (ForgetFailures) change() {}
func (ForgetHistory) change()  {}
func (Attributes) change()     {}
func (NewDC) change()          {}

// Order sends an operation to a node. The driver sends it again until the node has
// accepted it, or has refused it ([OrderRefused]), or until a [Recall] or a [Withdraw].
type Order struct {
	Node       string
	Term       uint64
	Transition int
	Action     transition.ActionID
	Key        transition.Key
	// Losses is how often the node had been lost in this term. After one more loss the order must not be sent.
	Losses int
	// Shutdown asks the node to leave; there is no operation then.
	Shutdown bool
	Op       resources.Op
}

// Inquire asks a node which operations it has not finished; the driver answers with [Answered] within a second.
type Inquire struct {
	ID   int
	Node string
}

// Recall drops the orders that a node has not accepted yet: it is gone.
type Recall struct{ Node string }

// Withdraw takes back the orders up to this transition that a node has not accepted yet: it has stopped or demoted a resource on its own
// since they were planned. Each is answered with [OrderWithdrawn]. Orders that are right whatever runs, such as stops and notifications, stay.
type Withdraw struct {
	Node       string
	Transition int
}

// WatchPower has the fence devices asked whether a node is off, for as long as it is suspect.
type WatchPower struct{ Node string }

// Survey asks what the DC hears; the driver answers at once with [Hearing]. It also asks these nodes for a beat.
type Survey struct{ Ask []string }

// WatchdogDone answers [LeaseWithheld]. The node's watchdog has surely reset it if Err is nil.
type WatchdogDone struct {
	Caller any
	Err    error
}

// Fence asks for a node to be fenced; the driver answers with [FenceDone].
type Fence struct {
	Target         string
	Action         string // "reboot", "off", "on"
	Transition     int
	ID             transition.ActionID
	Timeout, Delay time.Duration
	Reason         string
	// ForSilence says that the fencing is to be called off if the target comes back.
	ForSilence bool
}

// SaveInput saves the input of a plan, so that "crm simulate" can repeat it.
type SaveInput struct {
	Transition int
	CIB        *cib.CIB
	Now        time.Time
}

// Decided is a line for the log. The driver also measures from it how long each phase
// of a failover took.
type Decided struct {
	Level Level
	// Told says that crm/service/events reports the same to people.
	Told    bool
	Message string
	Facts   []any // pairs of key and value, in slog's manner
}

// Tell is something that people will ask about and that the CIB does not show. It goes into the replicated log, from
// where crm/service/events reports it on every node.
type Tell struct{ command.Told }

// Level is how important a Decided is. The numbers are those of log/slog.
type Level int

// The levels: Debug for what changes nothing, Info for decisions, Warn for what goes wrong and is being handled.
const (
	Debug Level = -4
	Info  Level = 0
	Warn  Level = 4
)

func (Propose) effect()      {}
func (Order) effect()        {}
func (Inquire) effect()      {}
func (Recall) effect()       {}
func (Withdraw) effect()     {}
func (WatchPower) effect()   {}
func (Survey) effect()       {}
func (WatchdogDone) effect() {}
func (Fence) effect()        {}
func (SaveInput) effect()    {}
func (Decided) effect()      {}
func (Tell) effect()         {}
