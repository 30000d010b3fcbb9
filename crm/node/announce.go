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
	"systole/crm/view/lists"
)

// This file is the loop of the problem monitor. Twice a second it finds the problems (problems.go), and announces those
// that are new or resolved: it records them in the cluster's history of events, and hands them to the alerts. The book
// ([problem.Book]) remembers which problems this node has announced and must still announce the end of.
//
// Each problem has one node that announces it:
//
//   - A problem that only one node sees, such as a full disk, is announced by that node. SeenBy names it.
//   - A problem that follows from the CIB (the cluster's configuration and status), such as a stopped service, is
//     announced by the DC, the elected coordinator. Its SeenBy is empty.
//
// In each round, a node compares its book with the history (reconcile). So when the responsibility moves, the new node
// adopts the open problems, and an announcement that arrives late or never is corrected.

const (
	// announceEvery is the interval of the loop. A round in which nothing has changed costs next to nothing.
	announceEvery = 500 * time.Millisecond
	// reevaluateEvery is how often the DC evaluates an unchanged CIB again, because rules and failure-timeout depend on
	// the time. While a start or recovery is under way, reevaluateBusyEvery applies.
	reevaluateEvery     = 30 * time.Second
	reevaluateBusyEvery = 3 * time.Second
	// After an evaluation the monitor rests restFactor times as long as that took, but longestRest at most.
	restFactor  = 20
	longestRest = 10 * time.Second
)

// monitorRole says which problems a node announces, beside those that only it sees.
type monitorRole uint8

const (
	roleFollower monitorRole = iota // not the DC: no further problems
	roleDC                          // the DC: all problems that follow from the CIB
	roleCutOff                      // without quorum, or without its only peer: that fact, and its own outages
)

func (m *problemMonitor) currentRole() monitorRole {
	waitsForLostPeer := m.mode().Waits // in a two-node cluster
	if waitsForLostPeer || !m.overview.local.hasQuorum() {
		return roleCutOff
	}
	if m.store.DC().Active {
		return roleDC
	}
	return roleFollower
}

// monitorState is what the loop keeps from one round to the next.
type monitorState struct {
	role      monitorRole
	absent    []string // the offline nodes, if this node is the DC
	evaluated cachedEvaluation
	outages   lastOutages // when each service was last found to be down

	recorded     []problem.Problem // the problems that are open in the journal
	journalGrown <-chan struct{}   // is closed when recorded is outdated

	slowness   []problem.Problem // of this machine; too costly to find in each round
	slownessAt time.Time
}

// run announces problems until ctx is done.
func (m *problemMonitor) run(ctx context.Context) {
	state := &monitorState{role: roleFollower, outages: lastOutages{}}
	m.readJournal(state)
	for wake.Next(ctx, announceEvery) {
		m.overview.liveness.poll(ctx, m.lostNodes()) // probes whether their machines still answer
		if contactMayReturn := m.overview.permit.RidesOut() || m.mode().RidingOut; contactMayReturn {
			continue // raise no alert during the grace period after a loss of contact
		}
		m.updateResponsibility(state)
		m.reconcile(state)
		m.announce(ctx, state, m.collect(ctx, state))
	}
}

// lostNodes returns the nodes that an administrator might be asked to confirm as off.
func (m *problemMonitor) lostNodes() (nodes []string) {
	if mode := m.mode(); mode.Waits { // a two-node cluster that waits for its lost peer
		return []string{mode.Report.Peer}
	}
	for record := range command.Records(m.cib()) {
		mayStillRunResources := !record.Online && !record.Gone()
		if mayStillRunResources && record.Name != m.name {
			nodes = append(nodes, record.Name)
		}
	}
	return nodes
}

