package events

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// What a node notes without quorum survives its restart, and is one event on all nodes after it was handed in.
func TestNotedAndHandedIn(t *testing.T) {
	at, log, file := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC), slog.New(slog.DiscardHandler), File(filepath.Join(t.TempDir(), "events"))
	p := problem.Problem{Kind: problem.NoQuorum, SeenBy: "b", Summary: "Node b has no quorum", Since: at}
	NewRecorder(file, log).Note([]command.Told{Announcement(p, at)})

	here, there := NewRecorder(file, log), NewRecorder(nil, log)
	open := here.OffLogAnnouncements(at)
	if len(open) != 1 || open[0].Problem.ID() != "no-quorum@b" {
		t.Fatalf("open after the restart: %+v", open)
	}
	p.Until = at.Add(62 * time.Second)
	for _, r := range []*Recorder{here, there} {
		c := cib.Empty()
		r.Observe(Applied{Index: 7, Before: c, After: c, Entry: command.Entry{Kind: command.KindTold, Told: append(open, Announcement(p, p.Until))}})
		r.CatchUp()
		all, _ := r.List(api.EventQuery{}, nil)
		if len(all) != 2 || !all[0].Warning || all[1].Text != "Resolved after 1 min 2 s: Node b has no quorum" || r.OpenProblems() != nil {
			t.Errorf("events %+v, open %v", all, r.OpenProblems())
		}
	}
}

// The daemon of b ends after it has noted the end of a problem, and before the log has taken it.
func TestNotedEndOutlastsTheDaemon(t *testing.T) {
	at, log, file := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC), slog.New(slog.DiscardHandler), File(filepath.Join(t.TempDir(), "events"))
	here, there, c := NewRecorder(file, log), NewRecorder(nil, log), cib.Empty()
	commit := func(index uint64, told []command.Told) {
		for _, r := range []*Recorder{here, there} {
			r.Observe(Applied{Index: index, Before: c, After: c, Entry: command.Entry{Kind: command.KindTold, Told: told}})
			r.CatchUp()
		}
	}
	p := problem.Problem{Kind: problem.Machine, Subject: "timing", SeenBy: "b", Summary: "Node b is too slow", Since: at}
	commit(7, []command.Told{Announcement(p, at)})
	p.Until = at.Add(time.Minute)
	here.Note([]command.Told{Announcement(p, p.Until)})

	here = NewRecorder(file, log)
	if ends := here.OffLogAnnouncements(p.Until); ends != nil {
		t.Errorf("ends that are too old: %+v", ends)
	}
	commit(8, here.OffLogAnnouncements(at))
	for _, r := range []*Recorder{here, there} {
		if all, _ := r.List(api.EventQuery{}, nil); len(all) != 2 || r.OpenProblems() != nil {
			t.Errorf("events %+v, open %v", all, r.OpenProblems())
		}
	}
}

func TestDeparted(t *testing.T) {
	for _, tt := range []struct {
		expected, fenced string
		want             int
	}{{"down", "", 1}, {"member", "", 0}, {"down", "1700000000 it asked for that", 0}} {
		before, r := start(t), NewRecorder(nil, slog.New(slog.DiscardHandler))
		e := command.Entry{Kind: command.KindNode, Node: &command.Node{Name: "a", ID: "1", Set: map[string]string{"crmd": "offline", "in_ccm": "false", "expected": tt.expected, "fenced": tt.fenced}}}
		after, _ := command.Apply(before, e)
		r.Observe(Applied{Index: 7, Before: before, After: after, Entry: e})
		if got := r.Departed(); len(got) != tt.want {
			t.Errorf("%+v: %v have left in good order", tt, got)
		}
	}
}

// A wrong clock is a problem too, and it ends when the clock is set back.
func TestNotedEndFollowsItsOpeningWhateverTheClock(t *testing.T) {
	at, r := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC), NewRecorder(nil, slog.New(slog.DiscardHandler))
	p := problem.Problem{Kind: problem.Machine, Subject: "clock", SeenBy: "b", Since: at}
	r.Note([]command.Told{Announcement(p, at)})
	p.Until = at.Add(-time.Hour)
	r.Note([]command.Told{Announcement(p, p.Until)})
	if open := r.OpenProblems(); open != nil {
		t.Errorf("open: %+v", open)
	}
}
