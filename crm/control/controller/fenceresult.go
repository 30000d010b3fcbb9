package controller

import (
	"cmp"
	"fmt"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file handles the results of fencing: it confirms a success, and decides when a failed fencing is tried again. A
// node must never count as fenced without a confirmed success.

// maxFenceWait is the longest pause between attempts; the pause doubles up to it. So a device that
// works again is used soon, and ten attempts take a minute and a half.
const maxFenceWait = 16 * time.Second

// fenceRetry is the trigger of a transition that only tries a fencing once more.
const fenceRetry = "retrying fencing"

// fenceRetries tracks the failed attempts to fence one node.
type fenceRetries struct {
	failures int
	reason   string    // of the last failure
	again    time.Time // when the next attempt may begin
	due      bool      // the next attempt has not begun yet
}

// handleFenceDone records the outcome of a fencing. A failure alone causes no new plan; the next attempt or a change does.
func (c *Controller) handleFenceDone(e FenceDone) {
	r := c.findRun(e.Transition)
	awaited := r != nil && r.Awaits(e.Action)
	if e.CalledOff {
		if awaited {
			c.cancelFence(r, e.Target, e.Action)
		}
		return
	}
	if !e.OK {
		c.fenceFailed(e)
		if awaited {
			c.failFenceAction(r, e.Action)
		}
		return
	}
	facts := []any{"target", e.Target}
	if a := c.fenceAttempts[e.Target]; a != nil {
		facts = append(facts, "failures", a.failures)
	}
	delete(c.fenceAttempts, e.Target)
	m := c.member(e.Target)
	if !e.On {
		why := m.fenceCause
		if e.Action == 0 || why == "" {
			why = cmp.Or(e.Reason, "an administrator asked for it")
		}
		m.lastFenced = command.Fencing{At: c.now, Cause: why, By: e.By}
		facts = append(facts, "cause", why)
	}
	c.logEvent(Info, "fenced", facts...)
	if !e.On && (e.Run == 0 || Boot(m.incarnation) <= Boot(e.Run)) { // the node has not booted since it was switched off
		if c.wasLost(e.Target) {
			c.origins.add(loss(e.Target))
		}
		frozen := m.state.isSuspect() // it was suspect, so the plan has not moved its resources
		m.apply(isFenced)
		c.rememberOwned(e.Target)
		c.abandonActions(e.Target)
		if frozen || !awaited {
			c.requestPlanFor(origin{text: "node " + e.Target + " was fenced", node: e.Target})
		}
		return // the action is confirmed when the CIB shows it: confirmFenced
	}
	// Either this was an unfencing, or the node has rebooted and rejoined before the fence device answered.
	if !e.On && c.record(e.Target).Attribute(transition.AttrUnfenced) != "" { // it may have lost its disks, so unfence it again
		c.propose(Attributes{e.Target, []cib.Attr{{Name: transition.AttrUnfenced, Value: "0"}}}, nil)
	}
	switch {
	case !awaited:
	case e.On && m.state.isOnline():
		a := r.Action(e.Action)
		c.proposeAction(r, a, Attributes{e.Target, a.Unfenced(c.now)})
	default:
		c.confirm(r, e.Action, transition.Succeeded)
	}
}

// fenceFailed logs the reason, once for each reason, and sets the time of the next attempt.
func (c *Controller) fenceFailed(e FenceDone) {
	a := c.fenceAttempts[e.Target]
	if a == nil {
		a = &fenceRetries{}
		c.fenceAttempts[e.Target] = a
	}
	a.failures++
	wait := min(holdOff<<min(a.failures-1, 8), maxFenceWait)
	a.due = a.failures < c.options().Count("stonith-max-attempts")
	a.again = c.now.Add(wait)
	switch {
	case !a.due:
		c.logEvent(Warn, "fencing has failed too many times; the cluster will try again after a configuration change or at the next recheck", "target", e.Target, "reason", e.Reason, "failures", a.failures)
		c.reportNotFenced(e, fmt.Sprintf("giving up after %d attempts; the cluster will try again after a configuration change or at the next recheck", a.failures))
	case e.Reason != a.reason:
		c.logEvent(Warn, "fencing failed", "target", e.Target, "reason", e.Reason, "failures", a.failures, "again_in", wait)
		c.reportNotFenced(e, "fencing will be retried")
	default:
		c.log(Debug, "fencing failed again", "target", e.Target, "failures", a.failures, "again_in", wait)
	}
	a.reason = e.Reason
}

// failedFencings returns the failed attempts by node, for the list of problems.
func (c *Controller) failedFencings() map[string]problem.Attempts {
	if len(c.fenceAttempts) == 0 {
		return nil
	}
	all := map[string]problem.Attempts{}
	for node, a := range c.fenceAttempts {
		all[node] = problem.Attempts{Failures: a.failures, Reason: a.reason, GivenUp: a.failures >= c.options().Count("stonith-max-attempts")}
	}
	return all
}

// failFenceAction marks a fencing as failed, which aborts its transition. A new plan follows at once only if other work must
// go on.
func (c *Controller) failFenceAction(r *run, id transition.ActionID) {
	r.fenceFailed = true
	r.Confirm(id, transition.ActionFailed)
	if r.superseded || r.Counts().InFlight > len(r.notDue) {
		c.requestPlan(fenceRetry)
	}
}

// failNotDue fails the fencings whose retry pause is not over. A failure aborts the transition, so this waits until the
// transition's other actions are done.
func (c *Controller) failNotDue(r *run) {
	if len(r.notDue) < r.Counts().InFlight && !r.aborted() {
		return
	}
	for _, id := range r.notDue {
		c.failFenceAction(r, id)
	}
	r.notDue = nil
}

// attemptDue reports whether the next attempt to fence the target may begin now.
func (c *Controller) attemptDue(target string) bool {
	a := c.fenceAttempts[target]
	return a == nil || (a.failures < c.options().Count("stonith-max-attempts") && !c.now.Before(a.again))
}

// nextFenceAt is when the next attempt is due; zero when none is.
func (c *Controller) nextFenceAt() (at time.Time) {
	for _, a := range c.fenceAttempts {
		if a.due {
			at = earliest(at, a.again)
		}
	}
	return at
}

// takeDueAttempts reports whether a fencing should be retried now. It returns true only once for each attempt.
func (c *Controller) takeDueAttempts() (due bool) {
	for _, a := range c.fenceAttempts {
		if a.due && !c.now.Before(a.again) {
			a.due, due = false, true
		}
	}
	return due
}

// logLevel is the level at which the transition is logged: one that only repeats a fencing is not worth reading.
func (c *Controller) logLevel() Level {
	if c.trigger == fenceRetry {
		return Debug
	}
	return Info
}

// fenceCause returns a few words for users about why a node must be fenced.
func (c *Controller) fenceCause(node string) string {
	r := c.record(node)
	switch m := c.member(node); {
	case r.FenceRequest() != "": // the fencing itself can make the node fall silent before the device has answered
		return r.FenceRequest()
	case m.state.mayStillRun() || m.state == proven:
		return m.lossCause
	case !r.Exists():
		return "it has not joined since the cluster was started"
	}
	if resource, op := lastFailure(r); op.Exists() {
		what := fmt.Sprintf("%s of %s failed there", op.Action(), resource)
		if why := op.Reason(); why != "" {
			what += " (" + why + ")"
		}
		return what
	}
	return "it is unclean"
}

// lastFailure returns the failure that most likely caused a fencing: a failed stop, or else the newest failure.
func lastFailure(r command.NodeRecord) (resource string, worst command.Operation) {
	for h := range r.Histories() {
		switch op := h.LastFailure(); {
		case !op.Exists():
		case !worst.Exists(), op.Action() == resources.ActionStop && worst.Action() != resources.ActionStop,
			op.Action() == worst.Action() && op.Changed().After(worst.Changed()):
			resource, worst = h.Resource(), op
		}
	}
	return resource, worst
}
