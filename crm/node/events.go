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
	"systole/crm/consensus/wake"
	"systole/crm/service/events"
)

// This file keeps the history of events that "crm history events" shows, such as "node b was fenced".
//
// Each node has a journal of events on its own disk ([events.Recorder]), which it fills from the cluster's replicated
// log. So an event that all nodes should know is written into that log, where its type is [command.Told]. That needs a
// DC, the elected coordinator. How an event is written depends on where it comes from:
//
//	source                              method                 without a DC
//	the DC, which must not wait         recordEvent            it is lost
//	any node, which can wait a second   Remember               it is lost
//	a problem begins, changes or ends   recordProblemChanges   it goes into the local journal now, into the log later
//
// A node that has missed a part of the log asks the others for its events (learnEvents).

// history writes events, keeps this node's journal complete, and answers the API's requests for events.
type history struct {
	name  string
	log   *slog.Logger
	store proposer
	cib   func() *cib.CIB

	events  *events.Recorder // this node's journal
	gateway *gateway
	pending *wake.Queue[command.Told] // the DC's events that wait for writePending

	// Only the problem monitor's goroutine uses these.
	notYetLogged []command.Told // the newest announcements of problems that may be only in this node's journal
	// mayBeAheadOfLog is true from the daemon's start, and from any time without the log, until the next commit.
	mayBeAheadOfLog bool
}

// maxPendingEvents is how many events may wait for the log. If there are more, some are dropped.
const maxPendingEvents = 100

// recordEvent queues an event of the DC for the log. It never waits.
func (h *history) recordEvent(event command.Told) {
	if h.pending.Len() < maxPendingEvents {
		h.pending.Post(event)
	}
}

// writePending commits the queued events until ctx is done. They are lost if this node is no longer DC.
func (h *history) writePending(ctx context.Context) {
	for batch := range h.pending.Batches(ctx) {
		if _, err := h.store.Propose(ctx, h.gateway.eventsEntry(batch)); err != nil && ctx.Err() == nil {
			h.log.Debug("some events are missing from the history", "count", len(batch), "err", err)
		}
	}
}

// Remember writes an event that only this node knows of into the log, through the DC. Without a DC it is lost.
func (n *Node) Remember(ctx context.Context, t command.Told) {
	n.api.history.tryCommit(ctx, []command.Told{t})
}

// tryCommit makes one attempt to commit events through the DC, and reports whether it has worked.
func (h *history) tryCommit(ctx context.Context, batch []command.Told) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := h.gateway.propose(ctx, h.gateway.eventsEntry(batch))
	if err != nil {
		h.log.Debug("some events could not be written to the cluster's history", "count", len(batch), "err", err)
	}
	return err == nil
}

// recordProblemChanges announces problems that have begun, changed or ended: it records them as events. If the log
// cannot take them, they go to this node's journal at once, and a later call commits them.
func (h *history) recordProblemChanges(ctx context.Context, changes []problem.Problem, hasQuorum bool) {
	// A machine that has lost its peer commits only to its private copy of the CIB.
	if hasLog := hasQuorum && !h.store.DC().Apart; hasLog {
		all := slices.Concat(h.unloggedAnnouncements(), announcements(changes))
		if len(all) == 0 || h.tryCommit(ctx, all) {
			h.notYetLogged, h.mayBeAheadOfLog = nil, false
			return
		}
	}
	h.mayBeAheadOfLog = true
	h.noteInJournal(changes)
}

// noteInJournal records announcements after all that this node's journal has, and queues them for the log.
func (h *history) noteInJournal(problems []problem.Problem) {
	if len(problems) == 0 {
		return
	}
	// The journal gives each event an ID, by which it recognizes the event when that comes again from the log.
	all := append(h.notYetLogged, h.events.Note(announcements(problems))...)
	h.notYetLogged = all[max(0, len(all)-maxPendingEvents):]
}

func announcements(problems []problem.Problem) (reports []command.Told) {
	for _, p := range problems {
		reports = append(reports, events.Announcement(p, time.Now()))
	}
	return reports
}

// unloggedAnnouncements returns those that the other nodes may lack. The queue does not suffice, because it is limited,
// and ends with the daemon. Suppose that a full disk was announced to all nodes, the disk was cleaned while there was no
// DC, and the daemon was restarted. Then only this node's journal says that the problem is over.
func (h *history) unloggedAnnouncements() []command.Told {
	if !h.mayBeAheadOfLog {
		return h.notYetLogged
	}
	const maxAgeOfEnds = 7 * 24 * time.Hour
	return slices.Concat(h.notYetLogged, h.events.OffLogAnnouncements(time.Now().Add(-maxAgeOfEnds)))
}

const (
	// missedEventsPause is how long a node waits before each attempt to get the events that it has missed.
	missedEventsPause = 5 * time.Second
	// missedEventsAttempts is how often it asks nodes that do not answer.
	missedEventsAttempts = 30
)

// learnEvents fills the gaps in the journal of a node that is new or was away for long. It runs until ctx is done.
func (h *history) learnEvents(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case afterID := <-h.events.Missed(): // the last event before a gap
			h.learnFromAll(ctx, afterID)
		}
	}
}

// learnFromAll asks each other node, until it has answered, for the events after the given one.
func (h *history) learnFromAll(ctx context.Context, afterID string) {
	answered := map[string]bool{h.name: true}
	for range missedEventsAttempts {
		if !wake.Sleep(ctx, missedEventsPause) {
			return
		}
		allAnswered := true
		for _, server := range h.store.Servers() {
			if !answered[server.Node] {
				answered[server.Node] = h.learnFrom(ctx, server.Node, afterID)
			}
			allAnswered = allAnswered && answered[server.Node]
		}
		if allAnswered {
			return
		}
	}
}

// learnFrom asks one node. A refusal counts as an answer.
func (h *history) learnFrom(ctx context.Context, node, afterID string) (answered bool) {
	ctx, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	client := h.gateway.client("node", node)
	defer client.Close()
	theirs, err := client.Events(ctx, api.EventQuery{After: afterID})
	if err != nil {
		apiErr, ok := errors.AsType[*api.Error](err)
		return ok && apiErr.Code != api.CodeNotConnected
	}
	h.events.Learn(theirs)
	return true
}

// Events implements apiserver.Backend. Every node has all events, so the DC is not asked.
func (h *history) Events(ctx context.Context, q api.EventQuery) ([]api.HistoryEvent, error) {
	h.gateway.awaitOwnWrites(ctx)
	h.events.CatchUp()
	found, _ := h.events.List(q, events.ResourcesIn(h.cib(), q.Resource))
	return found, nil
}

// FollowEvents yields events as they happen, until ctx is done. Without q.After it begins with the next one.
func (h *history) FollowEvents(ctx context.Context, q api.EventQuery) iter.Seq2[api.HistoryEvent, error] {
	return func(yield func(api.HistoryEvent, error) bool) {
		if q.After == "" {
			q.After = h.events.Newest()
		}
		for {
			found, more := h.events.List(q, events.ResourcesIn(h.cib(), q.Resource))
			for _, event := range found {
				if !yield(event, nil) {
					return
				}
				q.After = event.ID
			}
			if !wake.On(ctx, more) {
				return
			}
		}
	}
}
