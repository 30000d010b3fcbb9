package drain

import (
	"net/netip"
	"slices"
	"sync"
	"time"
)

// This file shares one time limit among the addresses that leave a node together (a move). For example, with a limit of
// 5 s, if the first address drains for 4 s, the second gets 1 s for requests that are older than the move.

const (
	// overtime extends a move's limit for requests that arrived during the move, at addresses that drain late.
	overtime = 1500 * time.Millisecond
	// replanDelay is the longest gap between two stops of one move, when the DC has had to compute a new transition.
	replanDelay = 200 * time.Millisecond
)

// Turn is the time that one address has for its drain.
type Turn struct {
	// End is the deadline, including the resets, for requests that are younger than the move.
	End time.Time
	// oldEnd is the deadline for older requests. moveBegan is when the move began, not counting its pauses.
	oldEnd, moveBegan time.Time
}

// Until returns the turn of an address that shares its time with no other.
func Until(end time.Time) Turn { return Turn{End: end, oldEnd: end} }

// endFor returns the deadline for a busy connection, which depends on whether its request arrived after the move began.
func (t Turn) endFor(c connection, now time.Time) time.Time {
	if c.sinceReceived < now.Sub(t.moveBegan) {
		return t.End
	}
	return t.oldEnd
}

// Moves tracks the drain time that a node's latest move has used. The zero value is ready, and safe for concurrent use.
type Moves struct {
	mu     sync.Mutex
	latest *move
}

// move counts the time during which any of its addresses was draining.
type move struct {
	transition string
	addresses  []netip.Addr
	draining   int
	longest    time.Duration // the longest of the addresses' limits
	spent      time.Duration // the drain time so far, as of changed
	changed    time.Time
}

// Join gives an address its turn, which lasts no longer than limit. Call done when the address is gone.
// transition names the plan that has ordered the stop, if that is known.
func (m *Moves) Join(addr netip.Addr, transition string, limit time.Duration) (t Turn, done func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if m.latest == nil || !m.latest.includes(addr, transition, now) {
		m.latest = &move{}
	}
	current := m.latest
	current.transition = transition
	current.addresses = append(current.addresses, addr)
	current.longest = max(current.longest, limit)
	current.count(+1, now)
	return current.turn(limit, now), func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		current.count(-1, time.Now())
	}
}

// includes reports whether the stop of addr belongs to this move, rather than beginning a new one.
func (m *move) includes(addr netip.Addr, transition string, now time.Time) bool {
	cameBack := slices.Contains(m.addresses, addr)
	samePlan := transition != "" && transition == m.transition
	follows := m.draining > 0 || now.Sub(m.changed) < replanDelay
	return !cameBack && (samePlan || follows)
}

// count changes the number of addresses that are draining.
func (m *move) count(change int, now time.Time) {
	if m.draining > 0 {
		m.spent += now.Sub(m.changed)
	}
	m.draining += change
	m.changed = now
}

// turn returns what is left of limit. A late address gets half of the remaining overtime, so that others get some too.
func (m *move) turn(limit time.Duration, now time.Time) Turn {
	left := max(limit-m.spent, 0)
	share := min((m.longest+overtime-m.spent)/2, limit)
	return Turn{End: now.Add(max(left, share)), oldEnd: now.Add(left), moveBegan: now.Add(-m.spent)}
}
