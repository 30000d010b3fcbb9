package director

import (
	"fmt"
	"time"
)

// Change is what people want to be told: a server fails or is back, a service has
// lost its quorum or has it again.
type Change struct {
	Time    time.Time `json:"time"`
	Service string    `json:"service"`          // "tcp 192.0.2.10:80"
	Server  string    `json:"server,omitempty"` // "10.0.0.11:80"; empty for the quorum
	Up      bool      `json:"up"`
	Reason  string    `json:"reason,omitempty"`
}

// settling is how long what is new to an active director, or was drained, may be down before
// anybody is told: after a start of the whole site, or of a node, it is about to come up.
const settling = 10 * time.Second

// alertState is what people know of a server, or of a service's quorum: a ServerID without an address.
type alertState struct {
	up    bool
	since time.Time // it is in service
}

// lastAlert is what people know; at first they take all for up.
func (s *service) lastAlert(id ServerID) alertState {
	if t, known := s.before.alerted[id]; known {
		return t
	}
	return alertState{up: true, since: s.in.Now}
}

// alertServer tells that a server fails or is back, but not while it is drained.
func (s *service) alertServer(v server) {
	if !s.in.Active || v.Quiet {
		return
	}
	id := ServerID{s.cfg.Key, v.Addr}
	t := s.lastAlert(id)
	switch {
	case v.drain:
		t.since = s.in.Now
	case v.up:
		t = s.alertIfChanged(t, Change{Server: v.Addr.String(), Up: true})
	case v.known:
		t = s.alertIfChanged(t, Change{Server: v.Addr.String(), Reason: v.report.Reason})
	}
	s.next.alerted[id] = t
}

// alertQuorum tells that the quorum, once it is known, is lost or regained.
func (s *service) alertQuorum(up, known bool, weight int) {
	if !s.in.Active || s.cfg.Quiet {
		return
	}
	id := ServerID{Virtual: s.cfg.Key}
	t := s.lastAlert(id)
	switch {
	case up:
		t = s.alertIfChanged(t, Change{Up: true})
	case known:
		t = s.alertIfChanged(t, Change{Reason: fmt.Sprintf("the service's healthy servers have a total weight of %d, but its quorum requires %d", weight, s.cfg.Quorum)})
	}
	s.next.alerted[id] = t
}

// alertIfChanged adds a change to the decision if it is news.
func (s *service) alertIfChanged(t alertState, c Change) alertState {
	if c.Up == t.up || !c.Up && s.in.Now.Sub(t.since) < settling {
		return t
	}
	c.Time, c.Service = s.in.Now, s.cfg.Key.String()
	s.dec.Changes = append(s.dec.Changes, c)
	t.up = c.Up
	return t
}

// settles says whether the settling time of a server or service is still running. restart begins it again.
func (s *service) settles(id ServerID, restart bool) bool {
	since, known := s.before.settles[id]
	if !known || restart {
		since = s.in.Now
	}
	s.next.settles[id] = since
	return s.in.Now.Sub(since) < settling
}
