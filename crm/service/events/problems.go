package events

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/consensus/command"
)

// This file records as events that a problem (an item of "crm health") has opened or ended, even while the log accepts no writes.

// Announcement returns the event that reports that a problem has opened, worsened or ended.
func Announcement(p problem.Problem, now time.Time) command.Told {
	p.Fix, p.ActOn, p.Services = problem.Fix{}, "", nil // earlier releases refuse a log entry with a field that they do not know
	return command.Told{Kind: string(api.EventProblem), Time: now, Warning: !p.Over(), Text: p.String(), Nodes: p.Nodes, Resources: p.Resources, Problem: &p}
}

// KindHiccup is the kind under which a node reports a brief loss of contact. It is a kind, and not a field of the report, because
// earlier releases would drop a log entry with an unknown field.
const KindHiccup = "hiccup"

// fromReport converts an event that a node has reported through the log to a history event.
func fromReport(t command.Told) api.HistoryEvent {
	e := api.HistoryEvent{ID: t.ID, Kind: api.EventKind(t.Kind), Time: t.Time.UTC(), Warning: t.Warning, Text: t.Text, User: t.User,
		Nodes: t.Nodes, Resources: t.Resources, Problem: t.Problem}
	if t.Kind == KindHiccup {
		e.Kind = api.EventNode
		e.Hiccup = true
	}
	return e
}

// Note records events locally while the replicated log cannot take them. It returns them with IDs that sort after the
// newest event. When they are committed later, the IDs prevent duplicates.
func (r *Recorder) Note(reports []command.Told) []command.Told {
	r.CatchUp()
	previousID := cmp.Or(r.Newest(), "1.0") // the first entry of a log has no events
	var noted []api.HistoryEvent
	reports = slices.Clone(reports)
	for i := range reports {
		reports[i].ID = offLogIDAfter(previousID, reports[i].Time)
		previousID = reports[i].ID
		noted = append(noted, fromReport(reports[i]))
		r.log.Log(context.Background(), levelOf(noted[i]), noted[i].Text, "event", noted[i].ID)
	}
	r.Learn(noted)
	return reports
}

// offLogID returns the ID of an event that has no log entry of its own. It sorts after all events of the entry at index.
func offLogID(index any, micros int64, n int) string {
	return fmt.Sprintf("%v.%d%03d", index, micros, n%1000)
}

// offLogIDAfter returns an ID that sorts after the given one, and before the events of the next log entry. That holds even
// if the clock has been set back.
func offLogIDAfter(previousID string, at time.Time) string {
	index, position, _ := strings.Cut(previousID, ".")
	if id := offLogID(index, at.UnixMicro(), 0); api.CompareEvents(id, previousID) > 0 {
		return id
	}
	n, _ := strconv.ParseUint(position, 10, 64) // an invalid ID sorts before all others
	return fmt.Sprintf("%s.%d", index, n+1)
}

// isOffLog reports whether an ID comes from offLogID: its second part is a time, and not the position in an entry.
func isOffLog(id string) bool {
	const longestPosition = 9
	_, second, _ := strings.Cut(id, ".")
	return len(second) > longestPosition
}

// lastAnnouncements returns the last event of each problem, the newest first.
func (j *Journal) lastAnnouncements() (last []api.HistoryEvent) {
	j.mu.Lock()
	defer j.mu.Unlock()
	seen := map[string]bool{}
	for i := len(j.events) - 1; i >= 0; i-- {
		if e := &j.events[i]; e.Problem != nil && !seen[e.Problem.ID()] {
			seen[e.Problem.ID()] = true
			last = append(last, *e)
		}
	}
	return last
}

// OpenProblems returns the last announcement of each problem that is not over.
func (j *Journal) OpenProblems() (open []problem.Problem) {
	for _, e := range j.lastAnnouncements() {
		if !e.Problem.Over() {
			open = append(open, *e.Problem)
		}
	}
	return open
}

// OffLogAnnouncements returns the last announcement of each problem, with its ID, if the other nodes may lack it because it
// has no log entry of its own. It leaves out the problems that have ended before the given time.
func (r *Recorder) OffLogAnnouncements(endedSince time.Time) (reports []command.Told) {
	for _, e := range r.journal().lastAnnouncements() {
		if isOffLog(e.ID) && (!e.Problem.Over() || e.Time.After(endedSince)) {
			report := Announcement(*e.Problem, e.Time)
			report.ID = e.ID
			reports = append(reports, report)
		}
	}
	return reports
}

// Departed returns the nodes whose last event is a clean shutdown. A node that has asked to be fenced is not among them.
func (r *Recorder) Departed() (nodes []string) {
	r.CatchUp()
	j := r.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	seen := map[string]bool{}
	for i := len(j.events) - 1; i >= 0; i-- {
		e := &j.events[i]
		isAboutNode := e.Kind == api.EventNode || e.Kind == api.EventFencing
		if !isAboutNode || len(e.Nodes) != 1 || seen[e.Nodes[0]] {
			continue
		}
		seen[e.Nodes[0]] = true
		if e.Left {
			nodes = append(nodes, e.Nodes[0])
		}
	}
	return nodes
}
