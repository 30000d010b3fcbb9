// Package placement decides where each resource of a cluster goes, and in which role.
//
// Place is a pure function of a [status.Status]: the same status gives the same placement, scores and their order included.
// DESIGN.md draws its stages.
package placement

import (
	"maps"
	"slices"
	"time"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// Placement says where every primitive will be and in which role.
type Placement struct {
	Node       []status.NodeID  // by ResID: the node chosen for a primitive; NoNode if none, and for a group, clone or bundle
	Role       []status.Role    // by ResID: the planned role
	Capacities []CapacityRecord // the utilization lines of crm_simulate -U, in order
	// Order lists the top-level resources by priority and, if utilization counts, by their node scores.
	Order []status.ResID
	// Compared is the order in which nodes' scores were compared for Order. It is empty unless utilization counts.
	Compared []status.NodeID
	// Instances lists, by ResID of a clone, its instances in the order in which they were placed or considered for promotion.
	Instances [][]status.ResID
	// Frozen is indexed by ResID: a lost ticket with loss-policy freeze makes it stay as it is, unmanaged and blocked.
	Frozen []bool
	// Fence are the nodes that a lost ticket with loss-policy fence wants fenced.
	Fence []Fencing
	// Discovery holds the resource-discovery settings. It has no entry for a resource that may be probed everywhere.
	Discovery map[status.ResID]Discovery
	// Bonds are the colocations, between the resources that their constraints name, in the order of the configuration.
	Bonds []Bond
	// RecheckBy is the next moment at which a rule may lead to another placement; zero if never.
	RecheckBy time.Time
	// Wishes are the contributions to all scores, in order. They are recorded only with Options.Notes.
	Wishes []Wish

	s      *status.Status
	tables []table // by ResID: the resource's score on each node so far
	scores []record
}

// Options control one call of [Place].
type Options struct {
	Notes  bool           // record the source of every score, for Explain
	Memory *status.Memory // a cache from earlier runs; may be nil
	// Others stand for resources that share the cluster and are not in the status.
	Others Others

	pinned *Placement // resources that keep their node in this placement get infinite stickiness; may be nil
}

// Wish is one contribution to a resource's score on a node.
type Wish struct {
	Resource status.ResID
	Node     status.NodeID
	Score    int32
	Source   string // where the score comes from, such as a constraint's id or "stickiness"
	Reason   Reason // Source in a form for programs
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

// ScoreRecord is one line of crm_simulate -s: the score of a resource on a node at one stage.
type ScoreRecord struct {
	// Stage is Pacemaker's name for the stage, such as "pcmk__group_assign", or [PromotionScore].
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

// Scores returns every recorded score, in the order of recording (crm_simulate -s).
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

// Considered reports whether a resource has a score on a node at all. In an opt-in cluster, that takes a constraint.
func (p *Placement) Considered(r status.ResID, n status.NodeID) bool { return p.tables[r][n] != absent }

// Managed reports whether the cluster may start and stop a resource. It is false for all if fencing is on but has no device.
func (p *Placement) Managed(r status.ResID) bool {
	return p.s.Resources[r].Managed && !p.Frozen[r] && !p.s.LacksFencing()
}

// Place chooses the node and role of every resource.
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

// Status returns the status that was placed: the input, without those retries that would move a healthy resource.
func (p *Placement) Status() *status.Status { return p.s }

func placeAll(s *status.Status, options Options) *Placement {
	p := newRun(s, options)
	p.baseScores()
	p.buildBonds()
	p.recordCapacities("Original")
	for _, t := range p.turns() {
		if options.Others != nil {
			options.Others.Turn(*t)
		}
		p.visit(t.Resource)
	}
	p.recordCapacities("Remaining")
	p.roles()
	p.RecheckBy = p.ev.RecheckBy
	return p.Placement
}

// run is the working state of one placement. Every slice is indexed by ResID or NodeID.
type run struct {
	*Placement
	options Options
	ev      *status.Evaluator

	usable []bool // nodes that can take resources; placing a connection changes its node's entry
	state  []state
	chosen []int32          // the score with which a primitive got its node
	load   []int32          // primitives placed on each node so far
	free   []map[string]int // capacity left on each node

	byConfig               map[*model.Resource]status.ResID // finds the resource for a configuration entry
	asDependent, asPrimary [][]*Bond                        // the colocations that affect a resource, most important first
	promotionScores        []int32                          // an instance's score for promotion; in the end it includes the dependents' preferences
	ranks                  []ranks                          // of the instances of a clone
	fullyPlaced            []bool                           // clones that have as many instances placed as they may
	staying                bool                             // set during tryCurrentNode: the current node wins ties
	noNodeFitsAll          bool                             // no node has room for the current resource together with its colocated ones
	contributions          map[*Bond]*contribution          // set during placeInstances
	promotedLocations      []Wish                           // locations for role Promoted
	chosenByOthers         []bool                           // primitives whose node Options.Others has chosen
	noPromotion            []bool                           // clones whose promotion needs a ticket that is lost
}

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
		promotionScores: make([]int32, n), ranks: make([]ranks, n), fullyPlaced: make([]bool, n), noPromotion: make([]bool, n),
		chosenByOthers: make([]bool, n),
	}
	p.ev.Memory = options.Memory
	for i := range s.Nodes {
		p.usable = append(p.usable, usable(&s.Nodes[i]))
		p.free = append(p.free, map[string]int{})
		maps.Copy(p.free[i], s.Nodes[i].Utilization)
	}
	return p
}

// usable reports whether a node can take resources. A guest need not be up yet: it will be by then.
func usable(n *status.Node) bool {
	return !refusesResources(n) && !n.Unclean && (n.Online || n.Kind == status.Guest)
}

// refusesResources reports whether a node must get no resources, even if it is online.
func refusesResources(n *status.Node) bool {
	return n.Shutdown || n.Pending || n.Standby || n.StandbyOnFail || n.Maintenance || n.Kind == status.Ping
}

// visit is like place, but records a bundle's scores again if it is already placed, as Pacemaker's output does.
func (p *run) visit(r status.ResID) {
	if p.state[r] == placed && p.s.Resources[r].Kind == model.Bundle {
		p.recordBundle(r)
	}
	p.place(r)
}

// place places the top-level resource that contains r, unless that has begun already. Members and instances are never
// placed alone. If colocations form a cycle, place can return before r has a node.
func (p *run) place(r status.ResID) {
	r = p.outermost(r)
	if p.state[r] == waiting {
		wasStaying := p.staying
		p.staying = false // the flag applies only to the instance that depends on r
		p.placeTree(r)
		p.staying = wasStaying
	}
}

// placeTree places r and its descendants. It does nothing for NoRes, or if r is already placed.
func (p *run) placeTree(r status.ResID) {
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
		p.placeTree(m)
	}
}

// record notes a resource's current table for crm_simulate -s.
func (p *run) record(stage string, r status.ResID) {
	if !p.s.Resources[r].Orphan {
		p.scores = append(p.scores, record{ScoreRecord{Stage: stage, Resource: r}, slices.Clone(p.tables[r])})
	}
}

// add adds points to a resource's score on a node, and records their source for Explain.
func (p *run) add(r status.ResID, n status.NodeID, points int32, source Reason) {
	p.tables[r][n] = sum(p.tables[r][n], points)
	p.note(r, n, points, source)
}

func (p *run) note(r status.ResID, n status.NodeID, points int32, source Reason) {
	if p.options.Notes && points != 0 && p.tables[r][n] != absent {
		p.Wishes = append(p.Wishes, Wish{Resource: r, Node: n, Score: points, Source: source.Text, Reason: source})
	}
}

// table holds one resource's score for each node, indexed by NodeID. A node whose entry is absent can never be chosen.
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
