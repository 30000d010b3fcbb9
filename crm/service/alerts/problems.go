package alerts

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/wake"
	"systole/crm/view/incident"
	"systole/crm/view/lists"
)

// This file sends problems to the recipients that the daemon serves itself, such as mail and webhooks (the built-in
// types). There is no queue: [Dispatcher.Announce] compares the open problems with the ledger, which has a receipt for
// what each recipient has received (ledger.go). A recipient that lacks something gets a goroutine, its sender, until
// it lacks nothing. DESIGN.md has the rules.

const (
	// vanishTime is how long a problem with an open receipt must be missing to count as over, if this node has not seen its end.
	vanishTime = 10 * time.Second
	// reunionTime is how long a waiting message is held back when a node is reachable again, because the node's return
	// is about to end most problems.
	reunionTime = 10 * time.Second
	// maxTimeoutFactor bounds how far the alert's timeout grows for a recipient that takes a message but is slow to confirm it.
	maxTimeoutFactor = 4
)

// Situation is what a node knows of the problems at one moment. To announce a problem is to record it in the history of events.
type Situation struct {
	At time.Time
	// Announced are the open problems that this node has announced, or has taken over from the history.
	Announced []problem.Problem
	// Changed are the announcements of this moment, including the ends.
	Changed []problem.Problem
	// Found are the problems that this node is responsible for and finds now, whether or not they are announced.
	Found []problem.Problem
	// Responsible reports whether it is for this node to announce the end of a problem.
	Responsible func(problem.Problem) bool
	// DC is the DC's name, or "". Absent are the offline nodes, if this node is the DC.
	DC     string
	Absent []string
	// Shown returns the problems that "crm health" lists. It may be slow.
	Shown func() []problem.Problem
}

// problemState is the part of a Dispatcher that sends problems.
type problemState struct {
	mu           sync.Mutex // guards all but the channels; never held during a request or a write
	ledger       Ledger
	situation    Situation
	targets      []Target // those of a built-in type
	wanted       wanted
	missingSince map[string]time.Time // by ID, the problems with an open receipt that are neither announced nor found
	senders      map[string]*sender   // the running ones, by ledger key
	answered     map[string]bool      // by node, whether it has answered the last exchange
	reunited     time.Time            // when a silent node last answered again

	unsaved, unshared chan struct{} // signal a change of the ledger
}

// Announce takes the present situation, which the caller must pass again and again. It never waits, and does nothing on a nil
// Dispatcher. Alert agents get the changes once; the built-in types get whatever they lack.
func (t *Dispatcher) Announce(s Situation) {
	if t == nil {
		return
	}
	var announcements []Event
	for _, p := range s.Changed {
		announcements = append(announcements, problemEvent(t.Node, p, s.At))
	}
	if announcements != nil {
		t.post(input{events: announcements})
	}
	ps := &t.problems
	ps.mu.Lock()
	before, open := ps.situation, ps.ledger.open()
	ps.situation = s
	ps.mu.Unlock()
	if s.DC != before.DC || !slices.Equal(s.Absent, before.Absent) {
		wake.Nudge(ps.unshared)
	}
	var targets []Target
	if len(s.Announced) > 0 || len(open) > 0 { // otherwise nothing can be due, and an idle node need not read its alerts
		targets = t.builtinTargets()
	}

	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.targets = targets
	ps.updateWanted(open)
	for _, to := range targets {
		if ps.ledger.reconcile(to, ps.wanted, s.At) {
			ps.ledgerChanged()
		}
		switch running := ps.senders[to.ledgerKey()]; {
		case running == nil && ps.ledger.due(to, ps.wanted) != nil:
			wake.Nudge(t.wakeup)
		case running != nil && running.settings != to.settingsDigest():
			running.settings = to.settingsDigest()
			wake.Nudge(running.retryNow)
		}
	}
}

func (t *Dispatcher) builtinTargets() []Target {
	return lists.Filter(Targets(t.Known().Configuration(), time.Now()), Target.IsBuiltin)
}

func (ps *problemState) ledgerChanged() {
	wake.Nudge(ps.unsaved)
	wake.Nudge(ps.unshared)
}

