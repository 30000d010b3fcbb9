// Package drill plans a failover on request, and has the constraints and the record that a drill keeps in the CIB.
//
// It is pure: crm/service/conductor carries a plan out. See DESIGN.md.
package drill

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/control/catalog"
	"systole/crm/scheduler/placement"
	"systole/crm/simulate"
	"systole/crm/status"
)

// Plan is what a drill will do.
type Plan struct {
	Rounds []Round
	// Notes say what is not tested, and why.
	Notes []string
}

// Round empties one node, and fills it again.
type Round struct {
	Node string
	// Home and Away have the same services in the same order: where they run, and on their standbys.
	Home, Away Services
	Fence      bool
}

// Options are the choices of a drill.
type Options struct {
	Fence bool
	// Node conducts the drill, so it is not fenced.
	Node string
}

// Make plans a drill. Its error says why there can be none.
func Make(root *cib.Element, now time.Time, o Options) (Plan, error) {
	s := status.Unpack(root, now)
	p := planner{s: s, eligible: placement.Eligible(s), all: Running(s), options: o}
	p.primaries = catalog.PrimaryChecks(s)
	for _, n := range s.NodesByName {
		if err := p.round(&s.Nodes[n]); err != nil {
			return Plan{}, err
		}
	}
	if p.Rounds == nil {
		return Plan{}, errors.New("there is nothing to move: " + cmp.Or(strings.Join(p.Notes, "; "), "no service runs on exactly one node"))
	}
	if o.Fence && !slices.ContainsFunc(p.Rounds, func(r Round) bool { return r.Fence }) {
		return Plan{}, errors.New(strings.Join(p.Notes, "; "))
	}
	return p.Plan, nil
}

type planner struct {
	Plan
	s        *status.Status
	eligible placement.Eligibility
	all      Services
	options  Options

	primaries []catalog.Check
}

func (p *planner) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *planner) round(n *status.Node) error {
	var bans []*cib.Element
	emptied := !slices.ContainsFunc(n.Active, func(r status.ResID) bool { return !p.s.Resources[r].Managed })
	for _, v := range p.all {
		if v.Node != n.Name {
			continue
		}
		reason := p.whyFixed(v, n)
		if reason != "" {
			p.note("%s stays on %s, because %s", v.ID, n.Name, reason)
			emptied = false
			continue
		}
		bans = append(bans, ban(v))
	}
	if bans == nil {
		return nil
	}
	r := Round{Node: n.Name}
	after := Running(atRest(constrained(p.s.Source, bans), p.s.Now))
	for _, home := range p.all {
		i := slices.IndexFunc(after, home.same)
		if i < 0 {
			return fmt.Errorf("%s would not keep running if the services left %s; see \"crm explain %[1]s\"", home.ID, n.Name)
		}
		if after[i].Node != home.Node {
			r.Home = append(r.Home, home)
			r.Away = append(r.Away, after[i])
			emptied = emptied && after[i].Node != n.Name
		}
	}
	if r.Away == nil {
		return fmt.Errorf("the services cannot leave %s; see \"crm explain\"", n.Name)
	}
	switch {
	case !p.options.Fence:
	case !emptied:
		p.note("%s cannot be fenced, because it would not be empty", n.Name)
	case n.Name == p.options.Node:
		p.note("%s cannot be fenced by a drill that runs on it; run the drill on %s", n.Name, r.Away[0].Node)
	default:
		r.Fence = true
	}
	p.Rounds = append(p.Rounds, r)
	return p.tryReturn(r)
}

// tryReturn goes through a round on paper, so that no service is moved that could not come home.
func (p *planner) tryReturn(r Round) error {
	now := p.s.Now
	away := atRest(Pinned(p.s.Source, r.Away), now)
	if r.Fence {
		emptied := atRest(Emptied(away, r), now)
		away = atRest(Pinned(emptied.Source, r.Away), now)
	}
	if Try(Pinned(away.Source, r.Home), now, r.Home) != nil {
		return fmt.Errorf("the constraints would not allow moving %s", r.Home.Phrase("back to"))
	}
	return nil
}

// whyFixed says why the configuration keeps a service on its node; "" if it does not.
func (p *planner) whyFixed(v Service, home *status.Node) string {
	top, _ := p.s.Resource(v.ID)
	part := catalog.PartOf(p.s, top.Index)
	if slices.ContainsFunc(part.Primitives, func(r *status.Resource) bool { return !r.Managed }) {
		return "it is not managed"
	}
	if _, follows := catalog.Followed(p.primaries, v.ID); follows {
		return "it follows a primary that the cluster does not choose; test it with the server's own switchover"
	}
	standsBy := func(n *status.Node) bool { return n.Index != home.Index }
	if !slices.ContainsFunc(catalog.Candidates(p.s, p.eligible, top.Index), standsBy) {
		return "no other node may run it"
	}
	return ""
}

// maxTransitions is enough for a stack of promotable clones, each of which may need a transition of its own.
const maxTransitions = 10

// atRest is the cluster after it has done, on paper, all that a CIB calls for.
func atRest(root *cib.Element, now time.Time) *status.Status {
	rounds := simulate.Settle(root, now, maxTransitions)
	return status.Unpack(rounds[len(rounds)-1].CIB, now)
}

// Try returns an error unless all services would come up on their nodes under a CIB.
func Try(root *cib.Element, now time.Time, wanted Services) error {
	missing := wanted.Missing(atRest(root, now))
	if len(missing) > 0 {
		return fmt.Errorf("%s cannot run on %s now; see \"crm explain %[1]s\"", missing[0].ID, missing[0].Node)
	}
	return nil
}
