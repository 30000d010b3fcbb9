package fencing

import (
	"maps"
	"slices"
	"time"
)

// This file merges the fencing histories of the nodes, so that a successful fencing is still listed after the DC that
// ran it has rebooted. That happens in every test that fences each node in turn.

// Shared is the part of a [History] that nodes send each other. It is never proof that a node is off.
type Shared struct {
	Successes []Event
	// Forgotten has, for each target, the time up to which an administrator has cleaned up its events.
	Forgotten map[string]time.Time
}

// Empty reports whether there is nothing to send.
func (s Shared) Empty() bool { return len(s.Successes) == 0 && len(s.Forgotten) == 0 }

// Shared returns what to send, a count of this node's own changes, and a channel that the next change closes.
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

// forgetUntil marks a target's events up to a time as cleaned up. The caller holds the lock.
func (h *History) forgetUntil(target string, until time.Time) {
	if h.forgotten == nil {
		h.forgotten = map[string]time.Time{}
	}
	if until.After(h.forgotten[target]) {
		h.forgotten[target] = until
	}
}

// edited counts a local change, and wakes those who wait for one. The caller holds the lock.
func (h *History) edited() {
	h.version++
	h.changed.Ring()
}
