package api

import (
	"time"
)

// This file has the requests and answers of the API. The tools print many of them with -o json, and scripts read that:
// never rename a field or change its meaning.

// Op is a kind of change of the CIB, with cibadmin's name for it.
type Op string

// The verbs. A Proposal applies all of its operations or none.
const (
	OpCreate  Op = "create"
	OpModify  Op = "modify"
	OpReplace Op = "replace"
	OpDelete  Op = "delete"
	OpErase   Op = "erase"
	OpBump    Op = "bump"
	OpPatch   Op = "patch"   // XML is a <diff format="2">
	OpUpgrade Op = "upgrade" // to the newest schema
)

// CIBOperation is one change. Section or XPath, but not both, may say where it acts. Without them it acts on the whole
// document, and elements find their place by their own name and id.
type CIBOperation struct {
	Op      Op     `json:"op"`
	Section string `json:"section,omitempty"` // "resources", "crm_config", "status", …
	XPath   string `json:"xpath,omitempty"`
	XML     string `json:"xml,omitempty"`
	// AllowCreate makes modify create what is missing (cibadmin --allow-create).
	AllowCreate bool `json:"allow_create,omitempty"`
	// All makes delete take every match of XPath (cibadmin --force with -D).
	All bool `json:"all,omitempty"`
}

// Proposal is a change of the CIB. The daemon adds time, user and origin; the client cannot set them.
type Proposal struct {
	Operations []CIBOperation `json:"operations"`
	// ExpectVersion is "admin_epoch.epoch.num_updates"; when set, the entry is
	// refused with code 103 if the CIB has another. Two numbers expect only
	// the configuration's version, whatever the status has become.
	ExpectVersion string `json:"expect_version,omitempty"`
	// Comment says why, for the history.
	Comment string `json:"comment,omitempty"`
	// Origin is the tool: "cibadmin", "crm configure".
	Origin string `json:"origin,omitempty"`
	// DryRun checks the change and does not make it.
	DryRun bool `json:"dry_run,omitempty"`
}

// ProposeReply is the outcome of a proposal.
type ProposeReply struct {
	// Code is the exit status: 0, 103 old version, 105 no such object, 108 exists, 78 invalid…
	Code    int    `json:"code"`
	Message string `json:"message,omitempty"` // one sentence when Code is not 0
	Output  string `json:"output,omitempty"`  // XML some operations answer with
	Version string `json:"version,omitempty"` // after the entry
	Index   uint64 `json:"index,omitempty"`
	// Notice is a sentence for the user if only one node of a pair has the change so far.
	Notice string `json:"notice,omitempty"`
}

// CIBReply is a read of the CIB.
type CIBReply struct {
	XML     string `json:"xml"`
	Version string `json:"version"` // admin_epoch.epoch.num_updates
	Index   uint64 `json:"index"`   // raft index of the newest entry in it
	// Linearizable is false for a local read, which may be old.
	Linearizable bool `json:"linearizable"`
	// Restricted is true if the user lacks full access, so that parts of the CIB may be missing.
	Restricted bool `json:"restricted,omitempty"`
}

// Status is what the answering node knows about the cluster. It does not repeat what is in the CIB.
type Status struct {
	Cluster string `json:"cluster"`
	// Node is the name of the node that was queried.
	Node   string `json:"node"`
	NodeID string `json:"node_id"`
	// Version is the version of Systole on this node.
	Version string `json:"version"`
	// DC is the name of the DC. If there is no DC, it is empty and quorum is false.
	DC string `json:"dc"`
	// Term is the current Raft election term.
	Term   uint64 `json:"term"`
	Quorum bool   `json:"quorum"`
	// Index is the index of the last Raft log entry applied on this node.
	Index  uint64 `json:"index"`
	Uptime Millis `json:"uptime_ms"`

	// LeaseRemaining is the time left on this node's lease, during which it may run resources; 0 if the lease has expired.
	LeaseRemaining Millis `json:"lease_remaining_ms"`
	// RestartGrant is the time left on this node's restart grant, an extended lease that lets the daemon restart while its
	// resources keep running; 0 if there is no grant.
	RestartGrant Millis `json:"restart_grant_ms,omitempty"`

	// Nodes are the cluster's nodes, sorted by name.
	Nodes      []NodeStatus     `json:"nodes"`
	Transition TransitionStatus `json:"transition"`
	// Pair is the state of the pair, in a two-node cluster only.
	Pair *PairStatus `json:"pair,omitempty"`
	// Warnings are the current warnings, as complete sentences that include the fix.
	Warnings []string `json:"warnings,omitempty"`
	// Faults are the warnings that concern a faulty machine: one that has failed, is about to fail, or has stopped an
	// unmanaged resource.
	Faults []string `json:"faults,omitempty"`
	// ReadOnly is true if the user is not allowed to change anything.
	ReadOnly bool `json:"read_only,omitempty"`
	// Restricted is true if the user lacks full write access, which is required to fence nodes.
	Restricted bool `json:"restricted,omitempty"`
}

