package fencing

import (
	"errors"
	"slices"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/wake"
)

// Event is one pending or finished fencing, as "stonith_admin --history" shows it.
type Event = api.FenceEvent

// The states of an event.
const (
	Pending = "pending"
	Success = "success"
	Failed  = "failed"
)

// Cancelled is the error of a fencing that was called off before a device had answered. It proves nothing about the target.
type Cancelled string

func (c Cancelled) Error() string { return string(c) }

// OnlyBecause reports whether every error inside an error of [Fence] is cause, so that no device has failed by itself.
func OnlyBecause(err, cause error) bool {
	switch e := err.(type) {
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(err error) bool { return !OnlyBecause(err, cause) })
	case interface{ Unwrap() error }:
		return OnlyBecause(e.Unwrap(), cause)
	}
	return err != nil && errors.Is(err, cause)
}

// historyKept bounds the events kept (Pacemaker's fencer keeps 500).
const historyKept = 500

// History lists the fencings that this node has requested as DC, and those that others have [Shared]. The zero value is
// ready, and it is safe for concurrent use. It is kept only in memory; the CIB records which nodes were fenced.
type History struct {
	mu     sync.Mutex
	events []*Event

	forgotten map[string]time.Time // see [Shared.Forgotten]
	version   int                  // counts this node's own changes
	changed   wake.Bell
}

// Begin records a request; the returned function records its outcome.
func (h *History) Begin(e Event) (end func(delegate string, err error, at time.Time)) {
	e.State = Pending
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, &e)
	h.trim()
	return func(delegate string, err error, at time.Time) {
		h.mu.Lock()
		defer h.mu.Unlock()
		e.Delegate, e.Completed, e.State = delegate, at, Success
		if err != nil {
			e.State, e.Reason = Failed, err.Error()
			_, e.Cancelled = err.(Cancelled)
			return
		}
		h.edited()
	}
}

// trim drops the oldest events beyond historyKept. The caller holds the lock.
func (h *History) trim() { h.events = slices.Delete(h.events, 0, max(0, len(h.events)-historyKept)) }

// List returns the events of a target, or of all for "", newest first.
func (h *History) List(target string) []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []Event
	for _, e := range slices.Backward(h.events) {
		if target == "" || e.Target == target {
			out = append(out, *e)
		}
	}
	return out
}

// Forget drops finished events of a target, or of all.
func (h *History) Forget(target string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = slices.DeleteFunc(h.events, func(e *Event) bool {
		drop := e.State != Pending && (target == "" || e.Target == target)
		if drop {
			h.forgetUntil(e.Target, e.Completed)
		}
		return drop
	})
	h.edited()
}
