// Package analyze implements "crm analyze failures". For every loss of one or two nodes, and every failure of a resource, it
// runs the scheduler on the cluster that would be left, and reports what stops, moves, or has no spare node.
//
// It is pure. A [Study] may be shared by many goroutines, each with its own [Planner]. To save time, a Planner schedules only
// the independent parts of the cluster that a scenario affects. A part is a set of resources that constraints tie together.
package analyze

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/quorum"
	"systole/crm/control/controller"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// settleRounds is how many simulated transitions the cluster may take to become idle before it is studied.
const settleRounds = 10

type Options struct {
	// Depth is how many nodes are lost together at most: 1 or 2.
	Depth int
	// KeepQuorum pretends that quorum is never lost, as for clusters with other rules than a majority of nodes.
	KeepQuorum bool
	// Targets has, for each fence device that can fence only one node, that node.
	Targets map[string]string
	// Means describes how the nodes can fence each other, if they are a pair (a cluster with two voting nodes).
	Means pair.Means
	// Devices, Voters and Auxiliaries are those of [forecast.Facts].
	Devices     forecast.Devices
	Voters      quorum.Voters
	Auxiliaries []string
}

// Study holds an idle cluster and its current placement, against which each [Scenario] is compared.
type Study struct {
	root    *cib.Element
	now     time.Time
	options Options
	nodes   []string // members that are online, in order of name
	unused  []string // remote nodes and guests without a status, whose loss cannot be written into it
	current layout
	indexOf map[string]int // the index in current.names, by resource name
	parts   *partition     // nil if the cluster is not divided
	waits   []Wait
	rideOut *RideOut
	leftOut []string       // failures that are not analyzed, as phrases for the report
	pair    *pair.Settings // nil unless the cluster has two voting nodes
	devices []string       // the fence devices

	cluster       *forecast.Cluster
	blockers      map[string]forecast.Cause // by node, why the survivors could not prove that the node is off after its loss
	ignoresQuorum bool
}

// Wait is a failover delay in a cluster without fencing. The listed resources start elsewhere only after the lost node
// is certain to have stopped them.
type Wait struct {
	Node string `json:"node"`
	// Bound is the length of the delay, including the ride-out, such as "24.03s".
	Bound     string   `json:"bound"`
	Resources []string `json:"resources"`
}

// readWaits computes the failover delays from the stop times that the nodes have recorded in the CIB.
func readWaits(root *cib.Element, now time.Time) (out []Wait) {
	if options.Read(root.Child("configuration"), now).Fencing() {
		return nil
	}
	for r := range command.RecordsIn(root) {
		if slow := r.SlowToStop(); r.Promise.GiveUp > 0 && len(slow) > 0 {
			bound := r.Promise.GiveUp + lease.Stretch(r.Promise.RideOut.Span).Round(10*time.Millisecond)
			out = append(out, Wait{Node: r.Name, Bound: bound.String(), Resources: slow})
		}
	}
	return out
}

