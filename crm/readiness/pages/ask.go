package pages

import (
	"cmp"
	"slices"
	"time"

	"systole/resources/visit"
)

// This file decides when each page is requested on each machine.

const (
	// pollInterval is how often a page is requested on the holder, unless the pages are many and costly.
	pollInterval = 10 * time.Second
	// handshakeInterval is how often a certificate is fetched from a server whose pages a monitor requests.
	handshakeInterval = 25 * time.Second
	// idleInterval is for a standby that works, and for a page that has never worked, once it is older than newFor.
	idleInterval = 3 * time.Minute
	newFor       = time.Minute
	// loginInterval is for a database that has never admitted the check, and logs each attempt.
	loginInterval = time.Hour
	// maxOpen keeps the checks from taking all workers of a small server. Pages that are known to fail get half of that.
	maxOpen = 4
	// slowPause is the least time between two requests to a server that has turned one away as too many.
	slowPause = 1500 * time.Millisecond
	// sweepTime is how long a demand waits for all pages to get their turn.
	sweepTime = 3 * time.Second
)

// urgency orders the pages that are due. Only the routine ones are spread over the interval.
type urgency uint8

const (
	deciding urgency = iota // a decision waits for the answer
	sweeping
	routine
)

// turn says when a page is next requested on a machine.
type turn struct {
	*page
	urgency urgency
	at      time.Time
}

// ask returns the questions that are due, and the time at which the next one is.
func (w *Watch) ask(now time.Time) (questions []Question, wakeAt time.Time) {
	wakeAt, interval := now.Add(idleInterval), w.interval()
	wakeBy := func(at time.Time) {
		if at.After(now) && at.Before(wakeAt) {
			wakeAt = at
		}
	}
	wakeBy(w.recheckBegan.Add(sweepTime))
	for _, m := range w.machines() {
		if m.awaitsSweep {
			wakeBy(m.sweepEnds)
		}
		for _, t := range w.turnsOn(m, interval) {
			pause, limit, c := time.Duration(0), maxOpen, t.on[m.Node]
			if now.Before(m.slowUntil) {
				pause = slowPause
			} else if t.urgency == routine {
				pause = interval / time.Duration(2*len(w.pages)) // half, so that the turns do not fall behind
			}
			if c.outcome.isWrong() && t.urgency != deciding {
				limit /= 2
			}
			if at := later(t.at, m.lastAsked.Add(pause)); at.After(now) {
				wakeBy(at)
			} else if w.open[m.Node] < limit {
				questions = append(questions, w.question(now, t.page, m))
				c.pending, m.lastAsked = now, now
				t.on[m.Node] = c
				w.open[m.Node]++
			}
		}
	}
	return questions, wakeAt
}

// turnsOn returns the next turn of each page that can be requested on a machine, in order.
func (w *Watch) turnsOn(m *machine, interval time.Duration) (turns []turn) {
	for _, p := range w.pages {
		if p.on[m.Node].pending.IsZero() && w.accessTo(p, m) == open {
			turns = append(turns, w.nextTurn(p, m, interval))
		}
	}
	slices.SortStableFunc(turns, func(a, b turn) int { return cmp.Or(cmp.Compare(a.urgency, b.urgency), a.at.Compare(b.at)) })
	return turns
}

// nextTurn says when a page is due on a machine. The first case that matches decides.
func (w *Watch) nextTurn(p *page, m *machine, interval time.Duration) turn {
	c, isHolder := p.on[m.Node], m == w.holder
	onHolder := p.on[w.address.Node]
	failsOnStandbySince := func(other *machine) bool { return p.on[other.Node].failingSince.After(c.asked) }
	isDatabase := !p.IsPage() && p.Protocol != visit.Handshake
	switch {
	case c.isRetrying():
		return turn{p, deciding, c.answered.Add(retryPause)}
	case isHolder && p.hasWorked && c.outcome.isWrong() && !c.hasLasted():
		if m.awaitsSweep && c.asked.Before(m.sweepBegan) {
			return turn{p, deciding, c.answered}
		}
		return turn{p, deciding, later(c.failingSince.Add(outageAfter), c.answered)}
	case !isHolder && w.outcomeOn(p, w.holder).isWrong() && c.asked.Before(onHolder.answered), // each failure is compared
		isHolder && c.outcome == served && slices.ContainsFunc(w.standbys, failsOnStandbySince):
		return turn{p, deciding, c.answered}
	case c.asked.Before(m.sweepBegan):
		return turn{p, sweeping, c.answered}
	case !p.hasWorked && isDatabase && c.asked.Sub(p.added) > newFor:
		interval = loginInterval
	case !p.hasWorked && c.asked.Sub(p.added) > newFor, !isHolder && !(p.hasWorked && c.outcome.isWrong()):
		interval = idleInterval
	case p.Protocol == visit.Handshake:
		interval = max(interval, handshakeInterval)
	}
	if c.asked.IsZero() { // a new page
		return turn{p, sweeping, c.answered}
	}
	return turn{p, routine, later(c.asked.Add(interval), c.answered.Add(interval/2))}
}

// interval returns how often each page is requested on the holder. Many costly pages take longer than pollInterval, so that
// they keep one worker of the server busy for at most a tenth of the time. At least maxOpen pages fit into each pollInterval.
func (w *Watch) interval() time.Duration {
	var cost time.Duration
	for _, p := range w.pages {
		if c := p.on[w.address.Node]; c.outcome == served && c.failures == 0 {
			cost += c.answered.Sub(c.asked)
		}
	}
	longest := min(idleInterval, pollInterval*time.Duration(len(w.pages))/maxOpen)
	return max(pollInterval, min(10*cost, longest))
}

func (w *Watch) question(now time.Time, p *page, m *machine) Question {
	q := Question{Request: p.Request, Node: m.Node, Sender: m.Node, sent: now}
	switch {
	case m != w.holder, p.port.Forwarded && p.port.Listens: // a director that is its own real server asks only itself
		q.ToOwnAddress = true
	case p.port.Forwarded:
		q.Sender = w.address.Prober
	}
	return q
}

// hasSwept reports whether a demanded sweep has ended. After sweepTime, the pages that have not had their turn count with their
// last results. But a page that used to work, and has been requested, is awaited for as long as it takes: no answer is no pass.
func (w *Watch) hasSwept(now time.Time, m *machine) bool {
	servesAny := slices.ContainsFunc(w.pages, func(p *page) bool { return w.outcomeOn(p, m) == served })
	for _, p := range w.pages {
		c := p.on[m.Node]
		isFresh := !c.asked.Before(m.sweepBegan) && !c.asked.IsZero() && !c.isRetrying()
		if isFresh || w.accessTo(p, m) != open {
			continue
		}
		isUnderWay := c.isRetrying() || !c.pending.IsZero() && c.pending.Before(m.sweepEnds)
		isExpected := (p.hasWorked || !servesAny) && !c.outcome.isWrong()
		if now.Before(m.sweepEnds) || isUnderWay && isExpected {
			return false
		}
	}
	return true
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
