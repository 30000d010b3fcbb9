package sim

import (
	"slices"
	"time"

	"systole/crm/readiness"
)

// This file checks the promises of the page check against what the simulated servers really do. It uses none of the product's
// constants, so that they cannot move a bound.

const (
	maxOpenRequests = 4
	// Within movesPeriod, the address moves at most maxPageMoves times.
	maxPageMoves = 2
	movesPeriod  = 10 * time.Minute
	// A page that fails only on the holder is served again within servedWithin. A change is known within seenWithin.
	servedWithin = 25 * time.Second
	seenWithin   = 15 * time.Second
	// hangAllowance is added to both while requests may be waiting for an application that hangs.
	hangAllowance = 25 * time.Second
	// turnOfHanging is how long each such page may keep the others waiting: it is requested twice, beside three more.
	turnOfHanging = 2 * answerTimeout / maxOpenRequests
	// After a rush, a server gets one request in rushPause, for movesPeriod.
	rushPause = 1500 * time.Millisecond
	// settledWithin is how long crm health --check waits.
	settledWithin = time.Minute
)

// pageRecord is what the rules remember.
type pageRecord struct {
	moves     []time.Time
	disturbed time.Time // the last event or move
	// lastHang is when a site was last hanging. mostHanging is the greatest number that did so together, in that episode.
	lastHang    time.Time
	mostHanging int
	owedSince   time.Time // zero unless the address ought to move
	states      map[onNode]siteState
}

// siteState says whether a machine serves a site, and since when that is so.
type siteState struct {
	works, isClosed bool
	since           time.Time
}

func (r *pageRun) checkPageRules() {
	now := time.Now()
	if r.states == nil {
		r.states = map[onNode]siteState{}
	}
	for _, node := range r.names() {
		for site := range r.web.names {
			at, state := onNode{node, site}, siteState{r.web.serves(node, site), r.web.isClosed(node, site), now}
			if old := r.states[at]; old.since.IsZero() || old.works != state.works || old.isClosed != state.isClosed {
				r.states[at] = state
			}
		}
	}
	if n := len(r.web.hanging(r.names())); n > 0 {
		r.lastHang, r.mostHanging = now, max(r.mostHanging, n)
	} else if now.Sub(r.lastHang) > answerTimeout+seenWithin {
		r.mostHanging = 0
	}
	if w := r.watcher; w != nil && w.node == r.web.holder {
		r.checkFailover(w)
		r.checkFinding(w)
		if !w.demanded.IsZero() && now.Sub(w.demanded) > settledWithin {
			r.fail("a demand is not settled within %v", settledWithin)
		}
	}
}

// allowing returns a bound, with the time that hanging applications and a rush add to it.
func (r *pageRun) allowing(bound time.Duration) time.Duration {
	if time.Since(r.lastHang) < answerTimeout+bound {
		bound += hangAllowance
	}
	if time.Since(r.web.rushEnds) < movesPeriod+bound {
		bound += 3 * time.Duration(len(r.web.names)) * rushPause // each page is tried up to three times
	}
	return bound
}

// isKnown reports whether a site has been in its present state on a machine for long enough to be seen.
func (r *pageRun) isKnown(node string, site int) bool {
	return time.Since(r.states[onNode{node, site}].since) > r.allowing(seenWithin)+time.Duration(r.mostHanging)*turnOfHanging
}

// checkMove checks a move between two living machines. Nothing but the page check causes one.
func (r *pageRun) checkMove(from, to string) {
	r.world.note("moves by page")
	r.trace.add(to, "has the address")
	for site, name := range r.web.names {
		switch {
		case !r.isKnown(from, site) || !r.isKnown(to, site):
		case r.web.isClosed(from, site) && r.web.serves(to, site):
			r.fail("the address has moved to %s, which serves %s although its owner has closed it on %s", to, name, from)
		case r.web.serves(from, site) && !r.web.serves(to, site):
			r.fail("the address has moved to %s, which fails %s although %s serves it", to, name, from)
		}
	}
	const slack = 5 * time.Second // the product counts from its decisions, and a move follows a moment later
	if r.moves = append(r.moves, time.Now()); r.movesWithin(movesPeriod-slack) > maxPageMoves {
		r.fail("the address has moved more than %d times in %v", maxPageMoves, movesPeriod)
	}
}

func (r *pageRun) movesWithin(period time.Duration) (n int) {
	for _, at := range r.moves {
		if time.Since(at) < period {
			n++
		}
	}
	return n
}

// checkFailover fails if a move has been due for too long.
func (r *pageRun) checkFailover(w *pageWatcher) {
	isBetter := func(s readiness.Standby) bool { return s.Warm && r.isOn(s.Node) && r.wouldServeMore(s.Node) }
	mayMove := r.movesWithin(movesPeriod) < maxPageMoves && !time.Now().Before(r.web.rushEnds)
	switch {
	case !mayMove || !slices.ContainsFunc(w.address.Standbys, isBetter):
		r.owedSince = time.Time{}
	case r.owedSince.Before(r.disturbed):
		r.owedSince = time.Now()
	case time.Since(r.owedSince) > r.allowing(servedWithin)+r.queueBeforeMove():
		r.fail("the address stays on %s for %v, although a standby would serve more", w.node, time.Since(r.owedSince))
	}
}

// queueBeforeMove returns the time for the hanging pages that a standby fails too. They decide nothing, but must be requested to
// know that. Pages that hang only on the holder get no time, however many they are.
func (r *pageRun) queueBeforeMove() (queue time.Duration) {
	for _, site := range r.web.hanging(r.names()) {
		if slices.ContainsFunc(r.names(), func(node string) bool { return node != r.web.holder && !r.web.serves(node, site) }) {
			queue += turnOfHanging
		}
	}
	return queue
}

// wouldServeMore reports whether a standby serves a page that has an accident on the holder, and nothing forbids the move.
func (r *pageRun) wouldServeMore(standby string) (gains bool) {
	holder := r.web.holder
	for site := range r.web.names {
		here, there := r.web.serves(holder, site), r.web.serves(standby, site)
		mayBeConfigured := r.web.state(holder, site).Status == 503 && !r.web.isConfiguredAlike(holder, standby)
		if here && !there || !here && there && (r.web.isClosed(holder, site) || mayBeConfigured) {
			return false
		}
		gains = gains || !here && there
	}
	return gains
}

// checkFinding fails if the holder is reported as good although one of its pages has failed for long.
func (r *pageRun) checkFinding(w *pageWatcher) {
	isGood := w.finding.Verdict == readiness.Passed || w.finding.Verdict == readiness.Noted
	if !isGood || time.Since(r.web.rushEnds) < r.allowing(seenWithin) { // a crowd hides what lies behind the rate limit
		return
	}
	for site, name := range r.web.names {
		if !r.states[onNode{w.node, site}].works && r.isKnown(w.node, site) {
			r.fail("%s fails on %s, and the finding is %s", name, w.node, w.finding.Verdict)
			return
		}
	}
}

func (w *pageWatcher) reportsOutage() bool { return w.finding.Verdict == readiness.Faulty }