// New prepares a study of a CIB. It first simulates any pending transitions, so that the cluster is idle.
func New(root *cib.Element, now time.Time, o Options) (*Study, error) {
	if o.Depth < 1 || o.Depth > 2 {
		return nil, fmt.Errorf("invalid depth %d: expected 1 or 2 (the number of nodes that fail at the same time)", o.Depth)
	}
	waits := readWaits(root, now)
	rounds := planner.Settle(root, now, settleRounds)
	last := rounds[len(rounds)-1]
	root, plan := last.CIB, last.Plan
	if !last.Idle() { // the cluster did not settle, so plan once more from its last state
		plan = planner.Make(status.Unpack(root, now), scheduler.Options{PlanOnly: true}).Result
	}
	s := &Study{root: root, now: now, options: o, current: layoutOf(plan), indexOf: map[string]int{}, waits: waits}
	for i, name := range s.current.names {
		s.indexOf[name] = i
	}
	for i := range plan.Status.Resources {
		if r := &plan.Status.Resources[i]; r.FenceDevice && !slices.Contains(s.devices, r.BaseID) {
			s.devices = append(s.devices, r.BaseID)
		}
	}
	for _, id := range plan.Status.NodesByName {
		n := &plan.Status.Nodes[id]
		if n.Kind == status.Remote {
			s.leftOut = append(s.leftOut, "the loss of remote node "+n.Name+" (only a failure of its connection is analyzed)")
		}
		if n.IsRemote() && n.State == nil {
			s.unused = append(s.unused, n.Name)
		}
		if n.Kind != status.Member {
			continue
		}
		if n.Online && !n.Unclean {
			s.nodes = append(s.nodes, n.Name)
		}
	}
	for _, id := range plan.Status.Listing {
		if r := &plan.Status.Resources[id]; r.Bundle != nil && r.Bundle.Member != status.NoRes {
			s.leftOut = append(s.leftOut, "resource failures inside the containers of "+r.ID+" (only failures of the containers themselves are analyzed)")
		}
	}
	var err error
	if s.cluster, err = s.readForecast(plan.Status); err != nil {
		return nil, err
	}
	if s.cluster.Pair() != nil && !o.KeepQuorum {
		s.pair = new(pair.Configure(root, now))
		if s.pair.Takeover != pair.Everything || s.pair.Deadline > 0 { // the takeover then does not wait for the recorded stop times
			s.waits = nil
		}
	}
	s.findBlockers(plan.Status)
	s.rideOut = s.readRideOut()
	s.divide(plan)
	return s, nil
}

// divide splits the cluster into parts and sets s.parts. As a self-check it plans a scenario without any failure: if that moves a
// resource, the parts are not really independent, and s.parts stays nil.
func (s *Study) divide(plan *scheduler.Result) {
	if s.parts = divide(s.root, plan, s.current, s.now); s.parts == nil {
		return
	}
	p := s.Planner()
	results, err := p.planParts(Scenario{})
	moved := func(a assignment) bool { return !a.same(s.current.at[s.current.names[a.name]]) }
	if err != nil || slices.ContainsFunc(p.assignments(results), moved) {
		s.parts = nil
	}
}

// Scenario is one thing that may go wrong.
type Scenario struct {
	// Lost are the nodes that are lost simultaneously in this scenario.
	Lost []string `json:"lost,omitempty"`
	// Failed is the resource that fails permanently on one node in this scenario: its monitor reports an error, and
	// restarting it on that node fails too.
	Failed string `json:"failed,omitempty"`
	// On is the node on which the resource fails.
	On string `json:"on,omitempty"`
}

// String returns a phrase such as "loss of a, b" or "failure of web on a".
func (s Scenario) String() string {
	var parts []string
	if s.Failed != "" {
		parts = append(parts, "failure of "+s.Failed+" on "+s.On)
	}
	if len(s.Lost) > 0 {
		parts = append(parts, "loss of "+strings.Join(s.Lost, ", "))
	}
	return strings.Join(parts, ", then ")
}

// Scenarios lists all scenarios to run, in the order of the report. Losses of two nodes are included even at depth 1: a resource
// counts as unprotected after the loss of one node if it stops when a second node is lost.
func (s *Study) Scenarios() []Scenario {
	var out []Scenario
	for _, n := range s.nodes {
		out = append(out, Scenario{Lost: []string{n}})
	}
	for i, n := range s.nodes {
		for _, m := range s.nodes[i+1:] {
			out = append(out, Scenario{Lost: []string{n, m}})
		}
	}
	for _, name := range s.current.names {
		for _, n := range s.current.at[name].nodes {
			out = append(out, Scenario{Failed: name, On: n})
		}
	}
	return out
}

