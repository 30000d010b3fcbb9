package claim

import "time"

// This file says when the next call for one address is due. It reads no clock.

const (
	// minInterval is between any two calls. Providers allow about one a second.
	minInterval = time.Second
	// maxRetryInterval is short, because clients may be waiting.
	maxRetryInterval = 30 * time.Second
	// settleDelay lets a request that another node has sent before a reunion arrive first.
	settleDelay = time.Second
	// overdueAfter is how long a call that began before a reunion may hold up the one after it.
	overdueAfter = 3 * time.Second
	// A successful call has not helped an address that stays unanswered, so further ones are rare.
	firstRepeat, maxRepeat = 30 * time.Second, 5 * time.Minute
	// splitRepeat is the shortest pause while a pair is apart. Both machines may call, and each call may move the route.
	splitRepeat = time.Minute
)

// schedule is that of one address on its holder.
type schedule struct {
	due      time.Time // zero while no call is needed
	ended    time.Time // of the last call
	failures int       // in a row

	repeatAt    time.Time // for an unanswered address
	repeatPause time.Duration

	splitSince time.Time // when the pair was first seen apart; zero while it is not
}

// isDue says whether a call may begin.
func (s *schedule) isDue(now time.Time) bool {
	return !s.due.IsZero() && !now.Before(s.due) && now.Sub(s.ended) >= minInterval
}

// isOverdue says whether a running call must make way for the next.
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

// interrupt notes a call that was killed through no fault of its own.
func (s *schedule) interrupt(now time.Time) {
	s.ended = now
	s.bringForward(now)
}

// reunite asks for a call that begins after the reunion has settled, and so replaces one that is due earlier.
func (s *schedule) reunite(now time.Time) { s.due = now.Add(settleDelay) }

// followAnswers asks for calls while other nodes get no answer from the address. The caller skips it during a call.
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

// followSplit asks for calls while a pair is apart. The pause is a tenth of that time, within its limits. A machine
// that has not called since the parting waits only half of it, so that the two take turns. The caller skips it during
// a call.
func (s *schedule) followSplit(apart bool, now time.Time) {
	switch {
	case !apart:
		s.splitSince = time.Time{}
		return
	case s.splitSince.IsZero():
		s.splitSince = now
	}
	next := s.ended.Add(min(max(now.Sub(s.splitSince)/10, splitRepeat), maxRepeat))
	if s.ended.Before(s.splitSince) {
		next = s.splitSince.Add(splitRepeat / 2)
	}
	if s.due.IsZero() && !now.Before(next) {
		s.due = now
	}
}
