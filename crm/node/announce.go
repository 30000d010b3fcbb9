package node

import (
	"context"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/service/alerts"
)

// This file is the loop of the problem monitor: it finds problems twice a second, and announces those that are new or
// resolved as alerts and events. Each node announces its own; the DC also those that follow from the CIB.

const (
	// announceEvery is the interval of the loop. A round in which nothing has changed costs next to nothing.
	announceEvery = 500 * time.Millisecond
	// reevaluateEvery is how often the DC evaluates an unchanged CIB again, because rules and failure-timeout depend on the
	// time. While a start or recovery is under way, reevaluateBusyEvery applies.
	reevaluateEvery     = 30 * time.Second
	reevaluateBusyEvery = 3 * time.Second
	// After an evaluation the monitor rests restFactor times as long as that took, but longestRest at most.
	restFactor  = 20
	longestRest = 10 * time.Second
)

// responsibility says which problems a node announces, beside those that only it sees.
type responsibility uint8

const (
	following responsibility = iota // not the DC: no further problems
	leading                         // the DC: all problems that follow from the CIB
	cutOff                          // without quorum, or waiting for the peer of a pair: that fact, and the outages on this node
)

func (l *problemMonitor) responsibility() responsibility {
	switch {
	case l.mode().Waits, !l.overview.local.hasQuorum():
		return cutOff
	case l.store.DC().Active:
		return leading
	}
	return following
}

// cachedEvaluation is the cached result of one evaluation, with the inputs that it depends on.
type cachedEvaluation struct {
	evaluation
	of    *cib.CIB
	plan  *controller.Snapshot
	alive []string // the lost nodes that answered
	at    time.Time
	took  time.Duration
}

// run announces problems until ctx is done.
func (l *problemMonitor) run(ctx context.Context) {
	journalGrown := l.adoptFromEarlierRun()
	l.history.retellEnds()
	var last, timing cachedEvaluation
	var absent []string
	down := lastOutages{}
	for role := following; wake.Next(ctx, announceEvery); {
		select {
		case <-journalGrown:
			journalGrown = l.adoptFromEarlierRun()
		default:
		}
		l.overview.liveness.poll(ctx, l.lost())
		if l.overview.permit.RidesOut() || l.mode().RidingOut { // raise no alert for a loss of contact that may still end in time
			continue
		}
		if now := l.responsibility(); now != role {
			l.changeResponsibility(role, now)
			role, last = now, cachedEvaluation{}
		}
		if now := l.absent(role); !slices.Equal(now, absent) {
			absent = now
			l.adoptAbsentProblems(absent)
		}
		l.noteQuorum(ctx)
		l.noteServing(ctx)
		l.noteClock(ctx)
		last = l.evaluate(role, last)
		if time.Since(timing.at) >= reevaluateEvery {
			timing.found = l.tooSlow()
			timing.at = time.Now()
		}
		found := slices.Concat(l.withServices(l.localProblems()), timing.found, last.found)
		unanswered := l.notYetServing(ctx, down, found)
		l.mu.Lock()
		l.book.Prolong(slices.Concat(found, unanswered), time.Now())
		leftToDC := func(p problem.Problem) bool { return followsFromCIB(p) && role != leading }
		changes := l.book.Step(slices.DeleteFunc(slices.Clone(found), leftToDC), time.Now())
		situation := alerts.Situation{At: time.Now(), Announced: l.book.Announced(), Changed: changes, Found: l.book.Open()}
		l.mu.Unlock()
		l.notifier.Announce(l.withContext(situation, role, absent, found))
		l.history.announce(ctx, changes, role != cutOff)
	}
}

// withContext adds to a situation what the alerts need beside the book. found includes problems that other nodes announce.
func (l *problemMonitor) withContext(s alerts.Situation, role responsibility, absent []string, found []problem.Problem) alerts.Situation {
	s.Absent = absent
	if role != cutOff {
		s.DC = l.store.DC().Leader
	}
	s.Responsible = func(p problem.Problem) bool {
		switch {
		case p.SeenBy == l.name:
			return true
		case role != leading:
			return false
		case followsFromCIB(p), !slices.Contains(command.NodeNames(l.cib()), p.SeenBy): // a removed node never ends its problems
			return true
		}
		return p.Severity == problem.Critical && slices.Contains(absent, p.SeenBy)
	}
	s.History = func() []problem.Problem {
		l.history.events.CatchUp()
		return l.withServices(l.history.events.OpenProblems())
	}
	s.Shown = func() []problem.Problem { return l.withAnnounced(found) }
	return s
}

