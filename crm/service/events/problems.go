package events

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/command"
	"systole/crm/problem"
)

// This file keeps the announcements of problems among the events, also while the log takes nothing.

// Announcement is the event that a problem has opened, has become graver or is over.
func Announcement(p problem.Problem, now time.Time) command.Told {
	p.Fix, p.ActOn, p.Services = problem.Fix{}, "", nil // earlier releases refuse a log entry with a field that they do not know
	return command.Told{Kind: string(api.EventProblem), Time: now, Warning: !p.Over(), Text: p.String(), Nodes: p.Nodes, Resources: p.Resources, Problem: &p}
}

// ToldHiccup is the kind under which a node reports a hiccup. Earlier releases would drop a log entry with a new field.
const ToldHiccup = "hiccup"

// fromReport is something that a node has told, as an event.
func fromReport(t command.Told) api.HistoryEvent {
	e := api.HistoryEvent{ID: t.ID, Kind: api.EventKind(t.Kind), Time: t.Time.UTC(), Warning: t.Warning, Text: t.Text, User: t.User,
		Nodes: t.Nodes, Resources: t.Resources, Problem: t.Problem}
	if t.Kind == ToldHiccup {
		e.Kind = api.EventNode
		e.Hiccup = true
	}
	return e
}

// Note records events here that the log cannot take now. It returns them with ids, which put them behind the newest
// event. When they are handed in later, this node recognizes them by these.
func (r *Recorder) Note(reports []command.Told) []command.Told {
	r.CatchUp()
	index, _, _ := strings.Cut(r.Newest(), ".")
	var noted []api.HistoryEvent
	reports = slices.Clone(reports)
	for i := range reports {
		reports[i].ID = offLogID(cmp.Or(index, "1"), reports[i].Time.UnixMicro(), i)
		noted = append(noted, fromReport(reports[i]))
		r.log.Log(context.Background(), levelOf(noted[i]), noted[i].Text, "event", noted[i].ID)
	}
	r.Learn(noted)
	return reports
}

// offLogID is the id of an event that no entry of the log has made. It comes after all events of the entry with the index.
func offLogID(index any, micros int64, n int) string {
	return fmt.Sprintf("%v.%d%03d", index, micros, n%1000)
}

// Unresolved returns the last announcement of each problem that is not over, with its id.
func (j *Journal) Unresolved() (open []command.Told) {
	j.mu.Lock()
	defer j.mu.Unlock()
	seen := map[string]bool{}
	for i := len(j.events) - 1; i >= 0; i-- {
		e := &j.events[i]
		if e.Problem == nil || seen[e.Problem.ID()] {
			continue
		}
		if seen[e.Problem.ID()] = true; !e.Problem.Over() {
			t := Announcement(*e.Problem, e.Time)
			t.ID = e.ID
			open = append(open, t)
		}
	}
	return open
}

// OpenProblems returns the problems of [Journal.Unresolved].
func (j *Journal) OpenProblems() (open []problem.Problem) {
	for _, t := range j.Unresolved() {
		open = append(open, *t.Problem)
	}
	return open
}

// Departed returns the nodes whose last event is that they have left in good order. One that asked to be fenced is not among them.
func (r *Recorder) Departed() (nodes []string) {
	r.CatchUp()
	j := r.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	seen := map[string]bool{}
	for i := len(j.events) - 1; i >= 0; i-- {
		e := &j.events[i]
		if e.Kind != api.EventNode && e.Kind != api.EventFencing || len(e.Nodes) != 1 || seen[e.Nodes[0]] {
			continue
		}
		if seen[e.Nodes[0]] = true; e.Left {
			nodes = append(nodes, e.Nodes[0])
		}
	}
	return nodes
}
