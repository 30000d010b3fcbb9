package lamp

import (
	"context"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/scenario"
	"systole/integration/lab/three"
)

func TestMain(m *testing.M) { lab.Main(m) }

// neededMemory is how many MiB the six machines and their disks use in the end.
const neededMemory = 3200

// The longest outages that are expected for each kind of fault, with the default of detect-within.
var (
	nobodyNotices = scenario.Targets{Reads: time.Second, Writes: time.Second}
	webLost       = scenario.Targets{Reads: time.Second, Writes: 3 * time.Second} // the director's check period
	directorLost  = scenario.Targets{Reads: 1500 * time.Millisecond, Writes: 1500 * time.Millisecond}
	storeLost     = scenario.Targets{Reads: time.Second, Writes: 5 * time.Second} // pages are served from a cache
)

// TestLamp lets each machine and program fail once while the editor writes. If this computer is too small or too slow
// for six machines, it uses the site with three.
func TestLamp(t *testing.T) {
	l := lab.New(t)
	if why := l.Crowded(neededMemory); why != "" {
		l.Incomplete("left out, since %s: the site of six machines; testing the one of three", why)
		three.Play(t, l)
		return
	}
	s, story := inService(t, l)
	s.play(story)
	story.End()
}

func inService(t *testing.T, l *lab.Lab) (*site, *scenario.Story) {
	t.Helper()
	s, err := newSite(l)
	if err != nil {
		t.Fatal(err)
	}
	s.DetectWithin = s.Lab.DetectWithin(1500 * time.Millisecond) // longer than usual: six machines share the processors, and PHP keeps them busy
	ctx, cancel := context.WithTimeout(t.Context(), s.Lab.Long(5*time.Minute))
	defer cancel()
	if err := s.Build(ctx, t.Logf); err != nil {
		l.GiveUp(t, "the site: %v", err)
	}
	return s, scenario.Begin(t, s.Site)
}

// play injects the faults, one after another.
func (s *site) play(t *scenario.Story) {
	director := t.Active("vip")
	t.Play(t.PowerCut("active director", director, directorLost))
	t.Play(t.PowerCut("standby director", scenario.Other(s.directors, t.Active("vip")), nobodyNotices))
	for _, n := range s.webs {
		t.Play(t.PowerCut(n.Name, n, webLost))
	}
	t.Shot("before")
	t.Play(t.PowerCut("active storage", t.Active("db-ip"), storeLost))
	t.Shot("after")
	t.Play(t.PowerCut("standby storage", scenario.Other(s.stores, t.Active("db-ip")), storeLost))

	t.Play(t.Kill("web-1", s.webs[0], "nginx", webLost))
	t.Play(t.Kill("web-2", s.webs[1], "php-fpm8.2", webLost))
	t.Play(t.Kill("active storage", t.Active("db-ip"), "mariadbd", storeLost))
	t.Play(t.Shell("NFS server ended, active storage", t.Active("store-ip"), "echo 0 > /proc/fs/nfsd/threads", "grep -q '^[1-9]' /proc/fs/nfsd/threads", storeLost, s.stores...))
	t.Play(t.CableCut("active storage", t.Active("db-ip"), storeLost))

	for _, n := range s.directors {
		t.Play(t.Standby(n, nobodyNotices))
	}
	for _, n := range s.webs {
		t.Play(t.Standby(n, nobodyNotices))
	}
	for _, n := range s.stores {
		t.Play(t.Standby(n, storeLost))
	}
	t.Play(t.ColdStart(scenario.Targets{}))
}
