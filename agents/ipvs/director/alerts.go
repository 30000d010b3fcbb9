package director

import (
	"fmt"
	"time"
)

// Change is an event for the cluster's alerts: a server has failed or recovered, or a service has lost or regained quorum.
type Change struct {
	Time    time.Time `json:"time"`
	Service string    `json:"service"`          // "tcp 192.0.2.10:80"
	Server  string    `json:"server,omitempty"` // "10.0.0.11:80"; empty for the quorum
	Up      bool      `json:"up"`
	Reason  string    `json:"reason,omitempty"`
}

// settling is how long a new or just undrained server may be down without an alert, because it is probably starting.
const settling = 10 * time.Second

// alertState is what alerts last reported about a server, or about a service's quorum (a ServerID without an address).
type alertState struct {
	up    bool
	since time.Time // when it entered service
}

// lastAlert returns the last reported state. At first, everything counts as up.
func (s *service) lastAlert(id ServerID) alertState {
	if state, known := s.before.alerted[id]; known {
		return state
	}
	return alertState{up: true, since: s.in.Now}
}

// alertServer reports that a server has failed or recovered, unless it is drained.
func (s *service) alertServer(v server) {
	if !s.in.Active || v.Quiet {
		return
	}
	id := ServerID{s.cfg.Key, v.Addr}
	state := s.lastAlert(id)
	switch {
	case v.drain:
		state.since = s.in.Now // the settling time starts when the drain ends
	case v.up:
		state = s.alertIfChanged(state, Change{Server: v.Addr.String(), Up: true})
	case v.known:
		state = s.alertIfChanged(state, Change{Server: v.Addr.String(), Reason: v.report.Reason})
	}
	s.next.alerted[id] = state
}

// alertQuorum reports that the quorum, once it is known, is lost or regained.
func (s *service) alertQuorum(up, known bool, weight int) {
	if !s.in.Active || s.cfg.Quiet {
		return
	}
	id := ServerID{Virtual: s.cfg.Key}
	state := s.lastAlert(id)
	switch {
	case up:
		state = s.alertIfChanged(state, Change{Up: true})
	case known:
		state = s.alertIfChanged(state, Change{Reason: fmt.Sprintf("the service's healthy servers have a total weight of %d, but its quorum requires %d", weight, s.cfg.Quorum)})
	}
	s.next.alerted[id] = state
}

// alertIfChanged adds a change to the decision, unless it is already reported, or a failure within the settling time.
func (s *service) alertIfChanged(state alertState, c Change) alertState {
	probablyStarting := !c.Up && s.in.Now.Sub(state.since) < settling
	if c.Up == state.up || probablyStarting {
		return state
	}
	c.Time, c.Service = s.in.Now, s.cfg.Key.String()
	s.dec.Changes = append(s.dec.Changes, c)
	state.up = c.Up
	return state
}

// trackSettling reports whether a server or service is within its settling time. If restart is true, that time begins again now.
func (s *service) trackSettling(id ServerID, restart bool) bool {
	since, known := s.before.settlingSince[id]
	if !known || restart {
		since = s.in.Now
	}
	s.next.settlingSince[id] = since
	return s.in.Now.Sub(since) < settling
}