// collect returns the problems that are present now, including some that another node announces.
func (m *problemMonitor) collect(ctx context.Context, state *monitorState) []problem.Problem {
	// These three ask other nodes, and leave the answers in m, where the search for problems reads them.
	m.noteQuorum(ctx)
	m.noteServing(ctx)
	m.noteClock(ctx)
	state.evaluated = m.evaluate(state.role, state.evaluated)
	if time.Since(state.slownessAt) >= reevaluateEvery {
		state.slowness = m.tooSlow()
		state.slownessAt = time.Now()
	}
	return slices.Concat(m.withServices(m.localProblems()), state.slowness, state.evaluated.found)
}

// announce enters the problems into the book, and passes what has changed to the alerts and the history.
func (m *problemMonitor) announce(ctx context.Context, state *monitorState, found []problem.Problem) {
	notYetServing := m.notYetServing(ctx, state.outages, found) // restarted services that do not answer yet
	isLeftToDC := func(p problem.Problem) bool { return followsFromCIB(p) && state.role != roleDC }
	own := slices.DeleteFunc(slices.Clone(found), isLeftToDC)

	m.mu.Lock()
	m.book.Prolong(slices.Concat(found, notYetServing), time.Now()) // an outage lasts until clients are served again
	changes := m.book.Step(own, time.Now())                         // what has begun, changed or ended
	situation := alerts.Situation{At: time.Now(), Announced: m.book.Announced(), Changed: changes, Found: m.book.Open()}
	m.mu.Unlock()

	hasQuorum := state.role != roleCutOff
	role, absent := state.role, state.absent // copies, because the alerts may call these functions later
	situation.Absent = absent
	if hasQuorum {
		situation.DC = m.store.DC().Leader
	}
	// The alerts call these two when they need them.
	situation.Responsible = func(p problem.Problem) bool { return m.announcesEndOf(p, role, absent) }
	situation.Shown = func() []problem.Problem {
		m.history.events.CatchUp()
		return m.withAnnounced(found)
	}
	m.notifier.Announce(situation)
	m.history.recordProblemChanges(ctx, changes, hasQuorum)
}

// announcesEndOf reports whether it is for this node to announce the end of a problem.
func (m *problemMonitor) announcesEndOf(p problem.Problem, role monitorRole, absent []string) bool {
	if p.SeenBy == m.name {
		return true
	}
	if role != roleDC {
		return false
	}
	if followsFromCIB(p) {
		return true
	}
	seenByRemovedNode := !slices.Contains(command.NodeNames(m.cib()), p.SeenBy) // which never ends its problems
	return seenByRemovedNode || isOutageOn(absent, p)
}

func followsFromCIB(p problem.Problem) bool { return p.SeenBy == "" }

// isOutageOn reports whether p is a critical problem that one of the nodes has seen.
func isOutageOn(nodes []string, p problem.Problem) bool {
	return p.Severity == problem.Critical && slices.Contains(nodes, p.SeenBy)
}

// updateResponsibility drops the problems for which this node is no longer responsible. The DC also announces the end of
// the outages on offline nodes, because those nodes cannot.
func (m *problemMonitor) updateResponsibility(state *monitorState) {
	role := m.currentRole()
	if role != state.role {
		state.role, state.evaluated = role, cachedEvaluation{}
	}
	state.absent = m.absentNodes(role)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.book.Forget(func(p problem.Problem) bool { return !m.announcesEndOf(p, role, state.absent) })
}

// absentNodes returns the offline nodes, if this one is the DC.
func (m *problemMonitor) absentNodes(role monitorRole) (nodes []string) {
	for record := range command.Records(m.cib()) {
		if role == roleDC && !record.Online && record.Name != m.name {
			nodes = append(nodes, record.Name)
		}
	}
	return nodes
}