// lost returns the nodes that an administrator might be asked to confirm as off.
func (l *problemMonitor) lost() (nodes []string) {
	if r := l.mode(); r.Waits {
		return []string{r.Report.Peer}
	}
	for r := range command.Records(l.cib()) {
		if !r.Online && !r.Gone() && r.Name != l.name {
			nodes = append(nodes, r.Name)
		}
	}
	return nodes
}

func followsFromCIB(p problem.Problem) bool { return p.SeenBy == "" }

// changeResponsibility takes over the open problems in the CIB when this node becomes DC, and drops them when it stops being DC.
func (l *problemMonitor) changeResponsibility(from, to responsibility) {
	switch {
	case to == leading:
		l.takeOver(followsFromCIB)
	case from == leading:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.book.Forget(followsFromCIB)
	}
}

// adoptFromEarlierRun adopts the open problems that an earlier run of the daemon has announced. After a power cut or with a full disk,
// the journal gets those only later, so call it again when the returned channel is closed.
func (l *problemMonitor) adoptFromEarlierRun() <-chan struct{} {
	_, grown := l.history.events.List(api.EventQuery{Last: 1}, nil)
	l.takeOver(func(p problem.Problem) bool { return p.SeenBy == l.name && !l.history.handled[p.ID()] })
	return grown
}

// absent returns the offline nodes, if this one is DC. It announces the end of their outages, because they cannot.
func (l *problemMonitor) absent(role responsibility) (nodes []string) {
	for r := range command.Records(l.cib()) {
		if role == leading && !r.Online && r.Name != l.name {
			nodes = append(nodes, r.Name)
		}
	}
	return nodes
}

// adoptAbsentProblems takes over the critical problems that the absent nodes have announced, and drops those of nodes that are back.
func (l *problemMonitor) adoptAbsentProblems(absent []string) {
	l.mu.Lock()
	l.book.Forget(func(p problem.Problem) bool { return !followsFromCIB(p) && p.SeenBy != l.name })
	l.mu.Unlock()
	l.takeOver(func(p problem.Problem) bool {
		return p.Severity == problem.Critical && slices.Contains(absent, p.SeenBy)
	})
}

// takeOver adopts the open problems in the history for which mine is true, so that each keeps its beginning and gets its end.
// It says nothing about alerts, which have their own record of what was delivered.
func (l *problemMonitor) takeOver(mine func(problem.Problem) bool) {
	open := l.withServices(l.history.takeOver(mine))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.book.Adopt(open)
}

// noteQuorum records whether there is quorum. If no DC is recording which nodes are silent, it also probes the nodes itself.
func (l *problemMonitor) noteQuorum(ctx context.Context) {
	var silent []string
	quorate := l.overview.local.hasQuorum()
	switch {
	case !quorate || l.overview.local.pairWithoutDC() != nil:
		silent = l.whoIsSilent(ctx, func(s store.Server) bool { return s.Voter })
	case l.store.DC().Apart:
		silent = l.whoIsSilent(ctx, func(s store.Server) bool { return s.Auxiliary })
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silent, l.hadQuorum = silent, l.hadQuorum || quorate
}

// evaluate finds the problems in the CIB. It returns last if that is still valid.
func (l *problemMonitor) evaluate(role responsibility, last cachedEvaluation) cachedEvaluation {
	l.mu.Lock()
	idle := role == following && !l.book.AwaitsRepair()
	l.mu.Unlock()
	if idle {
		return cachedEvaluation{}
	}
	s := l.store.Snapshot()
	v, age := cachedEvaluation{of: s.CIB, plan: l.overview.controllerState.Load(), at: time.Now()}, time.Since(last.at)
	v.alive = l.overview.liveness.answering()
	validFor := reevaluateEvery
	if last.outdated {
		validFor = forecastEvery
	}
	if slices.ContainsFunc(last.found, func(p problem.Problem) bool {
		return p.ComingUp() || p.Severity == problem.Critical && p.Handling != problem.NeedsPerson
	}) {
		validFor = reevaluateBusyEvery
	}
	unchanged := role != cutOff && v.of == last.of && v.plan == last.plan && slices.Equal(v.alive, last.alive) && age < validFor
	if unchanged || age < min(restFactor*last.took, longestRest) {
		return last
	}
	v.evaluation = l.findProblems(l.overview.local.shownCIB(s), forecastEvery)
	v.took = time.Since(v.at)
	return v
}