// updateWanted derives what the recipients should know from the situation. open are the problems with an open receipt.
func (ps *problemState) updateWanted(open []problem.Problem) {
	s, found := ps.situation, setOf(ps.situation.Found)
	w := wanted{announced: setOf(s.Announced), fresh: setOf(s.Changed), sendable: problemSet{}, ended: map[string]time.Time{}}
	w.addSendable(found)
	missingSince := ps.addEnded(&w, open, found)
	ps.wanted, ps.missingSince = w, missingSince
}

// addSendable adds the announced problems that are still found, with the severity that was announced.
func (w *wanted) addSendable(found problemSet) {
	for id, announced := range w.announced {
		switch now, isFound := found[id]; {
		case !isFound || now.Severity != announced.Severity: // the next announcement is about to say so
		case now.Handling == announced.Handling:
			w.sendable[id] = now // its text is more recent
		default:
			w.sendable[id] = announced
		}
	}
}

// addEnded adds to w the open problems that have ended: their end has been announced, or they have been missing for
// vanishTime. A problem is missing if it is neither announced nor found. It returns since when each has been missing.
func (ps *problemState) addEnded(w *wanted, open []problem.Problem, found problemSet) map[string]time.Time {
	s, missingSince := ps.situation, map[string]time.Time{}
	for _, p := range open {
		id := p.ID()
		if w.announced.has(id) || found.has(id) || !s.Responsible(p) {
			continue
		}
		since, wasMissing := ps.missingSince[id]
		if !wasMissing {
			since = s.At
		}
		missingSince[id] = since
		// A node that is offline for the cluster, but still answers, sends the ends of its problems itself.
		observerAnswers := ps.answered[p.SeenBy]
		switch until, hadEnded := ps.wanted.ended[id]; {
		case w.fresh[id].Over():
			w.ended[id] = w.fresh[id].Until
		case hadEnded:
			w.ended[id] = until
		case s.At.Sub(since) >= vanishTime && !observerAnswers:
			w.ended[id] = since
		}
	}
	return missingSince
}

// sender delivers problems to one recipient, until it lacks nothing.
type sender struct {
	*Dispatcher
	key      string        // in the ledger
	settings string        // the digest of the alert's attributes; guarded by problemState.mu
	retryNow chan struct{} // ends the pause after a failure

	firstExchange, lastExchange time.Time  // of ledgers
	failures                    int        // failed rounds in a row; a round tries each node of [sender.route]
	timeoutFactor               int        // multiplies the alert's timeout; see maxTimeoutFactor
	via                         string     // the node that has delivered the last message
	suspects                    problemSet // those of a refused mail that have yet to be tried in a mail of their own
}

// startSenders starts a sender for each recipient that lacks something and has none.
func (t *Dispatcher) startSenders(ctx context.Context) {
	ps := &t.problems
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, to := range ps.targets {
		if key := to.ledgerKey(); ps.senders[key] == nil && ps.ledger.due(to, ps.wanted) != nil {
			s := &sender{Dispatcher: t, key: key, settings: to.settingsDigest(), retryNow: make(chan struct{}, 1), timeoutFactor: 1, via: t.Node}
			ps.senders[key] = s
			t.wait.Go(func() { s.run(ctx) })
		}
	}
}

func (s *sender) run(ctx context.Context) {
	defer func() {
		s.problems.mu.Lock()
		defer s.problems.mu.Unlock()
		delete(s.problems.senders, s.key)
	}()
	for ctx.Err() == nil {
		s.refresh(ctx)
		to, due := s.due()
		if len(due) == 0 {
			return
		}
		pause := s.reunionLeft()
		if pause <= 0 {
			pause = s.send(ctx, to, due)
		}
		if pause > 0 {
			wake.Doze(ctx, pause, s.retryNow)
		}
	}
}

// refresh fetches the other nodes' receipts, unless it has just done so.
func (s *sender) refresh(ctx context.Context) {
	if time.Since(s.lastExchange) < exchangeTimeout {
		return
	}
	s.exchange(ctx)
	s.lastExchange = time.Now()
	if s.firstExchange.IsZero() {
		s.firstExchange = s.lastExchange
	}
}

// reunionLeft returns how long to hold a message back, because a node has become reachable while it was waiting.
func (s *sender) reunionLeft() time.Duration {
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	if !s.problems.reunited.After(s.firstExchange) {
		return 0
	}
	return reunionTime - time.Since(s.problems.reunited)
}