// PairStatus is the state of a two-node cluster, as seen by the node that was queried.
type PairStatus struct {
	Peer string `json:"peer"`
	// State is one of "together", "joining", "waiting", "alone", "alone without proof" or "leaving".
	State string `json:"state"`
	// Sentence is a human-readable description of the state, including what the next failure would cause or what an
	// administrator can do.
	Sentence string `json:"sentence"`
	// Trouble is true if the state needs attention. In that case, the text of the "sentence" field also appears among the
	// warnings.
	Trouble bool `json:"trouble,omitempty"`
}

// String returns the state and the sentence, as a line of a status has them.
func (p PairStatus) String() string { return p.State + " - " + p.Sentence }

// NodeStatus is the current state of a node, as seen by the node that was queried.
type NodeStatus struct {
	Name    string `json:"name"`
	ID      string `json:"id"`
	Address string `json:"address"`
	// Online is true if the DC is receiving the node's heartbeats. Nodes other than the DC take this value from the CIB.
	Online bool `json:"online"`
	Voter  bool `json:"voter"`
	// Auxiliary says that the option voting-nodes keeps the node from getting a vote.
	Auxiliary bool `json:"auxiliary,omitempty"`
	Witness   bool `json:"witness,omitempty"`
	// Gossip is the node's state according to the gossip protocol: "alive", "suspect", "dead", "left" or empty. It is for
	// information only.
	Gossip string `json:"gossip,omitempty"`
	// LastBeat is the time since the DC last heard from the node; -1 if the queried node does not know.
	LastBeat Millis `json:"last_beat_ms"`
	// Trouble is a sentence that describes the fault, such as a blocked UDP port or a full disk, if the node responds but
	// cannot take part in the cluster.
	Trouble string `json:"trouble,omitempty"`
	// Stalled is the length of time for which the node has not been working.
	Stalled Millis `json:"stalled_ms,omitempty"`
	Version string `json:"version,omitempty"`
	// Links are the links to the node, one for each of its addresses.
	Links []LinkStatus `json:"links,omitempty"`
	// CertificateExpires is the expiry time of the node's certificate, if the queried node knows it.
	CertificateExpires time.Time `json:"certificate_expires,omitzero"`
}

// LinkStatus is the state of the link from the queried node to one address of another node.
type LinkStatus struct {
	Address string `json:"address"`
	// State is one of up, down, no-udp, no-tcp, small-packets-only or unknown.
	State string `json:"state"`
}

// TransitionState is what the DC does now.
type TransitionState string

// The states. Only the DC knows them; another node asks it.
const (
	TransitionNoDC    TransitionState = "no-dc"
	TransitionWaiting TransitionState = "waiting" // a new DC that does not know yet what every node is doing
	TransitionRunning TransitionState = "running"
	TransitionIdle    TransitionState = "idle"
)

// TransitionStatus is the status of the current transition, or of the last one if none is in progress.
type TransitionStatus struct {
	State TransitionState `json:"state"`
	ID    int             `json:"id"`
	// Trigger is the reason why the transition was planned.
	Trigger string `json:"trigger,omitempty"`
	// Pending are the actions in progress, in the form "RSC_op_interval on NODE".
	Pending []string `json:"pending,omitempty"`
	// Awaited are the details of the actions in progress, in the order in which they were issued.
	Awaited []Awaited `json:"awaited,omitempty"`
	// HeldBack are the resources that are waiting for those actions to finish.
	HeldBack []HeldBack `json:"held_back,omitempty"`
	// Waiting is a list of what the DC is waiting for, if anything.
	Waiting []string `json:"waiting,omitempty"`
	// Input is the name of the saved scheduler input.
	Input string `json:"input,omitempty"`
}

