// Package actions plans the actions that take a cluster from its current state to a placement, and their order. It
// creates candidate actions (steps), links them by dependencies (relations), and solves which steps are needed and
// which are impossible.
package actions

import (
	"slices"
	"time"

	"systole/crm/config/model"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// Input is the current state of the cluster and the placement to be reached.
type Input struct {
	Status *status.Status
	*placement.Placement
	Sanitized, PlanOnly bool // these fields are described in scheduler.Options
	TransitionID        int
	Memory              *status.Memory
}

// Action is one action that the planner has considered. It happens only if InGraph is true.
type Action struct {
	ID             transition.ActionID
	Key, Task      string
	IntervalMillis uint32
	Resource       status.ResID  // NoRes for actions on nodes
	Node           status.NodeID // NoNode for most pseudo-actions
	Optional       bool          // nothing needs it
	Runnable       bool
	Pseudo         bool // it runs nothing, and only orders other actions
	InGraph        bool
	Reason         string                // why the action is required, or why it cannot run; "" if unknown
	Cause          transition.ActionID   // the action that made this one needed or impossible; 0 for none
	Before         []transition.ActionID // the actions that must finish first
}

// Change is one line of the transition summary.
type Change struct {
	// Verb is Start, Stop, Move, Restart, Recover, Reload, Promote, Demote, Re-promote, Migrate or Fence (reboot)…
	Verb string
	// Subject is the resource's name or, for actions on nodes, the node's.
	Subject  string
	Resource status.ResID
	// Detail is the text in parentheses: "node1 -> node2", "Stopped -> Promoted node1"; "" for actions on nodes.
	Detail string
	// Reason is the text after "due to"; for actions on nodes it is quoted. "" for none.
	Reason  string
	Blocked bool
	// Awaits names a failed, unmanaged resource that blocks this start, or is "".
	Awaits string
	// From and To are the nodes on which the resource is and will be; "" for none. The target of a fencing is in To.
	From, To string
	// FenceAction is reboot, off or on; "" for a resource.
	FenceAction string
	// Unplaced is true if the only reason is that the resource has no node.
	// With names the colocated resource that blocks it.
	Unplaced bool
	With     string
}

// Plan is every action considered, those that will not happen included, and the summary.
type Plan struct {
	Actions []Action // in order of creation; an action's ID is its index plus one
	Changes []Change // the transition summary, in the order printed
}

// Result is what is to be done.
type Result struct {
	Plan  *Plan
	Graph *transition.Graph // nil with PlanOnly
	// RecheckBy is the next moment at which the same CIB may lead to another plan; zero if never.
	RecheckBy time.Time
}

// planner holds the plan while it is built. Each stage of [Make] fills in its part, and no later stage changes that.
type planner struct {
	in Input
	s  *status.Status
	ev *status.Evaluator

	// node is the planned node by ResID: the placement, minus the instances that unplaceUnpaired has removed.
	node []status.NodeID

	steps     []step
	stepsOf   [][]stepID // the steps of each resource
	relations []relation
	moves     []move     // by resource
	fences    []stepID   // by node
	nodePlans []nodePlan // by node
	// fenced and leaving are the fencings and shutdowns that will happen.
	fenced, leaving []stepID
	reloads         []stepID // candidates for reload-agent, decided after solve
	unfences        []stepID // by node: its unfencing step
	loadStopped     []stepID // by node: its load_stopped step; nil if utilization does not count
	orders          []order  // the order constraints

	// These are for the notifications of clones with notify=true.
	lists  map[status.ResID]map[string]string // by clone: the cached result of notifyLists
	rounds map[notifyKey]round                // the milestones before and after the clone's actions
}

// freeze marks as unmanaged, in a copy of the status, the primitives that the placement has left alone: those that a
// lost ticket freezes, and all of them while fencing is enabled without a device.
func (in *Input) freeze() {
	needsChange := func(r status.Resource) bool { return in.Frozen[r.Index] || r.Managed != in.Managed(r.Index) }
	if !slices.ContainsFunc(in.Status.Resources, needsChange) {
		return // the usual case needs no copy
	}
	s := *in.Status
	s.Resources = slices.Clone(s.Resources)
	for i := range s.Resources {
		if r := &s.Resources[i]; r.Kind == model.Primitive {
			r.Managed, r.Blocked = in.Managed(r.Index), r.Blocked || in.Frozen[i]
		}
	}
	in.Status = &s
}

// Make decides what is done, and in which order. Its four stages each use the results of those before. Within a stage
// the order matters too, because steps get their action IDs in the order of their creation.
func Make(in Input) *Result {
	in.freeze()
	p := newPlanner(in)

	// 1. Read the inputs: nodes to fence, operations that the history calls for, orders, and changed definitions.
	p.decideFencing()
	p.addStepsFromHistory()
	p.readOrders()
	p.unplaceUnpaired()
	p.addLoadStopped()
	p.addUnfencing()
	p.checkDefinitions()
	p.addProbes()
	p.forgetFailures()
	p.fenceConnections()

	// 2. Create the steps of each resource.
	for _, r := range in.Order {
		p.addResourceSteps(&p.s.Resources[r])
	}
	p.fenceAndShutDown()

	// 3. Relate the steps to each other, and solve which are needed and which impossible.
	p.eachResource(p.orderAfterFencing)
	p.eachResource(p.orderAroundConnections)
	p.notifyOfFencing()
	p.eachResource(p.orderGroup)
	p.applyOrders()
	p.orderColocated()
	p.eachResource(p.orderAfterContainer)
	p.eachResource(p.orderAfterUnfencing)
	p.eachResource(p.orderAfterProbes)
	for _, r := range in.Order {
		p.addMemberPlaceholders(&p.s.Resources[r])
	}
	p.eachResource(p.addGroupPromotions)
	p.addHostPlaceholders()
	p.solve()

	// 4. Add what depends on the solution.
	p.addReloads()
	p.waitForProbes()
	p.eachResource(p.waitWithoutMilestone)
	p.eachResource(p.notifyInstances)
	return p.write()
}

func newPlanner(in Input) *planner {
	s := in.Status
	p := &planner{
		in: in, s: s, ev: s.Evaluator(),
		node:      slices.Clone(in.Node),
		steps:     make([]step, 0, 4*len(s.Resources)),      // a typical size
		relations: make([]relation, 0, 16*len(s.Resources)), // likewise
		stepsOf:   make([][]stepID, len(s.Resources)),
		moves:     make([]move, len(s.Resources)),
		fences:    slices.Repeat([]stepID{noStep}, len(s.Nodes)),
		unfences:  slices.Repeat([]stepID{noStep}, len(s.Nodes)),
		lists:     map[status.ResID]map[string]string{},
		rounds:    map[notifyKey]round{},
	}
	p.ev.BundleHost, p.ev.Memory = p.bundleHost, in.Memory
	return p
}

// bundleHost returns the node on which the container behind a bundle's connection is or will be.
func (p *planner) bundleHost(r status.ResID) (string, bool) {
	if c := p.s.Resources[r].Container; c != status.NoRes {
		r = c
	}
	const preferCurrent = false // rules must see the planned node
	host := p.hostOf(r, preferCurrent)
	return host, host != ""
}

func (p *planner) eachResource(f func(*status.Resource)) {
	for i := range p.s.Resources {
		f(&p.s.Resources[i])
	}
}
