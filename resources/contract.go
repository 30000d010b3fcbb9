// Package resources defines how the cluster talks to the agents, the programs that start, stop and check services: what an
// operation is, what an agent must do with it, and what a result means. It follows the OCF Resource Agent API 1.1.
//
// The packages under agents implement [Agent]; resources/executor calls them. This package itself never starts anything
// or reads a clock, and it imports no other package of this project.
package resources

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// Class is the standard that a resource agent follows.
type Class string

// The classes known to the executor (Pacemaker Explained, "Resource classes").
const (
	ClassOCF     Class = "ocf"
	ClassLSB     Class = "lsb"
	ClassSystemd Class = "systemd"
	ClassService Class = "service"
	ClassStonith Class = "stonith"
)

// FenceSBD is the type of the fence resource that works through a shared disk.
const FenceSBD = "fence_sbd"

// AgentID names an agent, as in ocf:systole:IPaddr2. Provider is empty for every class but ocf.
type AgentID struct {
	Class    Class
	Provider string
	Type     string
}

// String gives the colon form used in crm text: "ocf:heartbeat:Dummy", "systemd:nginx".
func (a AgentID) String() string {
	if a.Provider == "" {
		return string(a.Class) + ":" + a.Type
	}
	return string(a.Class) + ":" + a.Provider + ":" + a.Type
}

// ParseAgentID reads what [AgentID.String] writes. Only agents of OCF have a provider, and they must have one.
func ParseAgentID(s string) (_ AgentID, ok bool) {
	class, rest, ok := strings.Cut(s, ":")
	if Class(class) != ClassOCF {
		return AgentID{Class: Class(class), Type: rest}, ok
	}
	provider, typ, ok := strings.Cut(rest, ":")
	return AgentID{Class: ClassOCF, Provider: provider, Type: typ}, ok
}

// Action is what an agent is asked to do (OCF RA API 1.1, "Actions").
type Action string

// The actions. ActionCancel never reaches an agent: it ends a recurring monitor in the executor.
const (
	ActionStart       Action = "start"
	ActionStop        Action = "stop"
	ActionMonitor     Action = "monitor"
	ActionPromote     Action = "promote"
	ActionDemote      Action = "demote"
	ActionNotify      Action = "notify"
	ActionMigrateTo   Action = "migrate_to"
	ActionMigrateFrom Action = "migrate_from"
	ActionReload      Action = "reload"
	ActionReloadAgent Action = "reload-agent"
	ActionValidateAll Action = "validate-all"
	ActionMetaData    Action = "meta-data"
	ActionCancel      Action = "cancel"
)

// ActionRemind makes ocf:systole:notify send its last notification again, after a network split. The DC never schedules it.
const ActionRemind Action = "remind"

// MayActivate reports whether the action can make a resource active or promoted; migrate_to does that on its target. Such
// an action needs the node's lease, and if its result is lost, the resource may be running.
func (a Action) MayActivate() bool {
	return a == ActionStart || a == ActionPromote || a == ActionMigrateTo || a == ActionMigrateFrom
}

// Op is one operation on one resource instance on this node. Nobody may change it after it was given to an agent.
type Op struct {
	// Resource is the CIB id of the instance, with ":N" for a clone instance.
	Resource string
	// Instance is OCF_RESOURCE_INSTANCE: the bare id for anonymous clones.
	Instance string
	Agent    AgentID
	Action   Action
	// Interval is 0 for one-shot operations; a monitor with 0 is a probe.
	Interval time.Duration
	// Timeout bounds the whole operation; 0 means DefaultTimeout.
	Timeout time.Duration
	// Params are the configured instance attributes, without defaults.
	Params map[string]string
	// Meta has the CRM_meta_* attributes, without that prefix and with "_" for "-": "timeout", "interval", "role", "on_node",
	// "clone", "notify_type"…
	Meta map[string]string
	// CheckLevel is OCF_CHECK_LEVEL (0 when not configured).
	CheckLevel int
	// Node is the name of the node that runs the operation.
	Node string
}

