package sitebackup

import (
	"testing"
	"time"

	"systole/crm/config/cib"
)

func hour(h int) time.Time { return time.Date(2026, 3, 1, h, 0, 0, 0, time.UTC) }

func TestDue(t *testing.T) {
	for _, c := range []struct {
		saved, failed, now int
		due, overdue       bool
	}{
		{saved: 3, now: 3}, {saved: 3, now: 26}, {saved: 12, now: 27, due: true}, {saved: 3, now: 32, due: true, overdue: true},
		{saved: 3, failed: 27, now: 27}, {saved: 3, failed: 27, now: 28, due: true}, {saved: 999, now: 4, due: true, overdue: true},
	} {
		s := Schedule{Directory: "/b", At: hour(3), Saved: Attempt{Time: hour(c.saved)}}
		if c.failed != 0 {
			s.Failed.Time = hour(c.failed)
		}
		if now := hour(c.now); s.Due(now) != c.due || s.Overdue(now) != c.overdue || (Schedule{}).Due(now) {
			t.Errorf("%+v: due %v, overdue %v", c, s.Due(now), s.Overdue(now))
		}
	}
}

func TestTheDefaultIsDueAtOnceButNotOverdue(t *testing.T) {
	s := Default(hour(12))
	if !s.Due(hour(12)) || s.Overdue(hour(12)) || !s.Overdue(hour(48)) {
		t.Errorf("due %v, overdue %v, and after a day and a half %v", s.Due(hour(12)), s.Overdue(hour(12)), s.Overdue(hour(48)))
	}
}

func TestOffIsRemembered(t *testing.T) {
	empty := cib.New("cib").Append(cib.New("configuration").Append(cib.New("crm_config")))
	off := Read(Schedule{Off: true}.Into(Default(hour(0)).Into(empty)))
	if !off.IsChosen() || off.Exists() || off.Due(hour(48)) || Read(empty).IsChosen() {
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