// reconcile compares the book with the open problems of the history for which this node is responsible, and corrects
// the history. It sends no alerts, because those have their own record of what was delivered.
func (m *problemMonitor) reconcile(state *monitorState) {
	if !m.history.gateway.hasOwnWrites() {
		return // the journal may lack this node's last announcement
	}
	m.history.events.CatchUp() // the journal may lag behind the log
	select {
	case <-state.journalGrown:
		m.readJournal(state)
	default:
	}
	isOwn := func(p problem.Problem) bool { return m.announcesEndOf(p, state.role, state.absent) }
	recorded := m.withServices(lists.Filter(state.recorded, isOwn))
	m.mu.Lock()
	corrections := m.book.Reconcile(recorded)
	m.mu.Unlock()
	// The DC ends the outages of an offline node, so the two would correct each other for ever.
	if len(corrections) > 0 && command.RecordOf(m.cib(), m.name).Online {
		m.history.noteInJournal(corrections)
	}
}

// readJournal fetches the open problems, which means a pass over all events.
func (m *problemMonitor) readJournal(state *monitorState) {
	_, state.journalGrown = m.history.events.List(api.EventQuery{Last: 1}, nil) // only for the channel
	state.recorded = m.history.events.OpenProblems()
}

// noteQuorum records whether there is quorum. Normally the DC finds the silent nodes. Where none does, this node probes
// them itself: the voters, or the auxiliaries (the nodes without a vote beside a two-node cluster).
func (m *problemMonitor) noteQuorum(ctx context.Context) {
	var silent []string
	hasQuorum := m.overview.local.hasQuorum()
	// An auxiliary can have quorum without a DC, because the two machines keep extending its right to run resources.
	hasNoDC := !hasQuorum || m.overview.local.pairWithoutDC() != nil
	if hasNoDC {
		silent = m.whoIsSilent(ctx, func(s store.Server) bool { return s.Voter })
	} else if m.store.DC().Apart { // a machine that has lost its peer is DC only for itself, and watches no other node
		silent = m.whoIsSilent(ctx, func(s store.Server) bool { return s.Auxiliary })
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.silent = silent
	m.hadQuorum = m.hadQuorum || hasQuorum
}

// cachedEvaluation is the result of one evaluation of the CIB, with the inputs that it depends on.
type cachedEvaluation struct {
	evaluation
	began time.Time
	took  time.Duration

	source     *cib.CIB
	controller *controller.Snapshot
	answering  []string // the lost nodes that answered
}

// evaluate finds the problems that follow from the CIB. That is costly, so it returns last if it can.
func (m *problemMonitor) evaluate(role monitorRole, last cachedEvaluation) cachedEvaluation {
	// A follower needs them only to see when an outage that it has announced is over.
	m.mu.Lock()
	needsNone := role == roleFollower && !m.book.AwaitsRepair()
	m.mu.Unlock()
	if needsNone {
		return cachedEvaluation{}
	}
	snap := m.store.Snapshot()
	next := cachedEvaluation{
		source:     snap.CIB,
		controller: m.overview.controllerState.Load(),
		answering:  m.overview.liveness.answering(),
		began:      time.Now(),
	}
	age := time.Since(last.began)
	// A node that is cut off gets no new CIB, although what runs on it changes.
	isValid := role != roleCutOff && next.hasInputsOf(last) && age < last.validFor()
	isResting := age < min(restFactor*last.took, longestRest)
	if isValid || isResting { // resting keeps an outdated result, so that a large CIB does not occupy a processor
		return last
	}
	next.evaluation = m.findProblems(m.overview.local.shownCIB(snap), forecastEvery)
	next.took = time.Since(next.began)
	return next
}

func (e cachedEvaluation) hasInputsOf(other cachedEvaluation) bool {
	return e.source == other.source && e.controller == other.controller && slices.Equal(e.answering, other.answering)
}

// validFor returns how long the evaluation may be used while its inputs stay the same.
func (e cachedEvaluation) validFor() time.Duration {
	isUnderWay := func(p problem.Problem) bool {
		isBeingRecovered := p.Severity == problem.Critical && p.Handling != problem.NeedsPerson
		return p.ComingUp() || isBeingRecovered
	}
	if slices.ContainsFunc(e.found, isUnderWay) {
		return reevaluateBusyEvery
	}
	if e.outdated { // it has the failover forecast of an earlier CIB
		return forecastEvery
	}
	return reevaluateEvery
}
