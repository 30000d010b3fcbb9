package executor

import (
	"errors"
	"time"

	"systole/resources"
)

// Reasons for refusing an order. A refused order has no effect and no report.
var (
	// ErrLease: the node lease has ended, so nothing may be started or promoted here.
	ErrLease = errors.New("the node lease has expired: no resource may start on this node until the DC grants a new lease")
	// ErrFrozen: Freeze is in force (no-quorum-policy freeze).
	ErrFrozen = errors.New("this node is frozen (no-quorum-policy=freeze), so no resource may start on it")
	// ErrStopping: a StopAll or DemoteAll is under way, or its results are not in the log yet.
	ErrStopping = errors.New("this node is stopping its resources without instructions from the DC")
	// ErrRestarting: the daemon is about to restart, and would interrupt the operation.
	ErrRestarting = errors.New("systoled is restarting on this node")
	// ErrBusy: MaxUndelivered results wait for the log; try again when some are committed.
	ErrBusy = errors.New("too many operation results are waiting to be recorded; try again")
	// ErrOccupied: the announced resource may already run here, with other parameters.
	ErrOccupied = errors.New("the resource may still be running on this node with different parameters; stop it first")
	// ErrClosed: Run has not begun or has ended.
	ErrClosed = errors.New("the executor is not running")
	// ErrInvalid: the order names no resource, no action or a negative time.
	ErrInvalid = errors.New("the operation request is not valid")
)

// Order asks for one operation on this node. If the sender gets no answer, it may send the order again: a second order
// with the same key is ignored.
type Order struct {
	// Op is what to do. ActionCancel ends the recurring operation with this
	// Interval and the action Op.Meta["operation"] (default monitor).
	Op resources.Op
	// Key is the transition key of the action; it comes back in the report.
	Key string
	// Extra comes back in the report without change.
	Extra map[string]string
	// Own has the names of the parameters that belong to this operation and not to the resource.
	Own []string `json:",omitempty"`
	// StopTimeout is the configured timeout of the resource's stop. The node needs it to stop the resource without an order. 0
	// leaves the last known value, or DefaultTimeout.
	StopTimeout time.Duration
	// StartDelay is the pause before the operation; for a recurring one, before its first run.
	StartDelay time.Duration
	// Origin, if set, makes a recurring operation run at Origin + n·Interval.
	Origin time.Time
}

// Report is one result for the log. Incarnation and Call identify it: if a report is delivered twice, both have the
// same values. Call rises by one with each report, also across restarts of the daemon.
type Report struct {
	Incarnation string
	Call        int
	Key         string
	Extra       map[string]string
	Op          resources.Op
	// Result has StatusCancelled if a recurring operation was cancelled as ordered. For any other operation
	// StatusCancelled means that it was not begun, or that this node has interrupted it and now stops the resource.
	// StatusPending is not a final result: it says that a start has been given more time.
	Result resources.Result
	// Cause says why this node acted without an order; then Key is empty. It is empty for ordered operations.
	Cause string
	// Interrupted means that a restart of the daemon or a gap in the lease has interrupted the operation, so the resource itself has not
	// failed.
	Interrupted bool `json:",omitempty"`
	// Unpromoted says of a failure in a promotable clone that the instance is known not to be promoted.
	Unpromoted bool      `json:",omitempty"`
	Queued     time.Time // accepted
	Began      time.Time // last-run; zero if never begun
	Ended      time.Time // last-rc-change for a result that differs from the one before
}
