package standby

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/agents/client"
	"systole/crm/view/readiness"
	"systole/resources/servers"
)

// This file notes on a standby how the virtual IPs answer. Once one has arrived here, it reports what is worse. It moves nothing.

// expectation has the answers that this node has yet to give: to another node, and to itself while it is alone.
type expectation struct{ outside, inside Baseline }

// parallelSurveys bounds the connections of a cluster with many addresses.
const parallelSurveys = 16

// warmUp is for how long a server that has just arrived may answer worse, before that is reported.
const warmUp = 20 * time.Second

func isArrival(k readiness.Key) bool { return k.Check == readiness.Clients && k.Resource != "" }

func (c *Checker) addressMayHaveMoved() bool {
	return len(c.expected) > 0 && c.cfg.CIB() != c.inspected
}

// learn renews the expectations of the addresses that run elsewhere.
func (c *Checker) learn(ctx context.Context, in *inspector) {
	fronts := slices.DeleteFunc(slices.Clone(in.cluster.Fronts()), func(f readiness.Front) bool {
		standsBy := slices.ContainsFunc(in.duties, func(d readiness.Duty) bool { return d.Resource == f.Resource && d.Check == readiness.Validation })
		return !standsBy || !in.cluster.Online(f.Node)
	})
	for some := range slices.Chunk(fronts, parallelSurveys) {
		learned := make([]expectation, len(some))
		var all sync.WaitGroup
		for i, f := range some {
			all.Go(func() { learned[i] = c.expect(ctx, f, c.expected[f.Resource]) })
		}
		all.Wait()
		for i, f := range some {
			c.expected[f.Resource] = learned[i]
		}
	}
}

// expect keeps the old expectation if the active node does not answer: it may just have failed.
func (c *Checker) expect(ctx context.Context, f readiness.Front, old expectation) expectation {
	b, err := c.survey(ctx, f, c.cfg.Node, old.outside.Answers, func(p port) bool { return p.Server == servers.Web })
	if err != nil {
		return old
	}
	return expectation{b, b}
}

func (in *inspector) arrivalDuties() (duties []readiness.Duty) {
	for _, f := range in.cluster.Fronts() {
		if f.Node == in.Node && !f.Partial && in.checker.expected[f.Resource].outside.Address == f.Address {
			duties = append(duties, readiness.Duty{Key: readiness.Key{Check: readiness.Clients, Resource: f.Resource}})
		}
	}
	return duties
}

// checkArrival asks only the ports that have not passed yet.
func (in *inspector) checkArrival(ctx context.Context, d readiness.Duty) readiness.Finding {
	e := in.checker.expected[d.Resource]
	f := readiness.Finding{Key: d.Key, Node: in.Node, Peer: e.outside.Node}
	from, open := in.Node, &e.inside
	for _, node := range append(in.Workers(), e.outside.Node) {
		if node != in.Node && in.cluster.Online(node) {
			from, open = node, &e.outside
		}
	}
	if front, _ := in.front(d.Resource); front.Ports != nil {
		open.Answers = slices.DeleteFunc(slices.Clone(open.Answers), func(a client.Answer) bool { return !slices.Contains(front.Ports, a.Port) })
	}
	if len(open.Answers) == 0 {
		return f.With(readiness.Passed, "")
	}
	worse, err := in.checker.Revisit(ctx, *open, from)
	switch {
	case err != nil && in.failing(d.Key):
		return f.With(readiness.Unanswered, err.Error())
	case err != nil:
		return f.With(readiness.NotChecked, from+" cannot ask it as a client: "+err.Error())
	}
	*open = worse.Baseline
	e.inside = worse.Baseline
	in.checker.expected[d.Resource] = e
	if worse.Text != "" {
		return f.With(readiness.Faulty, "Asked from "+from+", "+worse.Text)
	}
	return f.With(readiness.Passed, "")
}
