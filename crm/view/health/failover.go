package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
)

// This file warns of what would go wrong in the next failover.

// findBlockedFailovers reports each cause that blocks a failover in the forecast, unless another problem covers it.
func (c *finder) findBlockedFailovers() {
	known := c.found
	for _, g := range forecast.ByCause(c.Forecast.With(forecast.Blocked)) {
		if slices.ContainsFunc(known, func(p problem.Problem) bool { return c.covers(p, g) }) {
			continue
		}
		cause, titled := g.Cause, g.Cause
		titled.Subject = c.index.Title(cause.Subject)
		parts := slices.DeleteFunc([]string{string(cause.Reason), cause.Subject, cause.Node}, func(s string) bool { return s == "" })
		p := problem.Problem{Kind: problem.NoFailover, Subject: strings.Join(parts, "/"), Severity: problem.Warning, Handling: c.handlingOf(cause),
			Summary: listNames(c.index.NamesOf(g.Names)) + " would not fail over: " + titled.String(),
			Remedy:  cause.Remedy(), Command: cause.Command(), Resources: g.Stuck}
		p.Cause = c.Forecast.Losses(g.Names...)
		if cause.Node != "" {
			p.Nodes = []string{cause.Node}
		}
		c.softenIfBansExpire(&p, c.briefBans(cause))
		c.add(p)
	}
}

// covers reports whether problem p already describes the cause that blocks the services in g.
func (c *finder) covers(p problem.Problem, g forecast.Group) bool {
	sameResources := slices.ContainsFunc(p.Resources, func(id string) bool { return id == g.Cause.Subject || slices.Contains(g.Stuck, id) })
	if p.Severity == problem.Critical && sameResources {
		return true
	}
	switch g.Cause.Reason {
	case forecast.NoQuorum: // a node that is away explains the lack of votes
		return p.Kind == problem.NodeOffline || p.Kind == problem.Unfenced
	case forecast.Offline:
		return (p.Kind == problem.NodeOffline || p.Kind == problem.Unfenced) && p.Subject == g.Cause.Node
	case forecast.Unmanaged:
		return p.Kind == problem.Maintenance && g.Cause.Setting == forecast.MaintenanceMode
	case forecast.Banned:
		return p.Kind == problem.Moved && sameResources
	case forecast.Failed, forecast.DeviceFailed:
		return (p.Kind == problem.Failed || p.Kind == problem.Down) && slices.Contains(p.Resources, g.Cause.Subject)
	case forecast.Attribute:
		return p.Kind == problem.NotReady && sameResources && slices.Contains(p.Nodes, g.Cause.Node)
	case forecast.NotPromotable, forecast.Outdated:
		return p.Kind == problem.Degraded && sameResources
	case forecast.Standby:
		node, ok := c.s.Node(g.Cause.Node)
		byFailure := ok && node.StandbyOnFail && p.Kind == problem.Failed
		return byFailure || (p.Kind == problem.Degraded && p.Handling == problem.Deliberate && sameResources)
	case forecast.NoPlace: // the resource may be about to stop because something it depends on is down
		return p.Kind == problem.Down && sameResources
	}
	return false
}

// handlingOf decides whether a cause is deliberate, will pass by itself, or needs a person.
func (c *finder) handlingOf(cause forecast.Cause) problem.Handling {
	switch cause.Reason {
	case forecast.Standby, forecast.Maintenance, forecast.Unmanaged, forecast.Banned:
		return problem.Deliberate
	case forecast.Joining, forecast.Offline, forecast.NoQuorum: // a node is joining or leaving; a lost one is reported elsewhere
		return problem.Recovering
	case forecast.NotPromotable, forecast.Outdated, forecast.Attribute, forecast.NoPlace:
		if c.hasRecentOperation() { // an agent may not have set its node attributes yet
			return problem.Recovering
		}
	}
	return problem.NeedsPerson
}

// briefBans returns the failures behind cause that ban the resource only for seconds. It builds them from the fail counts,
// because these can outlast the records of the failed operations.
func (c *finder) briefBans(cause forecast.Cause) (bans []status.Failure) {
	node, known := c.s.Node(cause.Node)
	if cause.Reason != forecast.Failed || !known {
		return nil
	}
	for i := range c.s.Resources {
		r := &c.s.Resources[i]
		ban := status.Failure{Res: r.Index, Node: node.Index}
		if r.BaseID == cause.Subject && c.expiresSoon(ban) {
			bans = append(bans, ban)
		}
	}
	return bans
}

