package health

import (
	"cmp"
	"fmt"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/score"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file uses the event history to report faults that heal each time but keep recurring.

// A failure, a fencing or a hiccup (a short loss of contact with a node) is recurring if it has happened recurringCount
// times on one node within its period. The period for fencings is long enough to catch a nightly cause.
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
	// LastFailed reports whether the last attempt at an action has failed, however long ago.
	LastFailed map[Attempt]bool
	// Fencings counts, by node, the fencings within [FencingsWithin] that nobody has asked for.
	Fencings map[string]int
	// Hiccups counts, by node, the losses of contact within [HiccupsWithin] that ended soon enough to avoid a fencing.
	Hiccups map[string]int
	// Shutdowns has the time of each node's last clean shutdown, even if the node is back.
	Shutdowns map[string]time.Time
}

// history returns Facts.Past, or an empty Past if there is none because the CIB comes from a file.
func (c *finder) history() *Past { return cmp.Or(c.Past, &Past{}) }

// Site is a primitive on a node.
type Site struct{ Resource, Node string }

// Attempt is an action of a primitive on a node.
type Attempt struct {
	Site
	Action resources.Action
}

// lastAttemptFailed reports whether an action has failed on f's node, and has neither succeeded there since nor been cleaned up.
// The resource may run well elsewhere, but a failover would meet the same fault. f itself may be a later failure.
func (c *finder) lastAttemptFailed(f status.Failure, action resources.Action) bool {
	return c.history().LastFailed[Attempt{c.siteOf(f), action}] && c.ev.TimesFailed(f.Res, f.Node, action) > 0
}

// failedTakeover returns the failures on nodes where the last start of prim has failed or, if there are none, the last promotion. It
// also returns which of the two actions that is. A start that the cluster is about to retry does not count.
func (c *finder) failedTakeover(prim *primitive, failed []status.Failure) (resources.Action, []status.Failure) {
	var starts, promotions []status.Failure
	for _, f := range failed {
		switch {
		case c.lastAttemptFailed(f, resources.ActionPromote):
			promotions = append(promotions, f)
		case c.lastAttemptFailed(f, resources.ActionStart) && !c.schedule().startsDespite(prim, []status.Failure{f}):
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

// isRecurring reports whether a resource keeps failing on f's node, in any operation. Only the event history shows
// that, because the fail count is reset when a failure expires.
func (c *finder) isRecurring(f status.Failure) bool {
	site, past := c.siteOf(f), c.history()
	return past.Failures[site]+past.FailedActions[site] >= recurringCount
}

// recentFailures returns the most failed monitors that one node had in the last hour. Without a history it uses the fail count.
func (c *finder) recentFailures(failed []status.Failure) (most int) {
	for _, f := range failed {
		count, last := c.ev.FailCount(f.Res, f.Node, true, false, nil)
		switch {
		case c.Past != nil:
			most = max(most, c.Past.Failures[c.siteOf(f)])
		case c.isRecent(last, FailuresWithin) && count < int32(score.Infinity):
			most = max(most, int(count))
		}
	}
	return most
}

func (c *finder) findRepeatedFencing() {
	for _, id := range c.s.NodesByName {
		n := &c.s.Nodes[id]
		count := c.history().Fencings[n.Name]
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

// findHiccups reports the nodes that keep losing contact briefly, as one problem, because they may share the cause.
func (c *finder) findHiccups() {
	nodes := c.nodeNames(func(n *status.Node) bool { return c.history().Hiccups[n.Name] >= recurringCount })
	if nodes == nil {
		return
	}
	c.add(problem.Problem{Kind: problem.Machine, Subject: "hiccups", Severity: problem.Warning, Handling: problem.NeedsPerson, Nodes: nodes,
		Summary: "The cluster keeps losing contact with " + listNames(nodes),
		Cause:   fmt.Sprintf("There were at least %d short outages in the last %.0f minutes, which clients may have noticed too", recurringCount, HiccupsWithin.Minutes()),
		Command: "crm history events --node " + nodes[0],
		Remedy:  "Check cables, NICs and switches, and whether virtual machines are being paused; %s lists the outages. This warning clears by itself."})
}
