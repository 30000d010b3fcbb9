package display

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// Board is a snapshot of the cluster's status.
//
// Programs read it as JSON, and live displays are drawn from it. Its JSON form is stable.
type Board struct {
	// Updated is the time when the snapshot was taken.
	Updated time.Time `json:"updated"`
	// Version is the CIB version, in the form admin_epoch.epoch.num_updates.
	Version string `json:"version"`
	// DC is the name of the DC; empty if there is none.
	DC     string `json:"dc"`
	Quorum bool   `json:"quorum"`
	// Maintenance is true if the whole cluster is in maintenance mode.
	Maintenance bool `json:"maintenance"`
	// StopAll is true if the cluster option stop-all-resources is keeping all resources stopped.
	StopAll bool `json:"stop_all"`
	// Danger is a warning that, without fencing, two nodes may write the same data at once; empty if there is no such risk.
	Danger string `json:"danger"`
	// Nodes are the nodes, sorted by name. Numbers within names are compared numerically.
	Nodes []NodeState `json:"nodes"`
	// Resources are the resources, in configuration order. A group or clone comes before its members.
	Resources []ResourceState `json:"resources"`
	// Failures are the failed operations that are still on record.
	Failures []Operation `json:"failures"`
	// FailCounts are the fail counts that are greater than 0.
	FailCounts []FailCount `json:"fail_counts"`
	// Fencing is the fencing history, newest first.
	Fencing []Fencing `json:"fencing"`
	// FencingKnown is false if the fencing history could not be retrieved.
	FencingKnown bool `json:"fencing_known"`
	// Bans are the active constraints that keep a resource off a node.
	Bans    []Ban         `json:"bans"`
	Tickets []TicketState `json:"tickets"`
}

// NodeState is the current state of a node.
type NodeState struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Kind is one of member, remote or guest.
	Kind string `json:"kind"`
	// State is the state as crm_mon shows it, such as "online", "standby", "OFFLINE" or "UNCLEAN (offline)".
	State  string `json:"state"`
	Online bool   `json:"online"`
	// Clean is false while the cluster does not know what is running on the node.
	Clean       bool `json:"clean"`
	Standby     bool `json:"standby"`
	Maintenance bool `json:"maintenance"`
	// Leaving is true if the node is shutting down and its resources are being moved off it first.
	Leaving bool `json:"leaving"`
	// Why is the reason why the node is unclean.
	Why string `json:"why,omitempty"`
	// ProofBy is the time by which a lost node is certain to have stopped its resources. It is set only if the cluster is
	// waiting for that time to pass.
	ProofBy time.Time `json:"proof_by,omitzero"`
	// Attributes are the node's attributes, both permanent and transient.
	Attributes map[string]string `json:"attributes"`
}

// ResourceState is the current state of a resource.
type ResourceState struct {
	ID string `json:"id"`
	// Kind is one of primitive, group, clone or bundle.
	Kind string `json:"kind"`
	// In is the group, clone or bundle that contains the resource; empty if there is none.
	In string `json:"in"`
	// Agent is the resource agent of a primitive, such as ocf:systole:IPaddr2.
	Agent string `json:"agent,omitempty"`
	// Label is the address of a virtual IP, or the name of a systemd unit or an init script.
	Label string `json:"label,omitempty"`
	// Title names a top-level resource by its service, such as "mail (disk)". It is absent if that is the ID.
	Title string `json:"title,omitempty"`
	// Labels lists the first few addresses and units in a top-level group, clone or bundle, for people.
	Labels string `json:"labels,omitempty"`
	// Disabled is true if the resource's target-role keeps it stopped.
	Disabled bool `json:"disabled"`
	// Managed is false if the resource is unmanaged, so that the cluster does not start or stop it.
	Managed bool `json:"managed"`
	// Removed is true if the resource has been deleted from the configuration, but a node still has a record of it.
	Removed bool `json:"removed"`
	// Instances are the instances of a primitive, one for each node on which it is active. A primitive that is not running
	// anywhere has one instance with no node.
	Instances []InstanceState `json:"instances"`
	// Spare is true for a primitive of a farm that no machine needs now.
	Spare bool `json:"-"`
}

// Heading returns the resource's display name, and its addresses and units unless that name already has them.
func (r ResourceState) Heading() (name, labels string) {
	name, labels = cmp.Or(r.Title, r.ID), cmp.Or(r.Label, r.Labels)
	if strings.HasSuffix(name, "("+labels+")") {
		return name, ""
	}
	return name, labels
}