// Outcome is the predicted result of one failure scenario.
type Outcome struct {
	Scenario
	// Quorum is true if the remaining nodes have quorum.
	Quorum bool `json:"quorum"`
	// Stops are the resources that would no longer run anywhere.
	Stops []string `json:"stops,omitempty"`
	// Demotes are the resources that would no longer have a promoted instance.
	Demotes []string `json:"demotes,omitempty"`
	Moves   []Move   `json:"moves,omitempty"`
	// Promotes are the promoted roles that would move to other nodes.
	Promotes []Move `json:"promotes,omitempty"`
	// Unprotected are the resources that would stop if one more node were lost. They are calculated only for scenarios in
	// which a single node or resource fails.
	Unprotected []string `json:"unprotected,omitempty"`
}

// Move is a resource, or its promoted role, that would move to different nodes.
type Move struct {
	Resource string   `json:"resource"`
	From     []string `json:"from,omitempty"`
	To       []string `json:"to"`
}

// assignment says where one resource runs after a scenario.
type assignment struct {
	name int // the index in Study.current.names
	places
}

func (p places) same(o places) bool {
	return slices.Equal(p.nodes, o.nodes) && slices.Equal(p.promoted, o.promoted)
}

// Run predicts the outcome of one of the [Study.Scenarios]. After a resource failure, it also simulates the loss of the node to
// which the resource has moved. If the resource then runs nowhere, it is reported as unprotected.
func (p *Planner) Run(sc Scenario) (Outcome, error) {
	o := Outcome{Scenario: sc, Quorum: p.quorum(sc)}
	results, assignments, err := p.plan(sc)
	if err != nil {
		return Outcome{}, err
	}
	p.fillOutcome(results, assignments, &o)
	if sc.Failed == "" {
		return o, nil
	}
	newNodes := p.locate(results, assignments, sc.Failed).nodes
	secondLoss := Scenario{Failed: sc.Failed, On: sc.On, Lost: newNodes}
	if len(newNodes) != 1 || !p.quorum(secondLoss) || slices.Contains(p.unused, newNodes[0]) {
		return o, nil
	}
	survives, err := p.survives(secondLoss)
	if err != nil {
		return Outcome{}, err
	}
	if !survives {
		o.Unprotected = []string{sc.Failed}
	}
	return o, nil
}

// survives reports whether the failed resource of a scenario runs anywhere afterwards. Planning without proof always takes the
// whole cluster, so it comes last: a resource that has no place with proof has none without it. That is the usual case in a pair.
func (p *Planner) survives(sc Scenario) (bool, error) {
	results, assignments, err := p.planWithProof(sc)
	if err != nil || len(p.locate(results, assignments, sc.Failed).nodes) == 0 {
		return false, err
	}
	if !p.lacksProof(sc) {
		return true, nil
	}
	assignments, err = p.planWithoutProof(sc)
	return err == nil && len(p.locate(nil, assignments, sc.Failed).nodes) > 0, err
}

// locate returns where the failed resource runs, given the results of [Planner.plan].
func (p *Planner) locate(results []partResult, assignments []assignment, name string) places {
	n := p.indexOf[name]
	if assignments != nil {
		return assignments[n].places
	}
	return p.places(results[0], p.parts.all[results[0].part].indexOf(n))
}

// plan schedules a scenario. It returns either the results of the affected parts, beginning with the part of the failed
// resource, or, if the whole cluster had to be scheduled, the assignments of all resources.
func (p *Planner) plan(sc Scenario) ([]partResult, []assignment, error) {
	if p.lacksProof(sc) {
		assignments, err := p.planWithoutProof(sc)
		return nil, assignments, err
	}
	return p.planWithProof(sc)
}

// planWithProof is [Planner.plan] if the lost nodes are known to be off.
func (p *Planner) planWithProof(sc Scenario) ([]partResult, []assignment, error) {
	if p.parts != nil {
		if results, err := p.planParts(sc); !errors.Is(err, errNotIndependent) {
			return results, nil, err
		}
	}
	assignments, err := p.planWhole(sc)
	return nil, assignments, err
}

