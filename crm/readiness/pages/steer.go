package pages

import (
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/crm/view/lists"
)

// This file decides whether the address moves. It is the only part of the checks that acts.

const (
	// Within calmPeriod, the address is sent away at most maxMoves times, whatever the reason.
	calmPeriod = 10 * time.Minute
	maxMoves   = 2
	// copyTime is how long two configurations must have been the same, because a copy is followed by a reload.
	copyTime = 5 * time.Second
)

// steer returns the marks.
func (w *Watch) steer(now time.Time) map[string]bool {
	if !w.address.FollowsPages || w.address.SkipReason() != "" {
		return nil
	}
	here := w.statesOn(now, w.holder)
	servesAny := slices.ContainsFunc(w.pages, func(p *page) bool { return here[p.url] == readiness.PageServed }) || w.pages == nil
	marks := map[string]bool{}
	var better, reasons []string
	for _, m := range w.standbys {
		onlyHere, onlyThere := readiness.ComparePages(here, w.statesOn(now, m))
		switch gained := w.pagesGained(here, m, onlyThere); {
		case onlyHere != nil: // not even a pause of the holder's server is to send the clients there
			marks[m.Node] = true
		case w.wouldGain(m, gained):
			better = append(better, m.Node)
			for _, p := range gained {
				if w.accessTo(p, m) == hidden && !slices.Contains(w.past.Tried, p.url) {
					reasons = append(reasons, p.url)
				}
			}
		case servesAny && m.err == "" && !m.awaitsSweep && !w.holder.awaitsSweep:
			marks[m.Node] = false
		}
	}
	recent := lists.Filter(w.past.Moves, func(at time.Time) bool { return now.Sub(at).Abs() < calmPeriod })
	if isNewMove := better != nil && w.leavingFor == nil; isNewMove && (len(recent) >= maxMoves || !w.hasRechecked(now)) {
		better = nil
	} else if isNewMove {
		w.past.Moves, w.past.Tried = append(recent, now), append(w.past.Tried, lists.SortedSet(reasons)...)
	}
	w.leavingFor = better
	// The holder has no mark unless it means to leave. An old one would hand the address to any standby that returns.
	marks[w.address.Node] = better != nil
	for _, m := range w.standbys {
		if better != nil {
			marks[m.Node] = !slices.Contains(better, m.Node)
		}
	}
	return marks
}

// hasRechecked begins a last sweep of the holder before a move, and reports whether that has ended. The owner may have closed
// another site a moment ago.
func (w *Watch) hasRechecked(now time.Time) bool {
	if now.Sub(w.recheckBegan) > 2*sweepTime {
		w.recheckBegan, w.holder.sweepBegan = now, now
	}
	isOld := func(p *page) bool {
		c := p.on[w.address.Node]
		return w.outcomeOn(p, w.holder) == served && (c.isRetrying() || c.asked.Before(w.recheckBegan))
	}
	return now.Sub(w.recheckBegan) >= sweepTime || !slices.ContainsFunc(w.pages, isOld)
}

// pagesGained returns the pages that the holder does not serve, and that a standby does, or may do for all that can be known.
func (w *Watch) pagesGained(here readiness.PageStates, m *machine, onlyThere []string) []*page {
	return lists.Filter(w.pages, func(p *page) bool {
		state, isKnown := here[p.url]
		return slices.Contains(onlyThere, p.url) || isKnown && state != readiness.PageServed && w.accessTo(p, m) == hidden
	})
}

// wouldGain reports whether the address should move to a standby that fails no page which the holder serves.
func (w *Watch) wouldGain(m *machine, gained []*page) bool {
	isReachable := w.past.Closed[m.Node] == "" && (m.survey.HasRoute || !w.past.Routed)
	// A move must not open a site that its owner has closed, even for the sake of another site.
	mayBeOnPurpose := func(o outcome) bool { return o != broken && (o != ambiguous || m.sameSince.IsZero()) }
	mayBeClosed := func(p *page) bool { return mayBeOnPurpose(w.outcomeOn(p, w.holder)) }
	mayBeClosing := func(p *page) bool {
		c := p.on[w.address.Node]
		return p.hasWorked && c.isRetrying() && mayBeOnPurpose(c.lastTry)
	}
	mayBeLost := func(p *page) bool {
		isUntried := w.accessTo(p, m) == absent || w.accessTo(p, m) == open && p.on[m.Node].outcome == unknown
		return p.IsPage() && p.hasWorked && isUntried && !w.outcomeOn(p, w.holder).isWrong()
	}
	opensSite := slices.ContainsFunc(gained, mayBeClosed) || slices.ContainsFunc(w.pages, mayBeClosing) ||
		w.past.hasRetiredSite(m.survey.Offer)
	if gained == nil || !isReachable || opensSite || slices.ContainsFunc(w.pages, mayBeLost) {
		return false
	}
	return slices.Contains(w.leavingFor, m.Node) || slices.ContainsFunc(gained, func(p *page) bool { return w.decides(p, m) })
}

// decides reports whether one page is reason enough to move to a standby.
func (w *Watch) decides(p *page, m *machine) bool {
	here, there := p.on[w.address.Node], p.on[m.Node]
	mayBeIntended := here.outcome == ambiguous && here.asked.Sub(m.sameSince) < copyTime
	switch {
	case !p.IsPage(), !here.hasLasted(), mayBeIntended: // only a web site is moved, because other servers may hold data
		return false
	case w.accessTo(p, m) == hidden: // it is worth one try
		return !slices.Contains(w.past.Tried, p.url)
	}
	// The standby has served before and after the last failure, so the cause is not something that both machines share.
	return there.outcome == served && there.failures == 0 && there.servedSince.Before(here.asked) && !there.asked.Before(here.answered)
}

// dueComparisons returns the standbys whose configuration is to be compared with the holder's, because a page is ambiguous.
func (w *Watch) dueComparisons(now time.Time) (nodes []string) {
	for _, m := range w.standbys {
		needsOne := func(p *page) bool {
			mayBeServed := w.outcomeOn(p, m) == served || w.accessTo(p, m) == hidden
			return p.hasWorked && w.outcomeOn(p, w.holder) == ambiguous && mayBeServed
		}
		switch {
		case !w.address.FollowsPages || !slices.ContainsFunc(w.pages, needsOne):
			m.sameSince, m.lastCompared = time.Time{}, time.Time{}
		case now.Sub(m.lastCompared) >= copyTime:
			m.lastCompared = now
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}
