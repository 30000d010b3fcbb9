package standby

import (
	"context"
	"errors"
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/drill"
	"systole/crm/control/forecast"
	"systole/crm/readiness"
	"systole/crm/service/rpc"
)

// This file collects the last findings of all nodes, from which [readiness.Assess] derives the state of each service.

// Assess waits for a node's findings for collectTimeout, or for refreshTimeout if it has earlier ones to show.
const (
	collectTimeout = time.Second
	refreshTimeout = 300 * time.Millisecond
)

// layout caches the services and virtual IPs of one version of the CIB. It is immutable.
type layout struct {
	doc         *cib.CIB
	services    []readiness.Outline
	vips        []readiness.VirtualIP
	addresses   []readiness.Address
	running     []readiness.ActiveResource // of this node
	allOnline   bool
	makesRoutes bool // some resource may add or remove a default route
}

// layout returns the layout of the current CIB, from a cache while that is unchanged.
func (c *Checker) layout() *layout {
	doc := c.cfg.CIB()
	if last := c.lastLayout.Load(); last != nil && last.doc == doc {
		return last
	}
	cluster := readiness.Read(drill.Pinned(doc.Root(), nil), time.Now()) // count a node that a drill has vacated as a standby
	l := &layout{doc: doc, services: cluster.Outlines(), vips: cluster.VirtualIPs(), addresses: cluster.Addresses(),
		running: cluster.ActiveResources(c.cfg.Node), allOnline: allOnline(doc), makesRoutes: slices.ContainsFunc(routeMakers, cluster.HasAgent)}
	c.lastLayout.Store(l)
	return l
}

// allOnline reports whether no node is lost. Nodes that have been shut down or fenced do not count.
func allOnline(doc *cib.CIB) bool {
	for r := range command.Records(doc) {
		if !r.Online && !r.Gone() {
			return false
		}
	}
	return true
}

// address returns a virtual IP by its resource ID. If the ID is unknown, it waits for the latest CIB and tries once more.
func (c *Checker) address(ctx context.Context, resource string) (readiness.Address, error) {
	for range 2 {
		for _, a := range c.layout().addresses {
			if a.Resource == resource {
				return a, nil
			}
		}
		c.cfg.CatchUp(ctx)
	}
	return readiness.Address{}, errors.New(resource + " is not a running virtual IP")
}

// Assess adds the conditions of the services to the forecast plain, using the open problems and all nodes' last findings.
func (c *Checker) Assess(ctx context.Context, plain forecast.Forecast, open []problem.Problem) (assessed forecast.Forecast) {
	online := slices.DeleteFunc(c.cfg.Workers(), func(node string) bool { return !command.RecordOf(c.cfg.CIB(), node).Online })
	reports := rpc.FromAll(online, func(node string) Report { return c.lastReport(ctx, node) })
	e := readiness.Evidence{Now: time.Now(), Forecast: plain, Problems: Update(open, reports)}
	for _, r := range reports {
		e.Findings = append(e.Findings, r.Findings...)
	}
	assessed = plain.Given(open).Without("", "") // the fallback after a panic: promise no failover
	c.recoverPanic(func() { assessed = readiness.Assess(c.layout().services, e) })
	return assessed
}

// lastReport fetches a node's last findings. If the node does not answer, the report has an Error and the cached findings.
func (c *Checker) lastReport(ctx context.Context, node string) Report {
	c.mu.Lock()
	cached, timeout := c.collected[node], refreshTimeout
	c.mu.Unlock()
	if cached == nil {
		cached, timeout = []readiness.Finding{uncheckedNode(node, "it does not answer")}, collectTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := reportRoute.Local(c.cfg.Node, c.report).Ask(ctx, c.cfg.Peers, node, struct{}{})
	if err != nil {
		return Report{Node: node, Findings: cached, Error: err.Error()}
	}
	c.collect(r)
	return r
}

// collect keeps the findings of a report, and converts their times to this node's clock.
func (c *Checker) collect(r Report) {
	for i := range r.Findings {
		if f := &r.Findings[i]; !f.At.IsZero() {
			f.At = time.Now().Add(f.At.Sub(r.At))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.collected[r.Node] = slices.Clone(r.Findings)
}

// report returns this node's last findings. It runs no check.
func (c *Checker) report(context.Context, struct{}) (Report, error) {
	r := Report{Node: c.cfg.Node, At: time.Now(), Problems: c.Problems()}
	for _, e := range c.results.matching(func(*entry) bool { return true }) {
		r.Findings = append(r.Findings, e.finding)
	}
	if !c.assigned[standbyChecks].Load() {
		r.Findings = append(r.Findings, uncheckedNode(c.cfg.Node, "its checks have not begun yet"))
	}
	return r, nil
}

// addressFindings reruns the checks of the given addresses only, because the server behind another one may hang.
func (c *Checker) addressFindings(ctx context.Context, resources []string) ([]readiness.Finding, error) {
	c.cfg.CatchUp(ctx)
	for _, w := range c.watchersOf(resources) { // an address without a watcher is new, and is inspected anyway
		w.needsFreshResults.Store(true)
	}
	select {
	case <-requestRound(c.requests[addressChecks], cibChanged):
	case <-ctx.Done():
	}
	c.awaitPages(ctx, resources)
	return c.lastAddressFindings(resources), ctx.Err()
}

func (c *Checker) lastAddressFindings(resources []string) (all []readiness.Finding) {
	isAsked := func(e *entry) bool {
		return e.finding.Check.OfAddress() && slices.Contains(resources, e.finding.Resource)
	}
	for _, e := range c.results.matching(isAsked) {
		all = append(all, e.finding)
	}
	return all
}