// InstanceState is the state of one instance of a primitive.
type InstanceState struct {
	// ID is the ID of the instance, such as web:1 in a clone.
	ID string `json:"id"`
	// Node is the node on which the instance is active; empty if there is none.
	Node string `json:"node"`
	// Role is one of Started, Stopped, Promoted or Unpromoted.
	Role string `json:"role"`
	// Doing is the operation in progress, such as start; empty if there is none.
	Doing  string `json:"doing"`
	Failed bool   `json:"failed"`
	// Blocked is true if the instance has failed and the cluster will not act on it until it is cleaned up.
	Blocked bool `json:"blocked"`
	// Lag is the number of seconds by which a database replica is behind its primary, if that is known.
	Lag *int `json:"lag_seconds,omitempty"`
}

// Operation is a resource operation, as recorded in a node's operation history.
type Operation struct {
	Resource string `json:"resource"`
	Node     string `json:"node"`
	// Operation is the agent action. A monitor with no interval is a probe.
	Operation string `json:"operation"`
	// Interval is the interval of a recurring operation, in milliseconds.
	Interval int64 `json:"interval_ms"`
	// Call is the sequence number of the operation on its node.
	Call int `json:"call"`
	// Result is a short description of the result.
	Result string `json:"result"`
	// Reason is the exit reason reported by the agent.
	Reason string `json:"reason"`
	// Time is the time when the operation first returned this result.
	Time time.Time `json:"time,omitzero"`
}

// FailCount is the number of times that a resource has failed on a node.
type FailCount struct {
	Resource string `json:"resource"`
	Node     string `json:"node"`
	// Count is the number of failures, or 1000000 after a failure that bans the resource from the node outright.
	Count int `json:"count"`
	// Threshold is the fail count at which the resource is moved off the node; 1000000 means never.
	Threshold int       `json:"threshold"`
	Last      time.Time `json:"last,omitzero"`
}

// Fencing is an entry in the fencing history.
type Fencing struct {
	Target string `json:"target"`
	// Action is one of reboot, off or on.
	Action string `json:"action"`
	// State is one of pending, success or failed.
	State string `json:"state"`
	// Cancelled is true if the state is failed only because the cluster called the fencing off.
	Cancelled bool `json:"cancelled,omitempty"`
	// By is the node that ran the fence device.
	By string `json:"by"`
	// Client is the program that requested the fencing.
	Client string `json:"client"`
	// Origin is the node from which the request came.
	Origin    string    `json:"origin"`
	Reason    string    `json:"reason"`
	Completed time.Time `json:"completed,omitzero"`
}

// Ban is a constraint that keeps a resource off a node.
type Ban struct {
	// ID is the ID of the constraint.
	ID       string `json:"id"`
	Resource string `json:"resource"`
	Node     string `json:"node"`
	Score    string `json:"score"`
	// PromotedOnly is true if the ban applies only to the promoted role.
	PromotedOnly bool `json:"promoted_only"`
}

// TicketState is the state of a ticket, which allows a site to run resources.
type TicketState struct {
	ID      string `json:"id"`
	Granted bool   `json:"granted"`
	Standby bool   `json:"standby"`
	// Since is the time when the ticket was last granted.
	Since time.Time `json:"last_granted,omitzero"`
}

// Board converts the view to a [Board], regardless of which sections are selected.
func (v *View) Board() Board {
	s := v.Status
	b := Board{
		Updated: v.Updated.UTC(), Version: s.Source.Get("admin_epoch") + "." + s.Source.Get("epoch") + "." + s.Source.Get("num_updates"),
		Quorum: s.Quorum, Maintenance: s.Options.Maintenance, StopAll: s.Options.StopAll, Danger: v.Danger,
		FencingKnown: !v.FencingUnknown,
		Nodes:        []NodeState{}, Resources: []ResourceState{}, Failures: []Operation{}, FailCounts: []FailCount{}, // in JSON no list is null
		Fencing: []Fencing{}, Bans: []Ban{}, Tickets: []TicketState{},
	}
	if dc := v.dcNode(); dc != nil {
		b.DC = dc.Name
	}
	for _, id := range s.NodesByName {
		if n := &s.Nodes[id]; v.wantsNode(n) {
			b.Nodes = append(b.Nodes, v.boardNode(n))
		}
	}
	b.Resources = append(b.Resources, v.boardResources()...)
	for _, op := range v.failures() {
		b.Failures = append(b.Failures, v.boardOperation(op))
	}
	b.FailCounts = append(b.FailCounts, v.boardFailCounts()...)
	for _, e := range v.Fencing {
		b.Fencing = append(b.Fencing, Fencing{
			Target: e.Target, Action: e.Action, State: fenceStates[e.State], Cancelled: e.State == FenceCancelled, By: e.Delegate,
			Client: e.Client, Origin: e.Origin, Reason: e.Reason, Completed: e.Completed.UTC(),
		})
	}
	for _, x := range v.bans() {
		b.Bans = append(b.Bans, Ban{ID: x.ID, Resource: x.Resource, Node: x.Node.Name, Score: x.Score.String(), PromotedOnly: x.PromotedOnly})
	}
	for _, t := range s.Tickets {
		x := TicketState{ID: t.ID, Granted: t.Granted, Standby: t.Standby}
		if seconds, err := strconv.ParseInt(t.LastGranted, 10, 64); err == nil && seconds > 0 {
			x.Since = time.Unix(seconds, 0).UTC()
		}
		b.Tickets = append(b.Tickets, x)
	}
	return b
}