// DrainAttribute, followed by a resource's ID, names the node attribute with which a stopping real server asks the load
// balancer for no new connections.
const DrainAttribute = "lvs-drain-"

// InPlaceOf is the parameter by which a resource names another that runs the same server, but never on the same node.
const InPlaceOf = "in_place_of"

// DefaultTimeout is Pacemaker's default-action-timeout (20 s).
const DefaultTimeout = 20 * time.Second

// IsProbe reports whether the operation is a probe: a monitor that runs only once (ocf_is_probe).
func (o Op) IsProbe() bool { return o.Action == ActionMonitor && o.Interval == 0 }

// Code is an OCF exit code (OCF RA API 1.1, "Return codes"; 190 and 191 from
// its degraded extension; 193 is Pacemaker's "no result yet").
type Code int

// The OCF return codes.
const (
	OK               Code = 0
	ErrGeneric       Code = 1
	ErrArgs          Code = 2
	ErrUnimplemented Code = 3
	ErrPerm          Code = 4
	ErrInstalled     Code = 5
	ErrConfigured    Code = 6
	NotRunning       Code = 7
	RunningPromoted  Code = 8
	FailedPromoted   Code = 9
	Degraded         Code = 190
	DegradedPromoted Code = 191
	CodeNone         Code = 193
)

// Plain returns the code without its warning: a degraded service counts as running.
func (c Code) Plain() Code {
	switch c {
	case Degraded:
		return OK
	case DegradedPromoted:
		return RunningPromoted
	}
	return c
}

// Status says how the execution itself ended, whatever the agent's exit code was. The numbers are Pacemaker's
// values of op-status in an lrm_rsc_op.
type Status int

// Values of op-status (Pacemaker, enum pcmk_exec_status). With StatusNotInstalled, StatusErrorHard and
// StatusErrorFatal the agent was not run at all: it is not there, is not allowed, or could not be run anywhere.
const (
	StatusUnknown       Status = -2
	StatusPending       Status = -1
	StatusDone          Status = 0
	StatusCancelled     Status = 1
	StatusTimeout       Status = 2
	StatusNotSupported  Status = 3
	StatusError         Status = 4
	StatusErrorHard     Status = 5
	StatusErrorFatal    Status = 6
	StatusNotInstalled  Status = 7
	StatusNotConnected  Status = 8
	StatusInvalid       Status = 9
	StatusNoFenceDevice Status = 10
	StatusNoSecrets     Status = 11
)

// Result is the outcome of an operation. "Not running" is an ordinary result (Code [NotRunning]). If an agent could not find
// out whether a service runs, the result has [StatusError] or [StatusTimeout]. That must never be taken for "stopped".
type Result struct {
	Code   Code
	Status Status
	// Reason is the agent's one-line explanation (ocf-exit-reason), shown to people.
	Reason string
	// Output is bounded combined output, for the log only.
	Output string
	// Stdout is bounded standard output: metadata, and lists of fence agents.
	Stdout []byte
	// Wrong has the names of parameters with invalid values. Only native (built-in) agents fill it in, with [ErrConfigured].
	Wrong []string
	// NeedsPerson means that a degraded state will not clear by itself. Only native agents set it.
	NeedsPerson bool `json:",omitempty"`
	// Busy means that a server is degraded because it does not answer in time. Only native agents set it.
	Busy Busy `json:",omitempty"`
	// Impact says what a degraded state means for clients. Only native agents set it.
	Impact Impact `json:",omitempty"`
	// Advice is what would repair a failure. Only native agents set it.
	Advice Advice `json:",omitempty"`
}

// Advice is a remedy that programs can recognise; the reason words it for people. It is "" if there is none.
type Advice string

