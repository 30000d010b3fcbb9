package controller

import (
	"maps"
	"time"

	"systole/crm/config/model"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file slows down a resource that fails again and again on one node. It only delays a start or a promotion there:
// the plan stays the scheduler's, and any change ends the wait, so a stop or a move is never held up.

const (
	// promptRestarts is the number of restarts without a pause. With migration-threshold=3, a failover is thus not delayed.
	promptRestarts = 2
	// The pause doubles with each restart. It counts from the previous start, so it overlaps with the pause of failure-retry.
	firstRestartPause, restartDoublings = time.Second, 4
	// recoveredAfter is how long a resource must last, beyond its next pause, to be restarted at once again.
	recoveredAfter = 10 * time.Second
)

// restartKey is a start or a promotion of one instance on one node.
type restartKey struct{ resource, node, task string }

// streak is a run of restarts in quick succession.
type streak struct {
	length   int
	last     time.Time // when the last was ordered
	failures string    // the fail counts at that time
}

// next is the earliest time for another restart.
func (s streak) next() time.Time {
	if s.length < promptRestarts {
		return s.last
	}
	return s.last.Add(firstRestartPause << min(s.length-promptRestarts, restartDoublings))
}

type pausedAction struct {
	action *transition.Action
	until  time.Time
}

// pauseRestart delays an action if it is a restart that comes too soon. It returns true if it has done so.
func (c *Controller) pauseRestart(r *run, a *transition.Action) bool {
	if !a.Is(resources.ActionStart, resources.ActionPromote) {
		return false
	}
	maps.DeleteFunc(c.streaks, func(_ restartKey, s streak) bool { return c.now.Sub(s.next()) > recoveredAfter })
	key := restartKey{a.Resource.ID, a.Node, a.Task}
	s, failures := c.streaks[key], c.failCounts(key)
	switch {
	case failures == "": // it has never failed here, or was cleaned up
		delete(c.streaks, key)
	case failures == s.failures: // no new failure: something else, such as a dependency, caused this restart
	case c.now.Before(s.next()):
		c.log(Info, "a resource keeps failing, so its restart is delayed", "rsc", key.resource, "node", key.node,
			"pause", s.next().Sub(c.now).Round(time.Millisecond))
		r.paused = append(r.paused, pausedAction{a, s.next()})
		return true
	default:
		c.streaks[key] = streak{length: s.length + 1, last: c.now, failures: failures}
	}
	return false
}

// endPause ends a pause that is over or whose transition is aborted, and returns true if so. The next plan repeats the action.
func (c *Controller) endPause(r *run, p pausedAction) bool {
	if c.now.Before(p.until) && !r.aborted() {
		return false
	}
	c.requestPlan("the pause before " + actionText(p.action) + " ended")
	c.confirm(r, p.action.ID, transition.ActionFailed)
	return true
}

// failCounts returns a text that changes with each failure of a resource on a node; "" without any.
func (c *Controller) failCounts(key restartKey) (counts string) {
	for name, value := range c.record(key.node).Attributes() {
		if f, _ := model.ParseFailureAttr(name); f.Count && f.Resource == key.resource {
			counts += f.Operation + "=" + value + " "
		}
	}
	return counts
}
