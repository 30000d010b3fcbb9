// Package placement decides where each resource of a cluster goes, and in which role.
//
// Place is a pure function of a [status.Status]: the same status gives the same placement, scores and their order included.
// DESIGN.md draws its stages.
package placement

import (
	"maps"
	"slices"
	"time"

	"systole/crm/model"
	"systole/crm/score"
	"systole/crm/status"
)

// Placement says where every primitive will be and in which role.
type Placement struct {
	// Node is indexed by ResID: the node chosen for a primitive, NoNode if none. Collectives have none.
	Node []status.NodeID
	// Role is indexed by ResID: the role it is to have there.
	Role []status.Role
	// Capacities are the utilization lines of the run, in order (crm_simulate -U).
	Capacities []CapacityRecord
	// Order are the top-level resources by priority and, where capacity counts, by how much each wants its place.
	Order []status.ResID
	// Compared are the nodes in the order in which that is compared; none unless capacity counts.
	Compared []status.NodeID
	// Instances are, by ResID of a clone, its instances in the order in which they chose, for promotion or for a place.
	Instances [][]status.ResID
	// Frozen is indexed by ResID: a lost ticket with loss-policy freeze makes it stay as it is, unmanaged and blocked.
	Frozen []bool
	// Fence are the nodes that a lost ticket with loss-policy fence wants fenced.
	Fence []Fencing
	// Discovery is by resource, nil for those that may be looked for everywhere.
	Discovery map[status.ResID]Discovery
	// Bonds are the colocations, between the resources that their constraints name, in the order of the configuration.
	Bonds []Bond
	// RecheckBy is the next moment at which a rule may lead to another placement; zero if never.
	RecheckBy time.Time
	// Wishes are what made the scores, in order; none without Options.Notes.
	Wishes []Wish

	s      *status.Status
	tables []table // what each resource thinks of each node, so far
	scores []record
}

// Options say what a run is for.
type Options struct {
	// Notes keeps the source of every score, for Explain.
	Notes bool
	// Memory is that of the status; may be nil.
	Memory *status.Memory
	// Others stand for resources that share the cluster and are not in the status.
	Others Others

	pinned *Placement // what stays in that placement has infinite stickiness; may be nil
}

// Wish is one thing that speaks for or against a node.
type Wish struct {
	Resource status.ResID
	Node     status.NodeID
	Score    int32
	// Source says what made it: a constraint's id, "stickiness", a failure…
	Source string
	// Reason is the same as a value.
	Reason Reason
}

// Fencing is a node to be fenced, and why.
type Fencing struct {
	Node   status.NodeID
	Reason string
}

// PromotionScore is the stage of the records of promotion scores.
const PromotionScore = "promotion score"

// The stages of score records. The names are fixed: other programs read them.
const (
	stagePrimitive = "pcmk__primitive_assign"
	stageGroup     = "pcmk__group_assign"
	stageClone     = "pcmk__clone_assign"
	stageBundle    = "pcmk__bundle_assign"
)

// ScoreRecord is one line of crm_simulate -s: what a stage made of a resource on a node.
type ScoreRecord struct {
	// Stage is the field's name of the place, or [PromotionScore].
	Stage    string
	Resource status.ResID
	// Node is NoNode for an inactive instance's promotion score.
	Node  status.NodeID
	Score int32
}

// record is the table of a resource at a stage, or one promotion score.
type record struct {
	ScoreRecord
	table table
}

// Scores are all that were considered, in the order in which they were (crm_simulate -s).
func (p *Placement) Scores() (out []ScoreRecord) {
	for _, r := range p.scores {
		if r.table == nil {
			out = append(out, r.ScoreRecord)
			continue
		}
		for _, n := range p.s.NodesByName {
			if r.table[n] != absent {
				out = append(out, ScoreRecord{r.Stage, r.Resource, n, r.table[n]})
			}
		}
	}
	return out
}

// Considered tells whether a resource could be on a node, wanted there or not: in an opt-in cluster only where a constraint says so.
func (p *Placement) Considered(r status.ResID, n status.NodeID) bool { return p.tables[r][n] != absent }

// Managed tells whether the cluster may start and stop a resource. Without a fence device it may touch nothing.
func (p *Placement) Managed(r status.ResID) bool {
	return p.s.Resources[r].Managed && !p.Frozen[r] && !p.s.LacksFencing()
}

// Place decides about all resources.
func Place(s *status.Status, options Options) *Placement {
	due := s.DueRetries()
	if len(due) == 0 {
		return placeAll(s, options)
	}
	if options.Others != nil {
		options.Others.Unsure()
	}
	t := tryRetries(s, options.Memory, due)
	options.pinned = t.options.pinned
	return placeAll(s.WithOnly(t.allowed), options)
}

// Status is the one that was placed. It lacks the retries that would move something.
func (p *Placement) Status() *status.Status { return p.s }

func placeAll(s *status.Status, options Options) *Placement {
	p := newRun(s, options)
	p.wishes()
	p.translate()
	p.capacities("Original")
	for _, t := range p.turns() {
		if options.Others != nil {
			options.Others.Turn(*t)
		}
		p.visit(t.Resource)
	}
	p.capacities("Remaining")
	p.roles()
	p.RecheckBy = p.ev.RecheckBy
	return p.Placement
}

