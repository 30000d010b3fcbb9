package console

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/planning/status"
	"systole/crm/service/lvs"
	"systole/crm/view/display"
	"systole/crm/view/health"
	"systole/crm/view/verdict"
)

// These intervals pace the stream of updates to the browser. A commit is shown at once. Problems and transitions are
// polled at every heartbeat, as they can change without a commit.
// After a few missed heartbeats, the page (contact.js) reports this node as lost.
const (
	minUpdateInterval = 200 * time.Millisecond
	heartbeatInterval = time.Second
)

// snapshot is the cluster's state as one user may see it.
type snapshot struct {
	status api.Status
	cib    *cib.CIB
	health verdict.Verdict
}

// readSnapshot fetches the state for the user in ctx. It reuses the CIB of last if nothing has been committed since.
func (s *Server) readSnapshot(ctx context.Context, last snapshot) (snapshot, error) {
	st, err := s.Daemon.Status(ctx)
	if err != nil {
		return last, err
	}
	judged, err := s.source.Health(ctx)
	if err != nil {
		return last, err
	}
	c := last.cib
	if c == nil || !st.Quorum || !last.status.Quorum || st.Index != last.status.Index {
		if c, err = s.localCIB(ctx); err != nil {
			return last, err
		}
	}
	return snapshot{st, c, judged}, nil
}

// localCIB returns this node's copy of the CIB, as the user in ctx may see it. It needs no quorum.
func (s *Server) localCIB(ctx context.Context) (*cib.CIB, error) {
	r, err := s.Daemon.CIB(ctx, true)
	if err != nil {
		return nil, err
	}
	return cib.ParseCIB([]byte(r.XML))
}

func (s *Server) overview(ctx context.Context) (Overview, error) {
	snap, err := s.readSnapshot(ctx, snapshot{})
	if err != nil {
		return Overview{}, err
	}
	return overviewOf(snap, time.Now()), nil
}

func overviewOf(snap snapshot, now time.Time) Overview {
	c := snap.cib
	view := display.View{Status: status.Unpack(c.Root(), now), Updated: now, Danger: display.Danger(c.Configuration(), now)}
	overview := buildOverview(view.Board(), health.HealthyHeadline(view.Status), snap.status, snap.health)
	if snap.status.Quorum {
		overview.Failover = snap.health.Forecast().Summary()
	}
	overview.Farm = lvs.FarmText(view.Status)
	addOffers(&overview, view.Status)
	for i, n := range overview.Nodes {
		overview.Nodes[i].Port, _ = strconv.Atoi(command.RecordOf(c, n.Name).Attribute(PortAttribute)) // 0 without a console
	}
	return overview
}

// live streams the [Overview] as server-sent events until the browser disconnects or the session ends. Every poll sends
// a heartbeat, and the overview only if it has changed.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	sess := s.session(r)
	if sess == nil {
		refuse(w, http.StatusUnauthorized, "sign in first")
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	changes := s.changes(ctx) // watches as the console itself, not as the user: only the fact of a commit is used
	ctx = asUser(ctx, sess.name)
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	var snap snapshot
	var lastEvent string
	for s.session(r) == sess {
		var nextEvent string
		var err error
		if snap, err = s.readSnapshot(ctx, snap); err != nil {
			nextEvent = errorEvent(err)
		} else {
			nextEvent = event("picture", overviewOf(snap, time.Now()))
		}
		now := time.Now()
		text := event("beat", heartbeat{now, snap.status.Index})
		if nextEvent != lastEvent {
			text += nextEvent
		}
		lastEvent = nextEvent
		_ = out.SetWriteDeadline(now.Add(writeTimeout)) // fails only for a test's recorder, which has no deadlines
		if _, err := w.Write([]byte(text)); err != nil || out.Flush() != nil {
			return
		}
		// Wait at least minUpdateInterval, and then until the next commit or heartbeat.
		if !wake.Sleep(ctx, minUpdateInterval) || !wake.Doze(ctx, heartbeatInterval-minUpdateInterval, changes) {
			return
		}
	}
}

// heartbeat shows that the stream is alive. The page corrects its clock by Now, and fetches events when Index changes.
type heartbeat struct {
	Now   time.Time `json:"now"`
	Index uint64    `json:"index"`
}

// errorEvent returns the event for a failed poll: the daemon has refused the account, or does not respond.
func errorEvent(err error) string {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodePrivilege {
		return event("refused", e.Message)
	}
	return event("lost", err.Error())
}

func event(name string, data any) string {
	text, _ := json.Marshal(data) // cannot fail for the types that are sent
	return "event: " + name + "\ndata: " + string(text) + "\n\n"
}

// changes signals each commit on this node until ctx ends. If the watch fails, the stream still polls at every heartbeat.
func (s *Server) changes(ctx context.Context) <-chan struct{} {
	c := make(chan struct{}, 1)
	go func() {
		for ctx.Err() == nil {
			for _, err := range s.Daemon.Watch(ctx, 0) {
				if err != nil {
					break
				}
				select {
				case c <- struct{}{}:
				default: // a signal is already pending
				}
			}
			wake.Sleep(ctx, heartbeatInterval)
		}
	}()
	return c
}
