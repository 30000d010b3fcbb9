package api

import (
	"cmp"
	"context"
	"iter"
	"strconv"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/resources"
)

// This file reads the history of the cluster ("crm history events"), also as a stream of new events.

// EventKind is what a [HistoryEvent] is about.
type EventKind string

// The kinds.
const (
	EventNode      EventKind = "node"      // a node came, left, was lost or is proven to run nothing
	EventDC        EventKind = "dc"        // another node has become the DC
	EventFencing   EventKind = "fencing"   // requested, done or failed
	EventDecision  EventKind = "decision"  // what the DC is going to do, and why
	EventResource  EventKind = "resource"  // started, stopped, moved, failed
	EventAttribute EventKind = "attribute" // of a node, until its next start
	EventChange    EventKind = "change"    // somebody changed the configuration
	EventProblem   EventKind = "problem"   // a problem has opened, become graver, or is over
)

// HistoryEvent is an entry in the cluster's event history. All nodes have the same events, with the same IDs.
type HistoryEvent struct {
	// ID is an identifier of the form INDEX.N, where INDEX is the position in the replicated log and N numbers the events
	// at that position.
	//
	// See [CompareEvents].
	ID   string    `json:"id"`
	Time time.Time `json:"time"`
	Kind EventKind `json:"kind"`
	// Warning is true if the event needs attention, such as a lost node, a fencing action, a failure or a blocked
	// resource.
	Warning bool `json:"warning,omitempty"`
	// Text is a one-line description of the event. It may include text supplied by agents or users.
	Text string `json:"text"`
	// User is the user who requested the action; empty if the cluster acted on its own.
	User string `json:"user,omitempty"`
	// Nodes are the nodes mentioned in the text.
	Nodes []string `json:"nodes,omitempty"`
	// Resources are the IDs of the primitives mentioned in the text.
	Resources []string `json:"resources,omitempty"`
	// Objects are the IDs of any other configuration objects mentioned in the text.
	Objects []string `json:"objects,omitempty"`
	// Attribute is the transient node attribute mentioned in the text.
	Attribute string `json:"attribute,omitempty"`
	// Problem is the problem being reported, for events of the kind "problem".
	Problem *problem.Problem `json:"problem,omitempty"`
	// Left is true if the node left the cluster cleanly, for events of the kind "node".
	Left bool `json:"left,omitempty"`
	// Hiccup is true if the node was out of contact and returned within ride-out, for events of the kind "node".
	Hiccup bool `json:"hiccup,omitempty"`
	// MonitorFailed is true if a recurring monitor has found a failure, for events of the kind "resource".
	MonitorFailed bool `json:"monitor_failed,omitempty"`
	// Action is the action, such as "start" or "monitor", for events of the kind "resource".
	Action resources.Action `json:"action,omitempty"`
	// ActionFailed is true if an action other than a monitor has failed, such as a start, for events of the kind "resource".
	ActionFailed bool `json:"action_failed,omitempty"`
	// Automatic is true if the cluster has fenced the node without being asked to, for events of the kind "fencing".
	Automatic bool `json:"automatic,omitempty"`
	// Affected are the resources that may have been running on the node, for node and fencing events.
	Affected []string `json:"affected,omitempty"`
}

// EventQuery selects events. The zero value selects all.
type EventQuery struct {
	Since, Until time.Time // both included; zero means no limit
	// Node selects the events that name the node. Resource selects those that concern the resource, which may also be a group, a
	// clone or a tag.
	Node, Resource string
	// After is the ID of the last event that is known already.
	After string
	// Last limits the answer to that many events, the newest ones; 0 means all.
	Last int
}

// CompareEvents compares two event ids: the event that was committed first comes first. An id that is not valid comes before
// all others.
func CompareEvents(a, b string) int {
	i, m := eventID(a)
	j, n := eventID(b)
	return cmp.Or(cmp.Compare(i, j), cmp.Compare(m, n))
}

// IsEventID reports whether a text has the form of [HistoryEvent.ID].
func IsEventID(id string) bool {
	index, _ := eventID(id)
	return index != 0
}

func eventID(id string) (index, n uint64) {
	first, second, _ := strings.Cut(id, ".")
	index, _ = strconv.ParseUint(first, 10, 64)
	n, _ = strconv.ParseUint(second, 10, 64)
	return index, n
}

// Events returns the events that the query selects, in the order of the log.
func (c *Client) Events(ctx context.Context, q EventQuery) ([]HistoryEvent, error) {
	return get[[]HistoryEvent](ctx, c, PathEvents, q.pairs()...)
}

// FollowEvents returns each event that the query selects when it happens, until ctx is done or the connection
// breaks; the error comes last. It begins after q.After, or now if that is empty.
func (c *Client) FollowEvents(ctx context.Context, q EventQuery) iter.Seq2[HistoryEvent, error] {
	return lines[HistoryEvent](ctx, c, PathEvents+query(append(q.pairs(), "follow", "true")...))
}

// pairs returns the query as the parameters of a request.
func (q EventQuery) pairs() []string {
	at := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return t.UTC().Format(time.RFC3339Nano)
	}
	last := ""
	if q.Last > 0 {
		last = strconv.Itoa(q.Last)
	}
	return []string{"since", at(q.Since), "until", at(q.Until), "node", q.Node, "resource", q.Resource, "after", q.After, "last", last}
}

// Newest returns the last q.Last of the events; all if that is 0.
func (q EventQuery) Newest(events []HistoryEvent) []HistoryEvent {
	if q.Last > 0 && len(events) > q.Last {
		return events[len(events)-q.Last:]
	}
	return events
}