// hasRecentOperation reports whether an operation ended so recently that its agent may not have set its scores yet.
func (c *finder) hasRecentOperation() bool {
	for r := range command.RecordsIn(c.s.Source) {
		for h := range r.Histories() {
			if c.isRecent(h.Last().Changed(), scoreGracePeriod) {
				return true
			}
		}
	}
	return false
}

// findSharedCable warns if one cable carries both a virtual IP and all cluster links of a two-node cluster, and the peer would
// not take over if that cable failed. "Proof" below means certainty that the other node is off, as after a fencing.
func (c *finder) findSharedCable() {
	if c.Pair == nil {
		return
	}
	r, e := c.Pair, c.Pair.Exposure // e.Lost is the address on that cable, and e.Kept is one on another network
	var why string
	switch r.Blocker(c.ev.View) {
	case pair.NoBlocker:
		return
	case pair.NeedsProof:
		why = "two-node-takeover allows nothing without proof"
	case pair.Tied:
		why = "a virtual IP, or a resource that depends on one, moves only with proof"
	case pair.NoBeacons:
		why = "the nodes cannot compare their networks: the network of " + e.Kept + " drops frames of EtherType 0x88b5"
	}
	remedy := "Open port 7737 between the nodes on the network of " + e.Kept + ", and run %s."
	if e.Own == "" || e.Peers == "" {
		remedy += " Replace ADDRESS with the node's own address on that network."
	}
	ends := []string{r.Node + "=" + cmp.Or(e.Own, "ADDRESS"), r.Peer + "=" + cmp.Or(e.Peers, "ADDRESS")}
	if r.Peer < r.Node {
		ends[0], ends[1] = ends[1], ends[0]
	}
	c.add(problem.Problem{
		Kind: problem.NoFailover, Subject: "cluster link", Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: c.index.Title(e.Lost) + " would not fail over if its cable failed",
		Cause: fmt.Sprintf("On %s, %s carries both this address and all cluster links. "+
			"Without a link %s would not take over, because %s", r.Node, e.Cable, r.Peer, why),
		Command: "crm cluster link add " + ends[0] + " " + ends[1], Remedy: remedy,
	})
}

// findSeparateDatabases warns of per-node databases behind a virtual IP, whose clients would see other data after a failover.
func (c *finder) findSeparateDatabases() {
	for _, r := range risk.SeparateDatabases(c.ev.View) {
		c.add(problem.Problem{Kind: problem.SeparateData, Subject: r.ID, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: "Each node has its own " + r.Type + " database behind the virtual IP",
			Cause:   "The cluster copies no data, so after a failover clients do not see what they wrote before",
			Command: "crm resource meta " + r.ID + " set " + risk.AcceptSeparate + " true",
			Remedy:  "Run one database on a shared or mirrored file system. If the data is already replicated or shared, or may differ, run %s."})
	}
}

// findFailedDrills reports the services whose last drill failed, with one problem for each failed step. It reads the
// drill's record, because the failures themselves heal or expire although nobody has repaired the standby.
func (c *finder) findFailedDrills() {
	results := drill.ResultsIn(c.s)
	byStep := map[string][]string{}
	for _, part := range catalog.Parts(c.s) {
		if result := results[part.ID]; result.State == drill.Failed {
			for _, r := range part.Primitives {
				byStep[result.Detail] = append(byStep[result.Detail], r.BaseID)
			}
		}
	}
	for step, primitives := range byStep {
		c.addFailedDrill(step, primitives)
	}
}

func (c *finder) addFailedDrill(step string, primitives []string) {
	names := c.index.NamesOf(primitives)
	p := problem.Problem{
		Kind: problem.Drill, Subject: primitives[0], Severity: problem.Warning, Handling: problem.NeedsPerson,
		Resources: lists.SortedSet(primitives),
		Summary:   "The last drill failed for " + listNames(names),
		Cause:     `It failed at the step "` + step + `", so a failover may fail too`,
		Command:   "crm cluster drill",
		Remedy:    `Fix the cause, then run %s. To forget all drills instead, run "crm configure delete ` + drill.RecordID + `".`,
	}
	if len(names) == 1 {
		p.Command += " " + names[0]
	}
	c.add(p)
}