// Awaited is an action in progress.
type Awaited struct {
	Node string `json:"node"`
	// Resource is the affected resource; empty for an action on a node.
	Resource string `json:"resource,omitempty"`
	// Task is the name of the action, such as "start" or "stonith".
	Task string `json:"task"`
	// Since is the time when the action was issued, by the DC's clock.
	Since time.Time `json:"since"`
	// Until is the time when the action will be considered failed, by the DC's clock.
	Until time.Time `json:"until"`
}

// HeldBack is a resource that is waiting for an action in progress.
type HeldBack struct {
	Resource string `json:"resource"`
	// By is the position of that action in the list of awaited actions, from 0.
	By int `json:"by"`
}

// Millis is a duration in milliseconds, as JSON has no durations.
type Millis float64

// FromDuration converts a time.Duration to milliseconds.
func FromDuration(d time.Duration) Millis { return Millis(d.Seconds() * 1000) }

// Duration converts m to a time.Duration.
func (m Millis) Duration() time.Duration {
	return time.Duration(float64(m) * float64(time.Millisecond))
}

// Event is one committed change, or a change of the DC's state. A slow reader gets fewer events, but always the
// newest one.
type Event struct {
	Index      uint64 `json:"index"`
	Version    string `json:"version"`
	DC         string `json:"dc"`
	Quorum     bool   `json:"quorum"`
	Transition string `json:"transition"` // a TransitionState
}

// Settled is the answer to a wait for the cluster to settle.
type Settled struct {
	Settled bool     `json:"settled"`
	Index   uint64   `json:"index"`
	Pending []string `json:"pending,omitempty"` // when the time was over before
}

// AttrUpdate changes one attribute of a node, as attrd_updater does.
type AttrUpdate struct {
	Node string `json:"node,omitempty"` // empty: the answering node
	Name string `json:"name"`
	// Value nil deletes. "value++" and "value+=N" count.
	Value *string `json:"value,omitempty"`
	// Dampen nil leaves the attribute's dampening as it is; with a value it is set.
	Dampen *Millis `json:"dampen_ms,omitempty"`
	// DampenOnly sets the dampening and leaves the value (attrd_updater -Y).
	DampenOnly bool `json:"dampen_only,omitempty"`
	// Private attributes are never written to the CIB.
	Private bool `json:"private,omitempty"`
	// Set is the id of the attribute set; empty is "status-<node id>".
	Set string `json:"set,omitempty"`
}

// Attr is one transient attribute.
type Attr struct {
	Node  string `json:"node"`
	Name  string `json:"name"`
	Value string `json:"value"`
}

// ResourceVerb is what to do with a resource or its history.
type ResourceVerb string

// The verbs of crm_resource that are not plain CIB edits.
const (
	ResourceCleanup ResourceVerb = "cleanup" // forget failures
	ResourceRefresh ResourceVerb = "refresh" // forget all history and probe again
	ResourceReprobe ResourceVerb = "reprobe"
	ResourceFail    ResourceVerb = "fail"   // record a failure by hand
	ResourceReload  ResourceVerb = "reload" // have one primitive read its configuration again, on Node or else the answering node
)

// ResourceRequest names what to forget. Empty Resource and Node mean all.
type ResourceRequest struct {
	Verb     ResourceVerb `json:"verb"`
	Resource string       `json:"resource,omitempty"`
	Node     string       `json:"node,omitempty"`
	// Operation and Interval restrict cleanup to one operation's failures.
	Operation string `json:"operation,omitempty"`
	Interval  Millis `json:"interval_ms,omitempty"`
	// Force takes only the named resource, not the group or clone it is in.
	Force bool `json:"force,omitempty"`
}

// ResourceReply lists what was done, in order of node then resource.
type ResourceReply struct {
	Done []ResourceOnNode `json:"done"`
}

// ResourceOnNode names one resource on one node.
type ResourceOnNode struct {
	Resource string `json:"resource"`
	Node     string `json:"node"`
}

// ForceRequest runs an agent's action on the answering node at once, without the DC
// (crm_resource --force-*, --validate). This is dangerous, except for monitor, meta-data and
// validate-all.
type ForceRequest struct {
	Resource string            `json:"resource,omitempty"` // a configured one, or Agent and Params
	Agent    string            `json:"agent,omitempty"`
	Params   map[string]string `json:"params,omitempty"`
	Action   string            `json:"action"`
	Level    int               `json:"level,omitempty"` // OCF_CHECK_LEVEL
	Timeout  Millis            `json:"timeout_ms,omitempty"`
}

