package events

import (
	"fmt"
	"slices"
	"sync"

	"systole/crm/api"
	"systole/crm/planning/status"
)

// Limits of the journal. They cover weeks of a healthy cluster, and some hours of one in which something fails all the time.
const (
	maxEvents = 20_000
	maxBytes  = 8 << 20 // as estimated by size
)

// Journal keeps the newest events in the order of the log. It is safe for concurrent use.
type Journal struct {
	mu     sync.Mutex
	events []api.HistoryEvent
	bytes  int
	more   chan struct{} // closed and replaced whenever events are added
}

// NewJournal returns an empty Journal.
func NewJournal() *Journal { return &Journal{more: make(chan struct{})} }

// add inserts events in ID order, drops the oldest beyond the limits, and returns the new events. late is true if one of them
// was inserted before the end.
func (j *Journal) add(events []api.HistoryEvent) (fresh []api.HistoryEvent, late bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range events {
		at, known := slices.BinarySearchFunc(j.events, e, func(a, b api.HistoryEvent) int { return api.CompareEvents(a.ID, b.ID) })
		if known {
			continue
		}
		late = late || at < len(j.events)
		j.events = slices.Insert(j.events, at, e)
		j.bytes += size(e)
		fresh = append(fresh, e)
	}
	if fresh == nil {
		return nil, false
	}
	drop := 0
	for drop < len(j.events) && (len(j.events)-drop > maxEvents || j.bytes > maxBytes) {
		j.bytes -= size(j.events[drop])
		drop++
	}
	clear(j.events[:drop])
	j.events = j.events[drop:]
	close(j.more)
	j.more = make(chan struct{})
	return fresh, late
}

// renumberAfter moves the events of later log entries to the end of the entry at index, in their order. It returns all events.
func (j *Journal) renumberAfter(index uint64) []api.HistoryEvent {
	j.mu.Lock()
	defer j.mu.Unlock()
	previousID, firstToMove := fmt.Sprintf("%d.0", index), fmt.Sprintf("%d.0", index+1)
	for i := range j.events {
		e := &j.events[i]
		if api.CompareEvents(e.ID, firstToMove) >= 0 {
			j.bytes -= size(*e)
			e.ID = offLogIDAfter(previousID, e.Time)
			j.bytes += size(*e)
		}
		if api.CompareEvents(e.ID, previousID) > 0 {
			previousID = e.ID
		}
	}
	return slices.Clone(j.events)
}

// size estimates the memory that an event takes, in bytes.
func size(e api.HistoryEvent) int {
	n := len(e.ID) + len(e.Text) + len(e.User) + len(e.Attribute) + 100 // the rest of an event
	if e.Problem != nil {
		n *= 3 // the problem repeats the event's text and names
	}
	for _, names := range [][]string{e.Nodes, e.Resources, e.Objects, e.Affected} {
		for _, name := range names {
			n += len(name) + 16
		}
	}
	return n
}

// List returns the events that q selects, and a channel that is closed when more are added. resources is q.Resource as
// expanded by [ResourcesIn].
func (j *Journal) List(q api.EventQuery, resources []string) ([]api.HistoryEvent, <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var out []api.HistoryEvent
	for _, e := range slices.Backward(j.events) {
		tooOld := q.After != "" && api.CompareEvents(e.ID, q.After) <= 0
		enough := q.Last > 0 && len(out) == q.Last
		if tooOld || enough {
			break
		}
		if matches(q, resources, e) {
			out = append(out, e)
		}
	}
	slices.Reverse(out)
	return out, j.more
}

// Newest is the ID of the last event, "" before the first.
func (j *Journal) Newest() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.events) == 0 {
		return ""
	}
	return j.events[len(j.events)-1].ID
}

func matches(q api.EventQuery, resources []string, e api.HistoryEvent) bool {
	inPeriod := (q.Since.IsZero() || !e.Time.Before(q.Since)) && (q.Until.IsZero() || !e.Time.After(q.Until))
	onNode := q.Node == "" || slices.Contains(e.Nodes, q.Node)
	isConcerned := func(id string) bool { return concerns(e, id) }
	return inPeriod && onNode && (q.Resource == "" || slices.ContainsFunc(resources, isConcerned))
}

// concerns reports whether the event is about a resource, one of its instances or the node that it ran on, or about another
// object with this id.
func concerns(e api.HistoryEvent, id string) bool {
	same := func(name string) bool {
		return name == id || status.BaseName(name) == id || name == status.BaseName(id)
	}
	return slices.ContainsFunc(e.Resources, same) || slices.ContainsFunc(e.Affected, same) || slices.Contains(e.Objects, id)
}
