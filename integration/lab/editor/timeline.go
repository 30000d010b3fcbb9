package editor

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file says where the time of an outage went: into waiting for a connection, or for a page.

// request is the course of one request. connected is zero if no server has accepted it.
type request struct {
	what, result           string
	sent, connected, ended time.Time
}

// timeline is the requests that have ended.
type timeline struct {
	mu  sync.Mutex
	all []request
}

func (t *timeline) add(r request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.ended = time.Now()
	t.all = append(t.all, r)
}

// Timeline has a line for each of the last requests that were under way between from and to. Its times are seconds after zero.
func (e *Editor) Timeline(zero, from, to time.Time) string {
	const maxLines = 40
	e.timeline.mu.Lock()
	all := slices.Clone(e.timeline.all)
	e.timeline.mu.Unlock()
	all = slices.DeleteFunc(all, func(r request) bool { return r.ended.Before(from) || r.sent.After(to) })
	slices.SortFunc(all, func(a, b request) int { return a.sent.Compare(b.sent) })
	at := func(t time.Time) string {
		if t.IsZero() {
			return "never"
		}
		return fmt.Sprintf("%.2f", t.Sub(zero).Seconds())
	}
	var lines strings.Builder
	for _, r := range all[max(0, len(all)-maxLines):] {
		fmt.Fprintf(&lines, "sent %s, connected %s, ended %s: %.40s: %s\n",
			at(r.sent), at(r.connected), at(r.ended), r.what, r.result)
	}
	return lines.String()
}
