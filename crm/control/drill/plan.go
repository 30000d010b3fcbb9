// Package drill plans the test failover of "crm cluster drill", and edits the constraints and the record that a drill
// keeps in the CIB.
//
// It is pure: crm/admin/drillrunner carries a plan out. See DESIGN.md.
package drill

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/control/division"
	"systole/crm/control/planner"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// Plan is what a drill will do. Note that a [Service] of this package is one top-level resource, such as a group, whereas a
// [catalog.Service] is a whole application, which may consist of several of those.
type Plan struct {
	// Service is the name of the only [catalog.Service] that was asked for; empty for all.
	Service string `json:",omitempty"`
	Rounds  []Round
	// Notes say what is not tested, and why.
	Notes []string
}

// Round moves one application away from Node, and back. A round with Fence set moves everything, and also reboots Node.
type Round struct {
	Node string
	// Home and Away list the same services in the same order: Home with their current nodes, Away with their standby nodes.
	Home, Away Services
	Fence      bool
}

// Options are the choices of a drill.
type Options struct {
	Service string // a name for [Choose]; empty for all services
	Fence   bool   // also test the fence devices
	Node    string // the node that runs the drill, which therefore cannot be fenced
}

// Make plans a drill. If none is possible, the error says why.
func Make(root *cib.Element, now time.Time, o Options) (Plan, error) {
	s := status.Unpack(root, now)
	p := roundPlanner{s: s, eligible: placement.Eligible(s), all: Running(s), options: o}
	p.primaries = catalog.PrimaryChecks(s)
	p.index = catalog.NewIndex(s)
	p.anchors = division.Read(s.Evaluator().View).Anchored.Reversed()
	whyNothingMoves := "no service runs on exactly one node"
	if o.Service != "" {
		chosen, err := Choose(p.index, o.Service)
		if err != nil {
			return Plan{}, err
		}
		p.Service = chosen.Name
		whyNothingMoves = chosen.Name + " is not running, or runs on several nodes"
	}
	for _, n := range s.NodesByName {
		if err := p.planRounds(&s.Nodes[n]); err != nil {
			return Plan{}, err
		}
	}
	if p.Rounds == nil {
		return Plan{}, errors.New("there is nothing to move: " + cmp.Or(strings.Join(p.Notes, "; "), whyNothingMoves))
	}
	if o.Fence && !slices.ContainsFunc(p.Rounds, func(r Round) bool { return r.Fence }) {
		return Plan{}, errors.New(strings.Join(p.Notes, "; "))
	}
	return p.Plan, nil
}

// Choose returns the service that a word names. Its error lists the names.
func Choose(index catalog.Index, word string) (catalog.Service, error) {
	v, found := index.Find(word)
	switch {
	case found:
		return v, nil
	case index.Services == nil:
		return v, fmt.Errorf("there is no service %q; the cluster has none", word)
	}
	return v, fmt.Errorf("there is no service %q; choose one of: %s", word, strings.Join(index.Names(), ", "))
}

type roundPlanner struct {
	Plan
	s        *status.Status
	eligible placement.Eligibility
	all      Services // the services that run now
	options  Options

	index     catalog.Index
	anchors   division.Edges  // lead from a primitive to those that must run on its node
	primaries []catalog.Check // checks that follow a primary outside the cluster's control
}

func (p *roundPlanner) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// planRounds adds the rounds of one node to the plan: one for each application, and then the optional fencing round.
func (p *roundPlanner) planRounds(n *status.Node) error {
	movable := p.movable(n)
	var rounds []Round
	for unplanned := movable; len(unplanned) > 0; {
		r, err := p.simulateRound(n, p.movingTogether(unplanned[0]))
		if err != nil {
			return err
		}
		rounds = append(rounds, r)
		unplanned = unplanned[1:].where(func(v Service) bool { return !r.Home.has(v) })
	}
	if p.options.Fence && rounds != nil {
		var err error
		if rounds, err = p.withFencing(n, rounds, movable); err != nil {
			return err
		}
	}
	for _, r := range rounds {
		if err := p.checkReturn(r); err != nil {
			return err
		}
	}
	p.Rounds = append(p.Rounds, rounds...)
	return nil
}

// movable returns the services that are to leave a node, and adds a note for each that cannot.
func (p *roundPlanner) movable(n *status.Node) (all Services) {
	for _, v := range p.all {
		chosen := p.Service == "" || p.Service == p.index.NameOf(v.ID)
		if v.Node != n.Name || !chosen {
			continue
		}
		if reason := p.whyImmovable(v, n); reason != "" {
			p.note("%s stays on %s, because %s", v.ID, n.Name, reason)
			continue
		}
		all = append(all, v)
	}
	return all
}

// movingTogether returns the services that leave a node in the same round as first: those of its application, and those of any
// application that it is colocated with.
func (p *roundPlanner) movingTogether(first Service) Services {
	own := division.IDs{}
	application, _ := p.index.Of(first.ID)
	for _, r := range application.Primitives() {
		own[r.BaseID] = true
	}
	names := map[string]bool{application.Name: true}
	for id := range p.anchors.From(own) {
		names[p.index.NameOf(id)] = true
	}
	home, _ := p.s.Node(first.Node)
	return p.all.where(func(v Service) bool {
		return v.Node == first.Node && names[p.index.NameOf(v.ID)] && p.whyImmovable(v, home) == ""
	})
}

