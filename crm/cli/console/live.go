package console

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/consensus/wake"
	"systole/crm/problem"
	"systole/crm/service/lvs"
	"systole/crm/status"
	"systole/crm/view/display"
	"systole/crm/view/health"
)

// Times of the live stream. A commit is shown at once. Problems and the DC's work can change without one, so they are asked for
// with every beat. The page (contact.js) takes a few missing beats for the loss of this node.
const (
	leastApart = 200 * time.Millisecond
	beatEvery  = time.Second
)

// sight is the cluster as somebody has last seen it.
type sight struct {
	of       api.Status
	cib      *cib.CIB
	problems []problem.Problem
	failover string
}

// look reads what the signed-in person sees of the cluster. The CIB is only fetched when something has changed.
func (s *Server) look(ctx context.Context, last sight) (sight, error) {
	st, err := s.Daemon.Status(ctx)
	if err != nil {
		return last, err
	}
	problems, err := s.Daemon.Problems(ctx)
	if err != nil {
		return last, err
	}
	c := last.cib
	if c == nil || !st.Quorum || !last.of.Quorum || st.Index != last.of.Index {
		if c, err = s.localCIB(ctx); err != nil {
			return last, err
		}
	}
	return sight{st, c, problems, s.Daemon.FailoverSummary(ctx, st)}, nil
}

// localCIB is what the signed-in person sees of this node's copy. It needs no quorum.
func (s *Server) localCIB(ctx context.Context) (*cib.CIB, error) {
	r, err := s.Daemon.CIB(ctx, true)
	if err != nil {
		return nil, err
	}
	return cib.ParseCIB([]byte(r.XML))
}

func (s *Server) picture(ctx context.Context) (Picture, error) {
	seen, err := s.look(ctx, sight{})
	if err != nil {
		return Picture{}, err
	}
	return paint(seen, time.Now()), nil
}

func paint(seen sight, now time.Time) Picture {
	c := seen.cib
	v := display.View{Status: status.Unpack(c.Root(), now), Updated: now, Danger: display.Danger(c.Configuration(), now)}
	p := draw(v.Board(), health.Calm(v.Status), seen.of, seen.problems)
	p.Failover = seen.failover
	p.Farm = lvs.FarmText(v.Status)
	for i := range p.Rows {
		p.Rows[i].Moved = len(change.Made(c.Root(), p.Rows[i].ID)) > 0
	}
	return p
}

// live sends the picture now and after every change, as server-sent events, until the browser goes or
// the session ends. A picture that is as the last one is not sent; a beat is sent each time the daemon has answered.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	x := s.session(r)
	if x == nil {
		refuse(w, http.StatusUnauthorized, "sign in first")
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	changes := s.changes(ctx) // in the console's own name: nothing of it is shown, and no list need be read for it
	ctx = as(ctx, x.name)
	w.Header().Set("Content-Type", "text/event-stream")
	out := http.NewResponseController(w)
	var seen sight
	var last string
	for s.session(r) == x {
		var next string
		var err error
		if seen, err = s.look(ctx, seen); err != nil {
			next = failure(err)
		} else {
			next = event("picture", paint(seen, time.Now()))
		}
		now := time.Now()
		text := event("beat", beat{now, seen.of.Index})
		if next != last {
			text += next
		}
		last = next
		_ = out.SetWriteDeadline(now.Add(writeWithin)) // a test's recorder has none
		if _, err := w.Write([]byte(text)); err != nil || out.Flush() != nil {
			return
		}
		if !wake.Sleep(ctx, leastApart) || !wake.Doze(ctx, beatEvery-leastApart, changes) {
			return
		}
	}
}

// beat is the sign of life. With Now a browser corrects its clock; by Index it sees that there may be new events.
type beat struct {
	Now   time.Time `json:"now"`
	Index uint64    `json:"index"`
}

// failure is the event for a daemon that shows nothing: it has refused the account, or it does not answer.
func failure(err error) string {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.CodePrivilege {
		return event("refused", e.Message)
	}
	return event("lost", err.Error())
}

func event(name string, data any) string {
	text, _ := json.Marshal(data) // plain data
	return "event: " + name + "\ndata: " + string(text) + "\n\n"
}

// changes reports commits on this node. It ends with ctx; without it the pictures still come, by the clock.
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
				default: // one is waiting already
				}
			}
			wake.Sleep(ctx, beatEvery)
		}
	}()
	return c
}
