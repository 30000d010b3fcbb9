package health

import (
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/planning/status"
)

// This file works out which failures ban a resource from a node, and when the ban ends.

// bans returns those failures that keep the resource from running on their node. A ban that failure-retry has lifted for another
// attempt still counts, until that attempt has succeeded.
func (c *finder) bans(failed []status.Failure) (all []status.Failure) {
	for _, f := range failed {
		lifted := c.s.BanLifted(f.Res, f.Node)
		if lifted && c.runsAgain(f) {
			continue
		}
		threshold := c.s.Resources[f.Res].MigrationThreshold
		count, _ := c.ev.FailCount(f.Res, f.Node, true, true, nil)
		tooOften := threshold > 0 && count >= threshold
		excluded := slices.ContainsFunc(c.s.Wants, func(w status.Want) bool { // by a negative score
			here := w.Node == f.Node || w.Node == status.NoNode
			return w.Score < 0 && here && (w.Res == f.Res || w.Res == c.s.Whole(f.Res))
		})
		if lifted || tooOften || excluded || c.s.Nodes[f.Node].StandbyOnFail {
			all = append(all, f)
		}
	}
	return all
}

// briefBan is the longest failure-timeout that counts as brief: such a ban expires before a person could react.
const briefBan = 30 * time.Second

// expiresSoon reports whether the failures of a resource on a node ban it only briefly.
func (c *finder) expiresSoon(f status.Failure) bool {
	timeout := c.s.Resources[f.Res].FailureTimeout
	count, last := c.ev.FailCount(f.Res, f.Node, false, true, nil)
	counted := count > 0 && !last.IsZero()
	return counted && timeout > 0 && timeout <= briefBan
}

// softenIfBansExpire softens p if all bans expire soon: p becomes intermittent and, unless the failure keeps recurring, recovering.
func (c *finder) softenIfBansExpire(p *problem.Problem, bans []status.Failure) {
	lasting := slices.ContainsFunc(bans, func(f status.Failure) bool { return !c.expiresSoon(f) })
	if len(bans) == 0 || lasting {
		return
	}
	p.Intermittent = true
	if !slices.ContainsFunc(bans, c.isRecurring) {
		markRecovering(p)
	}
}

// runsAgain reports whether a resource, or another instance of it, does its work on the node on which it has failed.
func (c *finder) runsAgain(f status.Failure) bool {
	return slices.ContainsFunc(c.s.Nodes[f.Node].Active, func(id status.ResID) bool {
		r := &c.s.Resources[id]
		return r.BaseID == c.s.Resources[f.Res].BaseID && c.isServing(r)
	})
}

// nextRetry returns when failure-retry will next start a resource after one of these failures; zero if never.
func (c *finder) nextRetry(failed []status.Failure) (next time.Time) {
	s := c.s
	if len(s.DueRetries()) > 0 { // a retry is due, so use the status in which the scheduler has lifted the ban
		s = c.schedule().plan.Placement.Status()
	}
	for _, f := range failed {
		if s.BanLifted(f.Res, f.Node) {
			return c.Now
		}
		next = earlier(next, s.NextRetry(f.Res, f.Node))
	}
	return next
}

// earlier returns the earlier of two times. A zero time means "never".
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// firstExpiry is when the first of some failures expires; zero if none will.
func (c *finder) firstExpiry(failed []status.Failure) (first time.Time) {
	for _, f := range failed {
		timeout := c.s.Resources[f.Res].FailureTimeout
		_, last := c.ev.FailCount(f.Res, f.Node, true, true, nil)
		if timeout <= 0 || last.IsZero() {
			continue
		}
		first = earlier(first, last.Add(timeout))
	}
	return first
}

func (c *finder) describeBans(bans []status.Failure) string {
	until := "until the failure is cleaned up"
	if end := c.firstExpiry(bans); !end.IsZero() {
		until += ", or expires at " + c.formatTime(end)
	}
	standbys := slices.DeleteFunc(slices.Clone(bans), func(f status.Failure) bool { return !c.s.Nodes[f.Node].StandbyOnFail })
	if len(standbys) > 0 {
		return namesWithVerb(c.nodesOf(standbys), "is", "are") + " in standby (on-fail=standby) " + until
	}
	if c.s.Resources[bans[0].Res].FailureRetry > 0 {
		until += ". It is tried there earlier only if it runs nowhere else"
	}
	return "The resource is banned from " + listNames(c.nodesOf(bans)) + " " + until
}

// addRetryAdvice adds to a problem whether and when the cluster will try again after these failures.
func (c *finder) addRetryAdvice(p *problem.Problem, failed []status.Failure) {
	p.Fix = cleanupFix(p.Subject)
	next := earlier(c.nextRetry(failed), c.firstExpiry(failed))
	if next.IsZero() {
		p.Cause = sentences(p.Cause, "The cluster will not retry until the failures are cleaned up")
		p.Remedy = fixAndClean
		return
	}
	p.Handling = problem.Retrying
	if next.After(c.Now) {
		p.Cause = sentences(p.Cause, "The next attempt is at "+c.formatTime(next))
	}
	p.Remedy = "Fix the cause. To retry at once, run %s."
}

// formatTime is a time of day, with its date unless that is today.
func (c *finder) formatTime(t time.Time) string {
	if t.UTC().Format(time.DateOnly) == c.Now.UTC().Format(time.DateOnly) {
		return t.UTC().Format("15:04:05 UTC")
	}
	return t.UTC().Format(time.DateTime + " UTC")
}
