package fencing

import (
	"maps"
	"slices"
	"time"
)

// This file lets successful fencings outlive the DC that has run them: in a test of the fencing, each node is reset in turn.

// Shared is what nodes tell each other of their histories. It is never proof that a node is off.
type Shared struct {
	Successes []Event
	// Forgotten has, for each target, the completion of the newest event that was cleaned up.
	Forgotten map[string]time.Time
}

// Empty says that there is nothing to tell.
func (s Shared) Empty() bool { return len(s.Successes) == 0 && len(s.Forgotten) == 0 }

// Shared also returns how often this node itself has changed that, and a channel that is closed by the next change.
func (h *History) Shared() (s Shared, version int, next <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.Forgotten = maps.Clone(h.forgotten)
	for _, e := range h.events {
		if e.State == Success {
			s.Successes = append(s.Successes, *e)
		}
	}
	return s, h.version, h.changed.Wait()
}

// Merge takes in what another node knows. Order and repetition make no difference.
func (h *History) Merge(s Shared) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for target, until := range s.Forgotten {
		h.forgetUntil(target, until)
	}
	for _, e := range s.Successes {
		same := func(own *Event) bool {
			return own.Target == e.Target && own.Origin == e.Origin && own.Requested.Equal(e.Requested)
		}
		if !slices.ContainsFunc(h.events, same) {
			h.events = append(h.events, &e)
		}
	}
	h.events = slices.DeleteFunc(h.events, func(e *Event) bool { return e.State == Success && !e.Completed.After(h.forgotten[e.Target]) })
	slices.SortStableFunc(h.events, func(a, b *Event) int { return a.Requested.Compare(b.Requested) })
	h.trim()
	h.changed.Ring()
}

// forgetUntil needs the lock.
func (h *History) forgetUntil(target string, until time.Time) {
	if h.forgotten == nil {
		h.forgotten = map[string]time.Time{}
	}
	if until.After(h.forgotten[target]) {
		h.forgotten[target] = until
	}
}

// edited needs the lock.
func (h *History) edited() {
	h.version++
	h.changed.Ring()
}