// simulateRound bans some services from their node in a simulation, and returns a round with everything that moves.
func (p *roundPlanner) simulateRound(n *status.Node, leaving Services) (Round, error) {
	var bans []*cib.Element
	for _, v := range leaving {
		bans = append(bans, ban(v))
	}
	names := strings.Join(p.index.NamesOf(leaving.IDs()), ", ")
	r := Round{Node: n.Name}
	after := Running(simulateToIdle(constrained(p.s.Source, bans), p.s.Now))
	away := after.where(leaving.has)
	if len(away) == len(leaving) { // all have found a node; simulate again with the constraints of the real drill
		after = Running(simulateToIdle(Moved(p.s, away), p.s.Now))
	}
	for _, home := range p.all {
		i := slices.IndexFunc(after, home.same)
		if i < 0 {
			return r, fmt.Errorf("%s would not keep running if %s left %s; see \"crm explain %[1]s\"", home.ID, names, n.Name)
		}
		if after[i].Node != home.Node {
			r.Home = append(r.Home, home)
			r.Away = append(r.Away, after[i])
		}
	}
	if r.Away == nil {
		return r, fmt.Errorf("%s cannot leave %s; see \"crm explain\"", names, n.Name)
	}
	return r, nil
}

// withFencing returns the rounds of a node with a last round that fences it, or adds a note on why that is impossible. A single
// round becomes the fencing round itself. After several rounds, an extra one moves all services at once.
func (p *roundPlanner) withFencing(n *status.Node, rounds []Round, movable Services) (_ []Round, err error) {
	var before []Round
	last := rounds[0]
	if len(rounds) > 1 {
		before = rounds
		if last, err = p.simulateRound(n, movable); err != nil {
			return nil, err
		}
	}
	switch emptied := p.empties(n, last); {
	case !emptied && p.Service != "":
		p.note("%s cannot be fenced, because it would not be empty; leave out --fence or the name", n.Name)
	case !emptied:
		p.note("%s cannot be fenced, because it would not be empty", n.Name)
	case n.Name == p.options.Node:
		p.note("%s cannot be fenced by a drill that runs on it; run the drill on %s", n.Name, last.Away[0].Node)
	default:
		last.Fence = true
		return append(before, last), nil
	}
	return rounds, nil
}

// empties reports whether a round leaves nothing on a node except for clones that the cluster can stop.
func (p *roundPlanner) empties(n *status.Node, r Round) bool {
	unmanaged := slices.ContainsFunc(n.Active, func(id status.ResID) bool { return !p.s.Resources[id].Managed })
	stays := slices.ContainsFunc(p.all, func(v Service) bool { return v.Node == n.Name && !r.Home.has(v) })
	arrives := slices.ContainsFunc(r.Away, func(v Service) bool { return v.Node == n.Name })
	return !unmanaged && !stays && !arrives
}

// checkReturn simulates a whole round, so that no service is moved that could not return.
func (p *roundPlanner) checkReturn(r Round) error {
	now := p.s.Now
	away := simulateToIdle(Moved(p.s, r.Away), now)
	if r.Fence {
		emptied := simulateToIdle(Emptied(away, r), now)
		away = simulateToIdle(Moved(emptied, r.Away), now)
	}
	if Try(Moved(away, r.Home), now, r.Home) != nil {
		return fmt.Errorf("the constraints would not allow moving %s", r.Home.Phrase("back to"))
	}
	return nil
}

// whyImmovable says why the configuration keeps a service on its node; "" if it does not.
func (p *roundPlanner) whyImmovable(v Service, home *status.Node) string {
	part := v.part(p.s)
	if !isManaged(part) {
		return "it is not managed"
	}
	if _, follows := catalog.Followed(p.primaries, v.ID); follows {
		return "it follows a primary that the cluster does not choose; test it with the server's own switchover"
	}
	standsBy := func(n *status.Node) bool { return n.Index != home.Index }
	if !slices.ContainsFunc(catalog.Candidates(p.s, p.eligible, part.Index), standsBy) {
		return "no other node may run it"
	}
	return ""
}

// maxTransitions is enough for a stack of promotable clones, each of which may need a transition of its own.
const maxTransitions = 10

// simulateToIdle returns the status after the scheduler has done all that a CIB calls for, in a simulation.
func simulateToIdle(root *cib.Element, now time.Time) *status.Status {
	rounds := planner.Settle(root, now, maxTransitions)
	return status.Unpack(rounds[len(rounds)-1].CIB, now)
}

// Try returns an error unless all services would come up on their nodes under a CIB.
func Try(root *cib.Element, now time.Time, wanted Services) error {
	missing := wanted.Missing(simulateToIdle(root, now))
	if len(missing) > 0 {
		return fmt.Errorf("%s cannot run on %s now; see \"crm explain %[1]s\"", missing[0].ID, missing[0].Node)
	}
	return nil
}