// planWhole runs the scheduler on the whole cluster.
func (s *Study) planWhole(sc Scenario) ([]assignment, error) {
	root, err := s.inject(s.root, sc)
	if err != nil {
		return nil, err
	}
	after := layoutOf(planner.Make(status.Unpack(root, s.now), scheduler.Options{PlanOnly: true}).Result)
	out := make([]assignment, len(s.current.names))
	for i, name := range s.current.names {
		out[i] = assignment{i, after.at[name]}
	}
	return out, nil
}

func (s *Study) quorum(sc Scenario) bool {
	return s.options.KeepQuorum || s.cluster.Quorate(sc.Lost...)
}

// inject returns a copy of a CIB in which the scenario's failures have just happened.
func (s *Study) inject(root *cib.Element, sc Scenario) (*cib.Element, error) {
	if sc.Failed != "" {
		root = withFailure(root, s.current.at[sc.Failed].as[sc.On], sc.On, s.now)
	}
	var changes []simulate.Change
	for _, n := range sc.Lost {
		changes = append(changes, simulate.Change{Kind: simulate.NodeFail, Value: n})
	}
	if len(sc.Lost) > 0 && !s.quorum(sc) {
		changes = append(changes, simulate.Change{Kind: simulate.Quorum, Value: "0"})
	}
	root, _, err := simulate.Inject(root, changes, s.now)
	return root, err
}

// withFailure returns a copy of a CIB in which a resource has failed on a node, and cannot be restarted there.
func withFailure(root *cib.Element, name, node string, now time.Time) *cib.Element {
	doc, err := cib.FromRoot(root)
	if err != nil {
		return root
	}
	key := transition.Key{Action: 1, TargetRC: resources.OK, UUID: controller.NoTransition}
	next, _ := command.Apply(doc, command.Entry{Kind: command.KindResult, Time: now, Results: []command.Result{{
		Node: node, Resource: name, Operation: string(resources.ActionMonitor), IntervalMS: monitorInterval(root, name, node), RC: int(resources.ErrGeneric),
		Call: latestCall, Key: key.String(), LastChange: now, Failure: command.Fatal,
	}}})
	return next.Root()
}

// monitorInterval returns the interval in milliseconds of a resource's monitor on a node, or the usual 10 s without one.
func monitorInterval(root *cib.Element, name, node string) int64 {
	for r := range command.RecordsIn(root) {
		if r.Name != node {
			continue
		}
		for op := range r.History(name).Operations() {
			if op.Interval() > 0 {
				return op.Interval().Milliseconds()
			}
		}
	}
	return 10_000
}

// latestCall is a call ID that is higher than any real one.
const latestCall = 1 << 30

// fillOutcome records in o how the results of [Planner.plan] differ from the current placement.
func (p *Planner) fillOutcome(results []partResult, assignments []assignment, o *Outcome) {
	if len(o.Lost) > p.options.Depth { // beyond the requested depth only stops matter, so skip the parts in which all runs
		results = slices.DeleteFunc(slices.Clone(results), func(f partResult) bool {
			return !slices.ContainsFunc(f.placements, func(s slotPlacement) bool { return len(s.nodes) == 0 })
		})
	}
	singlePart := len(results) == 1
	if singlePart && p.cached.matches(results[0]) {
		o.Stops, o.Demotes, o.Moves, o.Promotes = p.cached.Stops, p.cached.Demotes, p.cached.Moves, p.cached.Promotes
		return
	}
	if results != nil {
		assignments = p.assignments(results)
	}
	p.compare(assignments, o)
	if singlePart {
		p.cached = cachedOutcome{results[0], *o}
	}
}

// cachedOutcome is the last outcome that involved only one part. A group that moves as a whole has the same outcome
// whichever member fails, so it is computed only once.
type cachedOutcome struct {
	partResult
	Outcome
}