func (v *View) boardNode(n *status.Node) NodeState {
	kinds := map[status.NodeKind]string{status.Member: "member", status.Remote: "remote", status.Guest: "guest", status.Ping: "ping"}
	x := NodeState{
		Name: n.Name, ID: n.ID, Kind: kinds[n.Kind], State: v.nodeState(n), Online: n.Online, Clean: !n.Unclean && !n.Unproven,
		Standby: n.Standby || n.StandbyOnFail, Maintenance: n.Maintenance, Leaving: n.Shutdown, Why: n.UncleanReason, ProofBy: n.ProofBy.UTC(),
		Attributes: map[string]string{},
	}
	for _, a := range v.attributes(n) {
		x.Attributes[a.Name] = a.Value
	}
	return x
}

// boardResources lists the configured resources. All instances of a clone's primitive go into one entry.
func (v *View) boardResources() []ResourceState {
	var all []ResourceState
	indexByID := map[string]int{}
	ev := v.Status.Evaluator()
	farm := v.farm()
	services := catalog.NewIndex(v.Status)
	var walk func(id status.ResID, in string)
	walk = func(id status.ResID, in string) {
		r := &v.Status.Resources[id]
		i, known := indexByID[r.BaseID]
		if !known {
			i = len(all)
			indexByID[r.BaseID] = i
			all = append(all, ResourceState{ID: r.BaseID, Kind: r.Kind.String(), In: in, Disabled: targetRole(r) == status.RoleStopped, Managed: r.Managed, Removed: r.Orphan, Instances: []InstanceState{}})
		}
		if r.Kind == model.Primitive {
			all[i].Agent = agent(r)
			all[i].Label = catalog.Label(ev, r)
			all[i].Spare = farm.IsSpare(r)
			all[i].Instances = append(all[i].Instances, v.boardInstances(r)...)
		}
		for _, c := range v.parts(r) {
			walk(c, r.BaseID)
		}
	}
	for _, id := range v.Status.Listing {
		if r := &v.Status.Resources[id]; v.wantsResource(r) && (!r.Orphan || r.IsActive()) {
			walk(id, "")
			top := &all[indexByID[r.BaseID]]
			if title := services.Title(r.ID); title != r.ID {
				top.Title = title
			}
			if r.Kind != model.Primitive {
				top.Labels = catalog.Labels(ev, catalog.PartOf(v.Status, id).Primitives)
			}
		}
	}
	return all
}

func (v *View) boardInstances(r *status.Resource) []InstanceState {
	x := InstanceState{ID: r.ID, Role: r.Role.String(), Doing: v.pending(r), Failed: r.Failed, Blocked: r.Blocked}
	if r.Role == status.RoleStarted && v.promotable(r) {
		x.Role = status.RoleUnpromoted.String()
	}
	if len(r.Active) == 0 {
		if n := v.soleNode(r); n != nil {
			x.Node = n.Name
		}
		return []InstanceState{x}
	}
	var all []InstanceState
	for _, name := range v.names(r.Active) {
		x.Node = name
		if n, ok := v.Status.Node(name); ok {
			lag, _ := lagOf(r, n)
			x.Lag = lag.Seconds
		}
		all = append(all, x)
	}
	return all
}

func (v *View) boardOperation(op operation) Operation {
	x := Operation{Resource: op.Key, Node: op.Node, Operation: op.Task, Interval: op.Interval, Call: op.Call, Result: v.codeText(op.Code), Reason: op.Reason, Time: op.Changed.UTC()}
	if resource, _, _, ok := transition.SplitOpKey(op.Key); ok {
		x.Resource = resource
	}
	if op.Status != resources.StatusDone {
		x.Result = statusText(op.Status)
	}
	return x
}

// Operations returns the operation history of all online nodes, by node, resource and call.
func (v *View) Operations() []Operation {
	all := []Operation{}
	ev := v.Status.Evaluator()
	for _, n := range v.reportingNodes() {
		for _, h := range v.history(n, ev) {
			for _, op := range h.Ops {
				all = append(all, v.boardOperation(op))
			}
		}
	}
	return all
}

func (v *View) boardFailCounts() []FailCount {
	var all []FailCount
	ev := v.Status.Evaluator()
	for _, n := range v.reportingNodes() {
		for _, h := range v.history(n, ev) {
			if h.Fails > 0 {
				all = append(all, FailCount{Resource: h.ID, Node: n.Name, Count: int(h.Fails), Threshold: int(h.Threshold), Last: h.LastFail.UTC()})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b FailCount) int { return status.CompareNames(a.Node, b.Node) })
	return all
}
