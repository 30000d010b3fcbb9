package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/view/display"
)

// This file polls the LVS directors (the load balancers), and renders the section "load balancing".

// directorState is the latest known state of the directors on all nodes.
type directorState struct {
	nodes    []directorstate.Node
	missing  string    // why nodes is incomplete, or ""
	polledAt time.Time // when the last poll began
	waiting  bool      // a poll is in flight
}

func (b *directorState) update(h DirectorsPolled) {
	b.waiting, b.missing = false, h.Why
	if h.Nodes != nil {
		b.nodes = h.Nodes
	}
}

// directorsInterval is the minimum time between polls, each of which reaches all nodes.
const directorsInterval = 2 * time.Second

// pollDirectors requests a poll if one is due. It is separate from the main poll, because a lost node delays it.
func (m Model) pollDirectors() (Model, []Effect) {
	state := &m.directors
	hasDirector := slices.ContainsFunc(m.snapshot.Board.Resources, func(r display.ResourceState) bool {
		return r.Agent == "ocf:systole:ipvs" || strings.HasSuffix(r.Agent, ":ldirectord")
	})
	if !hasDirector || state.waiting || m.now.Sub(state.polledAt) < directorsInterval {
		return m, nil
	}
	state.waiting, state.polledAt = true, m.now
	return m, []Effect{{Directors: true}}
}

// balancing renders the virtual services with their real servers, and the reasons for adjusted weights.
func (m Model) balancing() []Line {
	if m.snapshot == nil {
		return nil
	}
	var out []Line
	add := func(style Style, format string, args ...any) {
		out = append(out, line(style, fmt.Sprintf(format, args...)))
	}
	var standbys, unreachable []string
	for _, n := range m.directors.nodes {
		node := cmp.Or(n.Node, "this node")
		if n.Error != "" {
			unreachable = append(unreachable, node)
		}
		for _, d := range n.Silent {
			add(Alert, " %s on %s is not responding: %s", d.Resource, node, d.Why)
		}
		for _, d := range n.Directors {
			if d.Problem != "" {
				add(Alert, " %s on %s: %s", d.Resource, node, d.Problem)
			}
			if d.Role == control.Standby {
				standbys = append(standbys, standby(d, node))
				continue
			}
			for _, v := range d.Services {
				out = append(out, service(v, node)...)
			}
		}
	}
	for _, text := range standbys {
		add(Plain, " %s", text)
	}
	if len(unreachable) > 0 {
		add(Quiet, " no information about directors on %s", strings.Join(unreachable, ", "))
	}
	if m.directors.missing != "" {
		add(Quiet, " %s", m.directors.missing)
	}
	if len(out) == 0 {
		return nil
	}
	for _, w := range m.snapshot.Weights {
		if w.Why != "" {
			add(Plain, " %s gets %s: %s", w.Node, describeWeight(w.Drain, w.Set, w.Number), w.Why)
		}
	}
	return out
}

// service renders one virtual service of an active director, with its real servers.
func service(v director.Virtual, where string) []Line {
	style, text := Plain, fmt.Sprintf(" %s (%s, on %s): total weight %d, required %d", v.Service, v.Scheduler, where, v.Alive, v.Needed)
	if !v.Quorum {
		style, text = Alert, text+": NOT ENOUGH"
	}
	if v.Sorry != "" {
		text += ", requests go to the sorry server " + v.Sorry
	}
	if v.Panic {
		style, text = Alert, text+", health checks are ignored because too many servers are down"
	}
	out := []Line{line(style, text)}
	for _, s := range v.Servers {
		style := Good
		if s.State != director.StateUp || s.Drained != "" {
			style = Alert
		}
		text := fmt.Sprintf("   %-21s %-10s %-7s weight %d of %d, %d connections", s.Server, s.Node, s.State, s.Weight, s.Configured, s.Active)
		if s.Drained != "" {
			text += ", drained by the " + s.Drained
		}
		if s.Reason != "" {
			text += ": " + s.Reason
		}
		out = append(out, line(style, text))
	}
	return out
}

// standby describes a standby director in one line. Its servers are the same as the active director's.
func standby(d control.Status, where string) string {
	down := 0
	for _, v := range d.Services {
		for _, s := range v.Servers {
			if s.State == director.StateDown {
				down++
			}
		}
	}
	text := d.Resource + " is on standby on " + where
	if down > 0 {
		text += fmt.Sprintf(", servers down: %d", down)
	}
	return text
}

func describeWeight(drain, set bool, number int) string {
	switch {
	case drain:
		return "no new connections"
	case set:
		return "weight " + strconv.Itoa(number)
	}
	return "its configured weight"
}