// matches reports whether the cached outcome is valid for f: both have the same placement, and the part moves as a whole.
func (t *cachedOutcome) matches(f partResult) bool {
	return t.part == f.part && t.vertex == f.vertex && slices.Equal(t.nodes, f.nodes) &&
		!slices.ContainsFunc(f.placements, func(s slotPlacement) bool { return !slices.Equal(s.nodes, f.placements[0].nodes) })
}

// compare adds to o the stops, demotions, moves and promotions that lead from the current placement to after.
func (s *Study) compare(after []assignment, o *Outcome) {
	for _, next := range after {
		name := s.current.names[next.name]
		was := s.current.at[name]
		switch {
		case len(next.nodes) == 0:
			o.Stops = append(o.Stops, name)
			continue
		case len(was.promoted) > 0 && len(next.promoted) == 0:
			o.Demotes = append(o.Demotes, name)
		}
		if to := without(next.nodes, was.nodes); len(to) > 0 {
			o.Moves = append(o.Moves, Move{Resource: name, From: without(was.nodes, next.nodes), To: to})
		}
		if to := without(next.promoted, was.promoted); len(to) > 0 {
			o.Promotes = append(o.Promotes, Move{Resource: name, From: without(was.promoted, next.promoted), To: to})
		}
	}
}

func without(list, gone []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(gone, s) })
}

// layout says where resources will run: configured primitives, and bundles as a whole.
type layout struct {
	names []string // those that run, in the order of the configuration
	at    map[string]places
}

// places lists the nodes on which one resource runs, and those on which it is promoted.
type places struct {
	nodes, promoted []string          // in order of name
	as              map[string]string // by node, the resource's ID in that node's operation history, such as web:1
}

// layoutOf extracts the placement from a scheduler run.
func layoutOf(r *scheduler.Result) layout {
	p := layout{at: map[string]places{}}
	s, goes := r.Status, r.Goes()
	for i := range s.Resources {
		rsc := &s.Resources[i]
		switch {
		case rsc.Kind == model.Bundle:
			for _, rep := range rsc.Bundle.Replicas {
				if runs(s, goes, rep.Member) {
					p.put(r, rsc.ID, &s.Resources[rep.Container], goes[rep.Container], rep.Member)
				}
			}
		case rsc.Kind != model.Primitive, rsc.Orphan, s.Bundled(rsc.Index):
		case rsc.RemoteConnection && rsc.Container != status.NoRes: // a guest is represented by its container
		default:
			p.put(r, rsc.BaseID, rsc, goes[i], rsc.Index)
		}
	}
	for name, x := range p.at {
		slices.SortFunc(x.nodes, status.CompareNames)
		slices.SortFunc(x.promoted, status.CompareNames)
		x.nodes, x.promoted = slices.Compact(x.nodes), slices.Compact(x.promoted)
		p.at[name] = x
	}
	return p
}

// put records that the resource called name runs on node n. It counts as promoted if the resource role is promoted. That is rsc
// itself or, for a bundle, the primitive inside the container.
func (p *layout) put(r *scheduler.Result, name string, rsc *status.Resource, n status.NodeID, role status.ResID) {
	if n == status.NoNode {
		return
	}
	x, known := p.at[name]
	if !known {
		p.names = append(p.names, name)
		x.as = map[string]string{}
	}
	node := r.Status.Nodes[n].Name
	x.nodes, x.as[node] = append(x.nodes, node), rsc.HistoryName()
	if role != status.NoRes && r.Placement.Role[role] == status.RolePromoted {
		x.promoted = append(x.promoted, node)
	}
	p.at[name] = x
}

// runs reports whether a resource and all its children get a node. It is true for NoRes, the member of a bundle without a
// primitive.
func runs(s *status.Status, goes []status.NodeID, id status.ResID) bool {
	if id == status.NoRes {
		return true
	}
	for _, c := range s.Resources[id].Children {
		if !runs(s, goes, c) {
			return false
		}
	}
	return s.Resources[id].Kind != model.Primitive || goes[id] != status.NoNode
}
