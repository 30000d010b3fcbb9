package sitebackup

import (
	"testing"
	"time"

	"systole/crm/config/cib"
)

func hour(h int) time.Time { return time.Date(2026, 3, 1, h, 0, 0, 0, time.UTC) }

func TestOverdue(t *testing.T) {
	for saved, want := range map[int]bool{32: false, 4: false, 3: true, 999: true} {
		if s := (Schedule{Directory: "/b", Saved: Attempt{Time: hour(saved)}}); s.Overdue(hour(32)) != want {
			t.Errorf("saved at hour %d: overdue is %v at hour 32", saved, !want)
		}
	}
}

func TestTheNewestAttemptCounts(t *testing.T) {
	note := Schedule{Directory: "/b", Saved: Attempt{hour(5), "a", "/b/noted"}}
	for _, c := range []struct {
		saved, failed int // the hours in the attributes of node b
		want          string
	}{
		{3, 4, "a /b/noted, "}, {6, 4, "b /b/a file, "}, {3, 6, "a /b/noted, no room"}, {6, 7, "b /b/a file, no room"}, {7, 6, "b /b/a file, "},
	} {
		attributes := cib.New("instance_attributes")
		for outcome, a := range map[Outcome]Attempt{Saved: {Time: hour(c.saved), Detail: "/b/a file"}, Failed: {Time: hour(c.failed), Detail: "no room"}} {
			name, value := a.Attribute(outcome)
			attributes = attributes.Append(cib.New("nvpair", "name", name, "value", value))
		}
		status := cib.New("status").Append(cib.New("node_state", "uname", "b").Append(cib.New("transient_attributes").Append(attributes)))
		s := Read(note.Into(cib.New("cib").Append(cib.New("configuration").Append(cib.New("crm_config"))).Append(status)))
		if got := s.Saved.Node + " " + s.Saved.Detail + ", " + s.Failed.Detail; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestTheDefaultIsDueAtOnceButNotOverdue(t *testing.T) {
	s := Default(hour(12))
	if !s.Due(nil, "a", hour(12)) || s.Overdue(hour(12)) || !s.Overdue(hour(48)) {
		t.Errorf("due %v, overdue %v, and after a day and a half %v", s.Due(nil, "a", hour(12)), s.Overdue(hour(12)), s.Overdue(hour(48)))
	}
}

func TestOffIsRemembered(t *testing.T) {
	empty := cib.New("cib").Append(cib.New("configuration").Append(cib.New("crm_config")))
	off := Read(Schedule{Off: true}.Into(Default(hour(0)).Into(empty)))
	if !off.IsChosen() || off.Exists() || off.Due(nil, "a", hour(48)) || Read(empty).IsChosen() {
		t.Errorf("got %+v", off)
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add("a <b>", 7)
	empty := cib.New("cib").Append(cib.New("configuration").Append(cib.New("crm_config")))
	at, _ := time.Parse(Clock, "03:30")
	f.Fuzz(func(t *testing.T, text string, keep int) {
		s := Schedule{Directory: "/" + text, Remote: true, Keep: keep, At: at, Since: hour(0), Saved: Attempt{hour(1), "a", text}, Failed: Attempt{hour(2), "b", text}}
		root := s.Into(s.Into(empty))
		if got := Read(root); got != s || !cib.Equal(Schedule{}.Into(root), empty) {
			t.Errorf("got %+v, want %+v", got, s)
		}
	})
}
