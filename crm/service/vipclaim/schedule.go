package vipclaim

import "time"

// This file computes when the next call of an address's claim command is due. The command asks the hosting provider to route
// the address to this node. It is repeated after a failure, and after a reunion: the return of a node that was cut off, and
// may have claimed the address too. The file does no I/O, and the caller passes the time.

const (
	// minInterval is the minimum pause between two calls. Providers allow about one per second.
	minInterval = time.Second
	// maxRetryInterval caps the backoff after failures. It is short, because clients may be waiting.
	maxRetryInterval = 30 * time.Second
	// settleDelay delays the call after a reunion, so that an earlier request from another node reaches the provider first.
	settleDelay = time.Second
	// overdueAfter is how long a call that began before a reunion may hold up the one after it.
	overdueAfter = 3 * time.Second
	// firstRepeat and maxRepeat bound the backoff for an address that gets no answer although its call has succeeded.
	firstRepeat, maxRepeat = 30 * time.Second, 5 * time.Minute
	// splitRepeat is the shortest pause while the two nodes of a pair are disconnected, and may both be claiming the address.
	splitRepeat = time.Minute
)

// schedule is the timing state of one address on the node that holds it.
type schedule struct {
	due      time.Time // zero while no call is needed
	ended    time.Time // when the last call ended
	failures int       // the number of consecutive failed calls

	repeatAt    time.Time     // the earliest next call for an address that gets no answer
	repeatPause time.Duration // the current backoff for repeatAt

	splitSince time.Time // when the pair was first seen apart; zero while it is not
}

func (s *schedule) isDue(now time.Time) bool {
	return !s.due.IsZero() && !now.Before(s.due) && now.Sub(s.ended) >= minInterval
}

// isOverdue reports whether a running call must make way for the next.
func (s *schedule) isOverdue(now time.Time) bool {
	return !s.due.IsZero() && now.Sub(s.due) >= overdueAfter
}

func (s *schedule) begin() { s.due = time.Time{} }

// bringForward makes a call due no later than the given time.
func (s *schedule) bringForward(to time.Time) {
	if s.due.IsZero() || to.Before(s.due) {
		s.due = to
	}
}

func (s *schedule) succeed(now time.Time) { s.ended, s.failures = now, 0 }

func (s *schedule) fail(now time.Time) {
	s.ended = now
	s.bringForward(now.Add(min(minInterval<<min(s.failures, 5), maxRetryInterval)))
	s.failures++
}

// interrupt records a call that was killed, for example because the lease expired. The next one is due at once, without backoff.
func (s *schedule) interrupt(now time.Time) {
	s.ended = now
	s.bringForward(now)
}

// reunite schedules a call for settleDelay after a reunion. It also postpones a call that was due earlier.
func (s *schedule) reunite(now time.Time) { s.due = now.Add(settleDelay) }

// followAnswers schedules calls, with backoff, while the address gets no answer. It must not be used while a command runs.
func (s *schedule) followAnswers(unanswered bool, now time.Time) {
	switch {
	case !unanswered:
		s.repeatAt, s.repeatPause = time.Time{}, 0
	case s.due.IsZero() && !now.Before(s.repeatAt):
		s.due = now
		s.repeatPause = min(max(2*s.repeatPause, firstRepeat), maxRepeat)
		s.repeatAt = now.Add(s.repeatPause)
	}
}

// followSplit repeats the call while the two nodes of a pair are disconnected. The pause is a tenth of the split's age,
// from splitRepeat to maxRepeat. A node that has not called since the split began waits splitRepeat/2, so that the two
// nodes alternate. It must not be used while a command is running.
func (s *schedule) followSplit(apart bool, now time.Time) {
	switch {
	case !apart:
		s.splitSince = time.Time{}
		return
	case s.splitSince.IsZero():
		s.splitSince = now
	}
	pause := min(max(now.Sub(s.splitSince)/10, splitRepeat), maxRepeat)
	next := s.ended.Add(pause)
	if s.ended.Before(s.splitSince) {
		next = s.splitSince.Add(splitRepeat / 2)
	}
	if s.due.IsZero() && !now.Before(next) {
		s.due = now
	}
}
