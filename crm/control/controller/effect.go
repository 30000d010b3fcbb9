package controller

import (
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Effect is an output of [Controller.Step]: something that the driver (crm/node) must do, such as send an order.
type Effect interface{ effect() }

// Propose asks for one committed entry; the driver answers with [Proposed].
// Proposals are committed in the order in which they were returned.
type Propose struct {
	ID     int
	Change Change
}

// Change is a change to the CIB that the controller proposes. The types below implement it.
type Change interface{ change() }

// NodeState writes what the DC knows about a node.
type NodeState struct{ command.NodeUpdate }

// Pending records operations that are about to be ordered.
type Pending struct{ Orders []Order }

// ForgetFailures clears the fail counts of a resource on a node. With Probe, it deletes the history too, so that the resource is
// probed: the cleared record may be the only one of a failure that is newer than the plan.
type ForgetFailures struct {
	Node, Resource string
	Probe          bool
}

// Silenced records resources of a silent node as stopped, because the expiry of its lease has made them harmless. The
// records are the same as those of ordinary stops.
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
	// Losses is how often the node had been lost in this term when the order was made. After a further loss, the order is void.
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

// Recall drops the orders that a node has not accepted yet, because the node is gone.
type Recall struct{ Node string }

// Withdraw takes back the orders, up to this transition, that a node has not accepted yet, because the node has since stopped or
// demoted a resource by itself. Each is answered with [OrderWithdrawn]. Stops and notifications are always safe, and stay.
type Withdraw struct {
	Node       string
	Transition int
}

// WatchPower asks the driver to poll the fence devices for a node's power state while the node is suspect.
type WatchPower struct{ Node string }

// RequestHeartbeatReport asks for a [HeartbeatReport], which the driver returns at once. It also pings the nodes in Ask.
type RequestHeartbeatReport struct{ Ask []string }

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
	ForSilence     bool // the target stopped responding, so the fencing is cancelled if it comes back
}

// SaveInput saves the input of a plan, so that "crm simulate" can repeat it.
type SaveInput struct {
	Transition int
	CIB        *cib.CIB
	Now        time.Time
}

// LogLine is a line for the log. The driver also measures from it how long each phase
// of a failover took.
type LogLine struct {
	Level    Level
	Reported bool // crm/service/events reports the same to users
	Message  string
	Facts    []any // pairs of key and value, in slog's manner
}

// ReportEvent adds an event for users that the CIB does not show, such as a decision. It goes into the replicated log, from
// where crm/service/events reports it on every node.
type ReportEvent struct{ command.Told }

// Level is the severity of a LogLine. The numbers are those of log/slog.
type Level int

// The levels: Debug for what changes nothing, Info for decisions, Warn for what goes wrong and is being handled.
const (
	Debug Level = -4
	Info  Level = 0
	Warn  Level = 4
)

func (Propose) effect()                {}
func (Order) effect()                  {}
func (Inquire) effect()                {}
func (Recall) effect()                 {}
func (Withdraw) effect()               {}
func (WatchPower) effect()             {}
func (RequestHeartbeatReport) effect() {}
func (WatchdogDone) effect()           {}
func (Fence) effect()                  {}
func (SaveInput) effect()              {}
func (LogLine) effect()                {}
func (ReportEvent) effect()            {}