// AdviceRebuild means that an instance cannot run until its data is replaced with a copy of the primary's.
const AdviceRebuild Advice = "rebuild"

// AdviceWait means that the agent will end an outage by itself.
const AdviceWait Advice = "wait"

// AdviceFreeSpace means that a file system has no free blocks or no free inodes.
const AdviceFreeSpace Advice = "free-space"

// Impact is what a degraded state means for clients. With "", they are served, but a failover may not work.
type Impact string

// The impacts.
const (
	ImpactAdvisory Impact = "advisory" // somebody should act, but a failover would make nothing worse
	ImpactOutage   Impact = "outage"   // the instance serves nobody, and a restart would not help
	ImpactCutOff   Impact = "cut-off"  // its node cannot reach a server that it needs; other nodes may serve
)

// Busy is the state of a server that is left running although it does not answer its check; "" for any other.
type Busy string

// A slow server still serves clients, or did a moment ago. A stalled one serves nobody.
const (
	BusySlow    Busy = "slow"
	BusyStalled Busy = "stalled"
)

// Failed reports whether the result of op is a failure. A probe that finds nothing running is none, and neither is a
// cancellation.
func (r Result) Failed(op Op) bool {
	if r.Status != StatusDone {
		return r.Status != StatusCancelled && r.Status != StatusPending
	}
	code := r.Code.Plain()
	expected := code == RunningPromoted && op.Action == ActionMonitor || code == NotRunning && op.IsProbe()
	return code != OK && !expected
}

// Late returns r with a reason that explains a timeout: the time that the operation had, the setting that raises it
// ("op start timeout="), and what the agent was doing. A result that is not about the timeout is unchanged.
func (r Result) Late(had time.Duration, setting string) Result {
	expired := context.DeadlineExceeded.Error()
	if r.Status != StatusTimeout && !strings.Contains(r.Reason, expired) {
		return r
	}
	doing := strings.NewReplacer(": "+expired, "", expired, "timed out").Replace(": " + r.Reason)
	r.Reason = fmt.Sprintf("did not finish within %gs (set by %s)%s", had.Seconds(), setting, strings.TrimSuffix(doing, ": "))
	return r
}

// Agent runs operations for one type of resource. It must be safe for concurrent use by different resources; the executor
// never runs two operations of one resource at the same time. Execute must return before ctx's deadline or soon after ctx
// is done, and everything that it has started for the operation must have ended. Starting a running service and stopping a
// stopped one must succeed.
type Agent interface {
	// MetaData returns the agent's OCF metadata in XML.
	MetaData(ctx context.Context) ([]byte, error)
	Execute(ctx context.Context, op Op) Result
}

// Watcher is implemented by agents that can detect a failure before the next monitor, for example the exit of a
// process. Watch returns true when the service seems to be gone, and false when ctx is done. After true, the executor
// runs the recurring monitor at once. Only the monitor decides whether the resource has failed.
type Watcher interface {
	Watch(ctx context.Context, op Op) (noticed bool)
}

// Lease reports for how long this node may still run cluster resources; 0 once its lease has ended.
type Lease interface {
	Remaining() time.Duration
}

// AddressGuard is the kernel guard: it silences an address when the node's lease ends, even if this process hangs or is dead.
//
//   - Call Protect before adding the address.
//   - Call Leaving before removing the address. From then on the guard does not change the address.
//   - Call Release after removing it. Packets that are still queued with this address are then not sent any more.
//   - Free is the same as Release. After either, this node may use the address as a real server of an IPVS director.
type AddressGuard interface {
	Protect(ctx context.Context, device, addr string) error
	Leaving(ctx context.Context, device, addr string) error
	Release(ctx context.Context, device, addr string) error
	Free(ctx context.Context, device, addr string) error
}

// HostLevel is the check level that asks validate-all to check this machine, and not only the parameters (OCF RA API 1.1, "Check Levels").
const HostLevel = 10
