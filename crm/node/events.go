package node

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/service/events"
)

// This file writes events about this node and the cluster into the replicated history, and answers requests for them.

// history keeps this node's list of events complete, and answers the API's requests for them.
type history struct {
	name  string
	log   *slog.Logger
	store proposer
	cib   func() *cib.CIB

	events  *events.Recorder
	gateway *gateway
	pending *wake.Queue[command.Told]
	// late are problem announcements that are only in this node's journal, not yet in the log. Only the problem monitor uses them.
	late []command.Told
	// handled has the IDs of the problems that this run of the daemon has announced or adopted. Only the problem monitor uses it.
	handled map[string]bool
}

// maxPendingEvents is how many events may wait for the log. If more come, they are dropped.
const maxPendingEvents = 100

// recordEvent queues an event of the DC for the log, for "crm history events". It never waits.
func (h *history) recordEvent(t command.Told) {
	if h.pending.Len() < maxPendingEvents {
		h.pending.Post(t)
	}
}

// Remember writes an event that only this node knows of into the log, through the DC. Without a DC it is lost.
func (n *Node) Remember(ctx context.Context, t command.Told) {
	n.api.history.write(ctx, []command.Told{t})
}

// write makes one attempt to commit events, and says whether it has worked.
func (h *history) write(ctx context.Context, batch []command.Told) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	e := h.gateway.entry(command.KindTold)
	e.Ignorable, e.Told = true, batch
	_, err := h.gateway.propose(ctx, e)
	if err != nil {
		h.log.Debug("some events could not be written to the cluster's history", "count", len(batch), "err", err)
	}
	return err == nil
}

// announce records changed problems as events. If the log cannot take them, they go to this node's journal at once, and a
// later call commits them.
func (h *history) announce(ctx context.Context, changes []problem.Problem, quorate bool) {
	var batch []command.Told
	for _, p := range changes {
		batch = append(batch, events.Announcement(p, time.Now()))
		h.handled[p.ID()] = true
	}
	switch all := slices.Concat(h.late, batch); {
	case len(all) > 0 && quorate && h.write(ctx, all):
		h.late = nil
	case batch != nil:
		h.late = append(h.late, h.events.Note(batch)...)
		h.late = h.late[max(0, len(h.late)-maxPendingEvents):]
	}
}

// takeOver returns the open problems for which mine is true. Those that this node has seen itself are queued for the log again,
// because an earlier run of the daemon may have announced them without quorum.
func (h *history) takeOver(mine func(problem.Problem) bool) (open []problem.Problem) {
	h.events.CatchUp()
	for _, t := range h.events.Unresolved() {
		if !mine(*t.Problem) {
			continue
		}
		open = append(open, *t.Problem)
		if t.Problem.SeenBy == h.name {
			h.late = append(h.late, t)
			h.handled[t.Problem.ID()] = true
		}
	}
	return open
}

// retellWithin is how far back a new daemon looks for ends of problems that only its own journal may have.
const retellWithin = 7 * 24 * time.Hour

// retellEnds queues those ends for the log again. Without them, the other nodes would show the problems for ever.
func (h *history) retellEnds() {
	ends := h.events.NotedEnds(h.name, time.Now().Add(-retellWithin))
	h.late = append(h.late, ends[max(0, len(ends)-maxPendingEvents):]...)
}

// writePending commits the queued events. Those that this node cannot commit, because it is no longer DC, are lost.
func (h *history) writePending(ctx context.Context) {
	for batch := range h.pending.Batches(ctx) {
		e := h.gateway.entry(command.KindTold)
		e.Ignorable, e.Told = true, batch
		if _, err := h.store.Propose(ctx, e); err != nil && ctx.Err() == nil {
			h.log.Debug("some events are missing from the history", "count", len(batch), "err", err)
		}
	}
}

const (
	// askAfter is how long a node waits after its start, or after it was away, before it asks the others for the events
	// that it missed.
	askAfter = 5 * time.Second
	// askTimes is how often it asks nodes that do not answer.
	askTimes = 30
)

// learnEvents asks the other nodes for events that this node missed, because it is new or was away for long.
func (h *history) learnEvents(ctx context.Context) {
	for {
		var after string
		select {
		case <-ctx.Done():
			return
		case after = <-h.events.Missed():
		}
		answered := map[string]bool{h.name: true}
		for range askTimes {
			if !wake.Sleep(ctx, askAfter) {
				return
			}
			left := false
			for _, s := range h.store.Servers() {
				if !answered[s.Node] {
					answered[s.Node] = h.learnFrom(ctx, s, after)
					left = left || !answered[s.Node]
				}
			}
			if !left {
				break
			}
		}
	}
}

// learnFrom asks one node. A refusal counts as an answer.
func (h *history) learnFrom(ctx context.Context, s store.Server, after string) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	c := h.gateway.client("node", s.Node)
	defer c.Close()
	known, err := c.Events(ctx, api.EventQuery{After: after})
	if err != nil {
		refused, ok := errors.AsType[*api.Error](err)
		return ok && refused.Code != api.CodeNotConnected
	}
	h.events.Learn(known)
	return true
}

// Events implements apiserver.Backend. Every node has all events.
func (h *history) Events(ctx context.Context, q api.EventQuery) ([]api.HistoryEvent, error) {
	h.gateway.awaitOwnWrites(ctx)
	h.events.CatchUp()
	out, _ := h.events.List(q, events.ResourcesIn(h.cib(), q.Resource))
	return out, nil
}

func (h *history) FollowEvents(ctx context.Context, q api.EventQuery) iter.Seq2[api.HistoryEvent, error] {
	return func(yield func(api.HistoryEvent, error) bool) {
		if q.After == "" {
			q.After = h.events.Newest()
		}
		for {
			found, more := h.events.List(q, events.ResourcesIn(h.cib(), q.Resource))
			for _, e := range found {
				if !yield(e, nil) {
					return
				}
				q.After = e.ID
			}
			select {
			case <-more:
			case <-ctx.Done():
				return
			}
		}
	}
}
