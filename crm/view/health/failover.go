package health

import (
	"slices"
	"strings"

	"systole/crm/command"
	"systole/crm/control/forecast"
	"systole/crm/problem"
	"systole/crm/status"
)

// This file makes a problem of each cause that blocks a failover, unless that cause is a problem already.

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
		c.allowForExpiry(&p, c.briefBans(cause))
		c.add(p)
	}
}

// covers says whether a problem has the same cause as some blocked services.
func (c *finder) covers(p problem.Problem, g forecast.Group) bool {
	sameResources := slices.ContainsFunc(p.Resources, func(id string) bool { return id == g.Cause.Subject || slices.Contains(g.Stuck, id) })
	if p.Severity == problem.Critical && sameResources {
		return true
	}
	switch g.Cause.Reason {
	case forecast.NoQuorum: // a node that has shut down is no voter any more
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
	case forecast.NoPlace: // it may be about to stop with a prerequisite
		return p.Kind == problem.Down && sameResources
	}
	return false
}

func (c *finder) handlingOf(cause forecast.Cause) problem.Handling {
	switch cause.Reason {
	case forecast.Standby, forecast.Maintenance, forecast.Unmanaged, forecast.Banned:
		return problem.Deliberate
	case forecast.Joining, forecast.Offline, forecast.NoQuorum: // a node is on its way in or out; one that is gone has its own problem
		return problem.Recovering
	case forecast.NotPromotable, forecast.Outdated, forecast.Attribute, forecast.NoPlace:
		if c.hasRecentOperation() {
			return problem.Recovering
		}
	}
	return problem.NeedsPerson
}

// briefBans returns the fail counts behind a cause that are about to expire. They can outlast the records of their operations.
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

// hasRecentOperation says whether agents may have yet to set their scores and attributes.
func (c *finder) hasRecentOperation() bool {
	for r := range command.RecordsIn(c.s.Source) {
		for h := range r.Histories() {
			if c.recent(h.Last().Changed(), scoreGracePeriod) {
				return true
			}
		}
	}
	return false
}