// ForceReply is the agent's answer.
type ForceReply struct {
	Code   int    `json:"code"` // OCF return code
	Status int    `json:"status"`
	Reason string `json:"reason,omitempty"`
	Output string `json:"output,omitempty"`
}

// FenceRequest asks to fence a node.
type FenceRequest struct {
	Target    string `json:"target"`
	Action    string `json:"action,omitempty"` // "reboot" (default), "off", "on"
	Timeout   Millis `json:"timeout_ms,omitempty"`
	Delay     Millis `json:"delay_ms,omitempty"`
	Tolerance Millis `json:"tolerance_ms,omitempty"` // a successful fencing that is not older than this is enough
	Reason    string `json:"reason,omitempty"`
	// Correction is accepted only from root, and only in a two-node cluster that is waiting for proof that the target is off.
	Correction *FenceCorrection `json:"correction,omitempty"`
}

// FenceCorrection replaces parameters of a fence device for one fencing. The values are not stored or logged.
type FenceCorrection struct {
	// Device may be empty if only one device can fence the target.
	Device string            `json:"device,omitempty"`
	Params map[string]string `json:"params,omitempty"`
	// Secrets are parameters whose values are also removed from the agent's messages.
	Secrets map[string]string `json:"secrets,omitempty"`
}

// FenceEvent is one fencing, asked for or done.
type FenceEvent struct {
	Target    string    `json:"target"`
	Action    string    `json:"action"`
	State     string    `json:"state"`              // "pending", "success", "failed"
	Delegate  string    `json:"delegate,omitempty"` // the node that ran the device, "a human" after a confirmation
	Client    string    `json:"client,omitempty"`
	Origin    string    `json:"origin,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	Requested time.Time `json:"requested"`
	Completed time.Time `json:"completed,omitzero"`
	// Cancelled says that the cluster called the fencing off before a device had answered; Reason says why. State is
	// "failed" then, because the fencing proves nothing and earlier releases know no other state.
	Cancelled bool `json:"cancelled,omitempty"`
}

// FenceDevice is a configured device.
type FenceDevice struct {
	Name  string `json:"name"`
	Agent string `json:"agent"`
	// Targets are the nodes it is known to fence; empty when it must be asked.
	Targets []string `json:"targets,omitempty"`
	// Level is its topology level for the asked target, 0 without topology.
	Level int `json:"level,omitempty"`
}

// Timing is the set of timings derived from detect-within, together with measurements taken on this node.
type Timing struct {
	DetectWithin Millis        `json:"detect_within_ms"`
	Derived      []TimingValue `json:"derived"`
	Measured     []TimingValue `json:"measured"`
	// Inequalities are the rules that the timings must satisfy, and whether each rule holds.
	Inequalities []TimingInequality `json:"inequalities"`
	// Realtime is a one-sentence description of the daemon's scheduling priority and memory locking.
	Realtime string `json:"realtime"`
	// Smallest is the lowest value of detect-within that the measurements support.
	Smallest Millis `json:"smallest_detect_within_ms"`
}

// TimingValue is a named duration, such as "beat", "lease", "node-lease" or "round trip p99".
type TimingValue struct {
	Name  string `json:"name"`
	Value Millis `json:"value_ms"`
}

// TimingInequality is one of the rules (I1 to I14) that the timings must satisfy, described with its current values.
type TimingInequality struct {
	Name  string `json:"name"`
	Text  string `json:"text"`
	Holds bool   `json:"holds"`
	// Warning is true if the rule is violated, but the cluster is still safe: it is only slower or less resilient than it
	// should be.
	Warning bool `json:"warning,omitempty"`
	// Remedy is the fix for a violated rule, unless the "text" field already describes the fix.
	Remedy string `json:"remedy,omitempty"`
}

// Change is an entry in the configuration history, which lists the newest change first.
type Change struct {
	Version string    `json:"version"`
	Index   uint64    `json:"index"`
	Time    time.Time `json:"time"`
	User    string    `json:"user"`
	// Origin is the command and node that made the change, such as "crm configure on a".
	Origin  string `json:"origin"`
	Comment string `json:"comment,omitempty"`
}

// InputFile is one saved scheduler input.
type InputFile struct {
	Name string    `json:"name"`
	Size int64     `json:"size"`
	Time time.Time `json:"time"`
}
