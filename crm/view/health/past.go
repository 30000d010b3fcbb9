package health

import (
	"fmt"
	"time"

	"systole/crm/command"
	"systole/crm/problem"
	"systole/crm/score"
	"systole/crm/status"
	"systole/resources"
)

// This file finds what has healed each time, but keeps happening, and what only seems to have healed.

// A failure, a fencing or a hiccup is recurring if it has happened recurringCount times on one node within its period.
// That of fencings is long enough to catch a nightly backup.
const (
	recurringCount = 3
	FailuresWithin = time.Hour
	FencingsWithin = 7 * 24 * time.Hour
	HiccupsWithin  = 10 * time.Minute
)

// Past is what the event history adds to the CIB.
type Past struct {
	// Failures counts the failed monitors within [FailuresWithin].
	Failures map[Site]int
	// FailedActions counts the failed starts, promotions and other actions within [FailuresWithin].
	FailedActions map[Site]int
	// LastFailed says whether the last attempt at an action has failed, however long ago.
	LastFailed map[Attempt]bool
	// Fencings counts, by node, the fencings within [FencingsWithin] that nobody has asked for.
	Fencings map[string]int
	// Hiccups counts, by node, the absences within [HiccupsWithin] that were ridden out.
	Hiccups map[string]int
	// Shutdowns has the time when each node last left in good order, even if it is back.
	Shutdowns map[string]time.Time
}

// Site is a primitive on a node.
type Site struct{ Resource, Node string }

// Attempt is an action of a primitive on a node.
type Attempt struct {
	Site
	Action resources.Action
}

// lastAttemptFailed says whether a start or promotion has failed on the node of a failure, and has neither succeeded there since nor been cleaned up.
// The resource may run well elsewhere, but a failover would meet the same fault. The recorded failure may be a later one.
func (c *finder) lastAttemptFailed(f status.Failure, action resources.Action) bool {
	return c.Past != nil && c.Past.LastFailed[Attempt{c.siteOf(f), action}] && c.ev.TimesFailed(f.Res, f.Node, action) > 0
}

// failedTakeover returns the failures on the nodes where an action is unproven. A start that is about to be retried does not count.
func (c *finder) failedTakeover(v *primitive, failed []status.Failure) (resources.Action, []status.Failure) {
	var starts, promotions []status.Failure
	for _, f := range failed {
		switch {
		case c.lastAttemptFailed(f, resources.ActionPromote):
			promotions = append(promotions, f)
		case c.lastAttemptFailed(f, resources.ActionStart) && !c.schedule().startsDespite(v, []status.Failure{f}):
			starts = append(starts, f)
		}
	}
	if starts != nil {
		return resources.ActionStart, starts
	}
	return resources.ActionPromote, promotions
}

func (c *finder) siteOf(f status.Failure) Site {
	return Site{c.s.Resources[f.Res].BaseID, c.s.NameOf(f.Node)}
}

// isRecurring says whether the failures of a resource on a node are recurring, whichever operations they were of.
// Only the event history knows, because a failure that expires takes its fail count along.
func (c *finder) isRecurring(f status.Failure) bool {
	if c.Past == nil {
		return false
	}
	site := c.siteOf(f)
	return c.Past.Failures[site]+c.Past.FailedActions[site] >= recurringCount
}

// recentFailures is how often a service has lately failed on its worst node. Without an event history, the fail count has to do.
func (c *finder) recentFailures(failed []status.Failure) (most int) {
	for _, f := range failed {
		count, last := c.ev.FailCount(f.Res, f.Node, true, false, nil)
		switch {
		case c.Past != nil:
			most = max(most, c.Past.Failures[c.siteOf(f)])
		case c.recent(last, FailuresWithin) && count < int32(score.Infinity):
			most = max(most, int(count))
		}
	}
	return most
}

func (c *finder) findRepeatedFencing() {
	if c.Past == nil {
		return
	}
	for _, id := range c.s.NodesByName {
		n := &c.s.Nodes[id]
		count := c.Past.Fencings[n.Name]
		if count < recurringCount {
			continue
		}
		p := problem.Problem{Kind: problem.Machine, Subject: "fencing of " + n.Name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Nodes:   []string{n.Name},
			Summary: fmt.Sprintf("Node %s was fenced %d times in the last week", n.Name, count), Command: "stonith_admin --history '*' --cleanup",
			Remedy: `If the machine had not crashed, check "crm cluster timing" on it, and raise ride-out. Then run %s to clear this warning.`}
		if last := command.ReadRecord(n.State).Fenced; !last.At.IsZero() {
			p.Cause = "The last time was at " + c.formatTime(last.At) + ": " + last.Cause
		}
		c.add(p)
	}
}

// findHiccups makes one problem for all nodes, because they may share its cause.
func (c *finder) findHiccups() {
	if c.Past == nil {
		return
	}
	var nodes []string
	for _, id := range c.s.NodesByName {
		if name := c.s.NameOf(id); c.Past.Hiccups[name] >= recurringCount {
			nodes = append(nodes, name)
		}
	}
	if nodes == nil {
		return
	}
	c.add(problem.Problem{Kind: problem.Machine, Subject: "hiccups", Severity: problem.Warning, Handling: problem.NeedsPerson, Nodes: nodes,
		Summary: "The cluster keeps losing contact with " + listNames(nodes),
		Cause:   fmt.Sprintf("There were at least %d short outages in the last %.0f minutes, which clients may have noticed too", recurringCount, HiccupsWithin.Minutes()),
		Command: "crm history events --node " + nodes[0],
		Remedy:  "Check cables, NICs and switches, and whether virtual machines are being paused; %s lists the outages. This warning clears by itself."})
}