// due returns the recipient as it is configured now, and what it lacks. The problem that this recipient cannot be
// reached (its own failure) is due only when nothing else is, because any other delivery ends that problem.
func (s *sender) due() (Target, []problem.Problem) {
	ps := &s.problems
	ps.mu.Lock()
	defer ps.mu.Unlock()
	i := slices.IndexFunc(ps.targets, func(to Target) bool { return to.ledgerKey() == s.key })
	if i < 0 {
		return Target{}, nil
	}
	to := ps.targets[i]
	due := ps.ledger.due(to, ps.wanted)
	others := lists.Filter(due, func(p problem.Problem) bool { return p.Over() || !s.isOwnFailure(to, p) })
	if len(others) > 0 || !s.isFailing(to.ID) {
		return to, others
	}
	return to, due
}

// isOwnFailure reports whether p is the problem that this node cannot deliver alerts to this very recipient.
func (t *Dispatcher) isOwnFailure(to Target, p problem.Problem) bool {
	return p.Kind == problem.Undelivered && p.Subject == to.ID && p.SeenBy == t.Node
}

// endsOwnFailure reports whether a message says only that this node can deliver to the recipient again.
func (t *Dispatcher) endsOwnFailure(to Target, due []problem.Problem) bool {
	return len(due) == 1 && due[0].Over() && t.isOwnFailure(to, due[0])
}

// send delivers one message about due problems, records the result, and returns how long to pause.
func (s *sender) send(ctx context.Context, to Target, due []problem.Problem) time.Duration {
	due, alone := s.selectProblems(to, due)
	event, worthSending := s.compose(to, due, alone)
	if !worthSending {
		s.record(to, due, received)
		return 0
	}
	var waiting []Call
	if !alone {
		waiting = s.takeWaiting(to) // a mail takes along the events that wait for the next one
	}
	m := Message{Recipient: s.key, Timeout: to.timeLimit() * time.Duration(s.timeoutFactor), Number: s.number.Add(1)}
	for _, c := range waiting {
		m.Events = append(m.Events, c.Event)
	}
	m.Events = append(m.Events, event)

	result := s.deliverSomewhere(ctx, to, m, due)
	if result.Outcome != delivered {
		s.putBack(to, waiting)
	}
	switch result.Outcome {
	case delivered:
		s.record(to, due, received)
		s.failures = 0
		return 0
	case rejected:
		s.Log.Warn("alert refused", "alert", to.Alert, "recipient", to.ID, "event", event.Text(), "err", result.Error)
		hasSeveralParts := !alone && (len(due) > 1 || len(waiting) > 0 || mentionsOthers(event, due[0]))
		if hasSeveralParts { // the refusal may be meant for any part, so each is tried alone
			s.suspects = setOf(due)
			return 0
		}
		s.record(to, due, refused)
		return 0
	case outdated:
		return 0
	case unconfirmed:
		s.record(to, due, uncertain)
		s.timeoutFactor = min(2*s.timeoutFactor, maxTimeoutFactor)
	case busy:
		return min(max(result.RetryAfter, time.Second), maxRetryAfter)
	}
	s.failures++
	return retryInterval
}

// selectProblems returns the due problems for the next message, and drops the suspects that are no longer due.
// alone is true if the message is about one problem and must mention nothing else: only mail combines several, and
// not while the parts of a refused mail are being tried.
func (s *sender) selectProblems(to Target, due []problem.Problem) (_ []problem.Problem, alone bool) {
	suspects := lists.Filter(due, func(p problem.Problem) bool { return s.suspects.has(p.ID()) })
	s.suspects = setOf(suspects)
	if len(suspects) > 0 {
		due = suspects
	}
	alone = !to.batches() || len(suspects) > 0
	if alone { // take turns, so that a message on which the server fails holds up no other
		due = []problem.Problem{due[s.failures%len(due)]}
	}
	return due, alone
}

// mentionsOthers reports whether a mail about p mentions other problems too.
func mentionsOthers(e Event, p problem.Problem) bool {
	return slices.ContainsFunc(slices.Concat(e.Incidents, e.Unresolved), func(in incident.Incident) bool {
		return slices.ContainsFunc(in.Causes, func(cause problem.Problem) bool { return cause.ID() != p.ID() })
	})
}