// run is one run of Place. Every table is indexed by ResID or NodeID.
type run struct {
	*Placement
	options Options
	ev      *status.Evaluator

	usable []bool // nodes that can take resources; placing a connection changes its node's entry
	state  []state
	chosen []int32          // the score with which a primitive got its node
	load   []int32          // primitives placed on each node so far
	free   []map[string]int // capacity left on each node

	made            map[*model.Resource]status.ResID // what has become of the resources that constraints can name
	obeyed, pulling [][]*Bond                        // the bonds that bear on a resource's choice as dependent and as primary, most important first
	claims          []int32                          // what an instance has to say for being promoted; in the end with what all others say for its node
	ranks           []ranks                          // of the instances of a clone
	enough          []bool                           // clones that have as many instances placed as they may
	staying         bool                             // an instance tries to stay: among equal nodes its own is the best
	crowded         bool                             // no node has room for a resource and all that has to be with it
	gathered        map[*Bond]*gathered              // while the instances of a clone choose
	promotedWishes  []Wish                           // locations for role Promoted
	asked           []bool                           // primitives for which others have looked for room
	noPromotion     []bool                           // clones whose promotion needs a ticket that is lost
}

// state says how far a resource's placement is.
type state uint8

const (
	waiting state = iota
	placing
	placed
)

func newRun(s *status.Status, options Options) *run {
	n := len(s.Resources)
	p := &run{
		Placement: &Placement{
			Node: slices.Repeat([]status.NodeID{status.NoNode}, n), Role: make([]status.Role, n), Frozen: make([]bool, n),
			Instances: make([][]status.ResID, n), s: s, tables: make([]table, n),
		},
		options: options, ev: s.Evaluator(), state: make([]state, n), chosen: make([]int32, n), load: make([]int32, len(s.Nodes)),
		claims: make([]int32, n), ranks: make([]ranks, n), enough: make([]bool, n), noPromotion: make([]bool, n), asked: make([]bool, n),
	}
	p.ev.Memory = options.Memory
	for i := range s.Nodes {
		p.usable = append(p.usable, usable(&s.Nodes[i]))
		p.free = append(p.free, map[string]int{})
		maps.Copy(p.free[i], s.Nodes[i].Utilization)
	}
	return p
}

// usable tells whether a node can take resources. A guest need not be up yet: it will be by then.
func usable(n *status.Node) bool {
	return !closed(n) && !n.Unclean && (n.Online || n.Kind == status.Guest)
}

// closed tells of a node that is to take nothing, whatever its state.
func closed(n *status.Node) bool {
	return n.Shutdown || n.Pending || n.Standby || n.StandbyOnFail || n.Maintenance || n.Kind == status.Ping
}

// visit places a resource at its turn, or for a clone that waits for it. The field shows a bundle at every visit.
func (p *run) visit(r status.ResID) {
	if p.state[r] == placed && p.s.Resources[r].Kind == model.Bundle {
		p.recordBundle(r)
	}
	p.place(r)
}

// place decides about the outermost resource that holds r, unless that was begun before: members and instances are never placed
// alone. Where colocations form a circle, it returns while the resource at which the circle closes has no place yet.
func (p *run) place(r status.ResID) {
	if r = p.outermost(r); p.state[r] == waiting {
		defer func(was bool) { p.staying = was }(p.staying)
		p.staying = false // that is about the container which waits for r
		p.settle(r)
	}
}

// settle decides about a resource with all that is in it, if there is one and it was not decided about before.
func (p *run) settle(r status.ResID) {
	if r == status.NoRes || p.state[r] == placed {
		return
	}
	p.state[r] = placing
	switch p.s.Resources[r].Kind {
	case model.Primitive:
		p.choose(r)
	case model.Group:
		p.group(r)
	case model.Clone:
		p.clone(r)
	case model.Bundle:
		p.bundle(r)
	}
	p.state[r] = placed
}

func (p *run) outermost(r status.ResID) status.ResID {
	for p.s.Resources[r].Parent != status.NoRes {
		r = p.s.Resources[r].Parent
	}
	return r
}

// group places the members one after the other; the bonds between them keep them together.
func (p *run) group(g status.ResID) {
	p.record(stageGroup, g)
	for _, m := range p.s.Resources[g].Children {
		p.record(stageGroup, m)
	}
	for _, m := range p.s.Resources[g].Children {
		p.settle(m)
	}
}

// record notes a resource's present table for crm_simulate -s.
func (p *run) record(stage string, r status.ResID) {
	if !p.s.Resources[r].Orphan {
		p.scores = append(p.scores, record{ScoreRecord{Stage: stage, Resource: r}, slices.Clone(p.tables[r])})
	}
}

// add lets a wish count in a resource's table, and notes where it came from.
func (p *run) add(r status.ResID, n status.NodeID, points int32, source Reason) {
	p.tables[r][n] = sum(p.tables[r][n], points)
	p.note(r, n, points, source)
}

func (p *run) note(r status.ResID, n status.NodeID, points int32, source Reason) {
	if p.options.Notes && points != 0 && p.tables[r][n] != absent {
		p.Wishes = append(p.Wishes, Wish{Resource: r, Node: n, Score: points, Source: source.Text, Reason: source})
	}
}

// table is what a resource thinks of each node. A node that is not in it can never be chosen.
type table []int32

const (
	absent   = -1 << 31 // the node is not in the table
	banned   = int32(score.MinusInfinity)
	infinity = int32(score.Infinity)
)

// sum adds scores; a node that is not in the table stays out.
func sum(a, b int32) int32 {
	if a == absent || b == 0 {
		return a
	}
	return int32(score.Score(a).Add(score.Score(b)))
}
