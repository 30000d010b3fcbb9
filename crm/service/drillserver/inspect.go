package drillserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/support/client"
	"systole/crm/api/problem"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/service/lvs/directorstate"
)

// This file has what a drill demands beyond the verdict of a planned move. A move may leave a warning behind, or a farm (a
// load-balanced site) with fewer web machines; a drill begins in a sound cluster, and must find it sound after each move.

// inspect looks once at services that have moved, and returns a phrase for each thing that was seen to work.
func (c *Server) inspect(ctx context.Context, moved drill.Services) (evidence []string, _ error) {
	c.CatchUp(ctx)
	all, err := c.Backend.Problems(ctx)
	for _, p := range all {
		// A promoted service may be degraded until its replica is back.
		affects := func(v drill.Service) bool { return !v.Promoted && slices.Contains(v.Members, p.Subject) }
		if p.Kind.Traits().Drill.Has(problem.FailsDrill) && slices.ContainsFunc(moved, affects) {
			return nil, errors.New(p.Brief())
		}
	}
	if err == nil {
		evidence, err = c.checkFarm(ctx, moved)
	}
	for _, v := range moved { // the data comes last, because a server may create its directories only when a client uses it
		if err == nil {
			err = c.SameData(ctx, v.Node, v.Members)
		}
	}
	return evidence, err
}

// checkFarm checks that the farm's file share answers, and that its LVS director uses all web machines. Its virtual IP alone
// would answer even if only the active machine did.
func (c *Server) checkFarm(ctx context.Context, moved drill.Services) (evidence []string, _ error) {
	farm, isFarm := catalog.FarmOf(status.Unpack(c.CIB().Root(), time.Now()))
	hasMoved := func(id string) bool {
		return slices.ContainsFunc(moved, func(v drill.Service) bool { return slices.Contains(v.Members, id) })
	}
	share := catalog.Lamp.ID(catalog.ShareIP)
	if !isFarm || !hasMoved(share) && !hasMoved(catalog.Lamp.ID(catalog.VIP)) {
		return nil, nil
	}
	if hasMoved(share) && farm.Mounters != nil { // Mounters are the nodes that mount the share
		for _, from := range farm.Mounters {
			if err := c.requireOpen(ctx, from, share, farm.SharePorts); err != nil {
				return nil, fmt.Errorf("with the files and the database on %s, asked from %s: %w", farm.Active, from, err)
			}
		}
		evidence = append(evidence, "the share answers "+strings.Join(farm.Mounters, ", "))
	}
	directors, err := c.Backend.Directors(ctx)
	if err != nil {
		return nil, err
	}
	webs, err := realServers(directors, farm.Webs)
	if webs != nil {
		evidence = append(evidence, "the director sends visitors to "+strings.Join(webs, ", "))
	}
	return evidence, err
}

// requireOpen returns an error unless a node reaches these ports of a virtual IP.
func (c *Server) requireOpen(ctx context.Context, from, address string, ports []uint16) error {
	var questions []client.Question
	for _, port := range ports {
		questions = append(questions, client.Question{Port: port})
	}
	answers, err := c.Visit(ctx, from, address, questions)
	for _, a := range answers {
		if a.Refusal != "" {
			return fmt.Errorf("port %d of %s cannot be reached (%s)", a.Port, address, a.Refusal)
		}
	}
	return err
}

func realServers(all []directorstate.Node, webs []string) (served []string, _ error) {
	id := catalog.Lamp.ID(catalog.Director)
	for _, n := range all {
		for _, d := range n.Directors {
			if status.BaseName(d.Resource) == id && d.Role == control.Active {
				return upIn(d, n.Node, webs)
			}
		}
	}
	return nil, fmt.Errorf("no node has answered for the active director %s", id)
}

// upIn returns the web machines to which the director d sends visitors. It fails if one is down without having been drained.
func upIn(d control.Status, node string, webs []string) (served []string, _ error) {
	for _, v := range d.Services {
		for _, s := range v.Servers {
			if !slices.Contains(webs, s.Node) || s.Drained != "" {
				continue
			}
			if s.State != director.StateUp {
				return nil, fmt.Errorf("the director on %s sends no visitors to %s: %s", node, s.Node, s.Reason)
			}
			served = append(served, s.Node)
		}
	}
	return slices.Compact(slices.SortedFunc(slices.Values(served), status.CompareNames)), nil
}