// compose returns the event for due problems. A mail is about incidents (groups of related problems), and is needless
// if earlier mails cover the problems.
// With alone, it leaves out other incidents, and the other problems that the recipient has not received.
func (s *sender) compose(to Target, due []problem.Problem, alone bool) (e Event, worthSending bool) {
	if !to.batches() {
		return problemEvent(s.Node, due[0], time.Now()), true
	}
	ps := &s.problems
	ps.mu.Lock()
	situation := ps.situation
	ps.mu.Unlock()
	shown := lists.Filter(situation.Shown(), to.wantsProblem)
	isShown := setOf(shown)
	for _, p := range due { // Shown is evaluated later than the difference, and may have lost one
		if !p.Over() && !isShown.has(p.ID()) {
			shown = append(shown, p)
		}
	}
	ps.mu.Lock()
	known := ps.ledger.known(to)
	ps.mu.Unlock()
	isKnown := setOf(known)
	if isDue := setOf(due); alone {
		shown = lists.Filter(shown, func(p problem.Problem) bool { return isDue.has(p.ID()) || isKnown.has(p.ID()) })
	}
	for _, p := range due { // an end closes an incident, also if the opening is uncertain or an update was refused
		if p.Over() && !isKnown.has(p.ID()) {
			p.Until = time.Time{}
			known = append(known, p)
		}
	}
	e, worthSending = incidentEvent(s.Node, incident.Update{At: time.Now(), Before: known, Changed: due, Open: shown})
	if alone {
		e.Unresolved = nil
	}
	return e, worthSending
}

func (s *sender) record(to Target, problems []problem.Problem, state receiptState) {
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	s.problems.ledger.record(to, problems, state, time.Now())
	s.problems.ledgerChanged()
}

// deliverSomewhere tries the nodes of one round, until one delivers the message or it is clear that none should try.
func (s *sender) deliverSomewhere(ctx context.Context, to Target, m Message, due []problem.Problem) (worst Attempt) {
	worst.Outcome = failed
	if s.isOwnFailure(to, due[0]) { // only this node's own delivery can end that problem
		s.via = s.Node
	}
	for _, node := range s.route() {
		var a Attempt
		switch {
		case !s.stillDue(due) && worst.Outcome == failed: // a refusal or a possible delivery must still be recorded
			return Attempt{Outcome: outdated}
		case node == s.Node:
			a = s.deliverHere(ctx, to, m, due)
		default:
			a = s.deliverThrough(ctx, node, m)
		}
		switch a.Outcome {
		case delivered:
			s.via = node
			return a
		case busy, badPassword, outdated:
			return a
		case rejected, unconfirmed:
			worst = a
		}
		if s.endsOwnFailure(to, due) { // only a delivery from this node would show that it is true
			break
		}
	}
	return worst
}

// deliverHere makes this node's attempt, and records a failure as this node's problem.
func (s *sender) deliverHere(ctx context.Context, to Target, m Message, due []problem.Problem) Attempt {
	a, err := s.attempt(ctx, to, m, func() bool {
		if s.failures > 0 { // this connection may be the first sign that the network is back
			s.lastExchange = time.Time{} // makes refresh fetch the receipts
		}
		s.refresh(ctx)
		return s.stillDue(due) && s.reunionLeft() <= 0
	})
	switch {
	case a.Outcome == outdated:
	case a.Outcome == rejected && s.endsOwnFailure(to, due): // if that opened the problem again, the two messages could alternate for ever
	default:
		s.recordAttempt(ctx, to, err)
	}
	return a
}

// stillDue reports whether the recipient still lacks all of some problems.
func (s *sender) stillDue(problems []problem.Problem) bool {
	_, due := s.due()
	now := setOf(due)
	isOutdated := func(p problem.Problem) bool { return !now.has(p.ID()) || now[p.ID()].Over() != p.Over() }
	return !slices.ContainsFunc(problems, isOutdated)
}

// retryAfterTest sends at once what a recipient lacks or has refused, now that a test has reached it.
func (t *Dispatcher) retryAfterTest(to Target) {
	ps := &t.problems
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.ledger.forgetRefusals(to, time.Now())
	ps.ledgerChanged()
	if running := ps.senders[to.ledgerKey()]; running != nil {
		wake.Nudge(running.retryNow)
	}
}
