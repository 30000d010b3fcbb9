package usage

import (
	"slices"
	"testing"
	"time"

	"systole/agents/systemd"
	"systole/resources/servers"
)

func TestReleases(t *testing.T) {
	const unit = "/lib/systemd/system/app.service"
	for _, row := range []struct {
		server, path, a, b string
		same               bool
	}{
		{"mariadb", "", "1:10.11.6-0+deb12u1", "1:10.11.14-0+deb12u2", true},
		{"mariadb", "", "1:10.6.6-0", "1:10.11.6-0", false},
		{"postgresql", "", "15.3-0+deb12u1", "15.14-0", true},
		{"postgresql", "", "15.3", "16.3", false},
		{"app", unit, "1.2.3-1", "1.2.3-2", true},
		{"app", unit, "1.2.3-1", "1.2.4-1", false},
	} {
		s := Server{unit: systemd.Definition{File: unit}}
		s.Server, _ = servers.Lookup(row.server)
		if same := s.significantVersion(Program{Path: row.path, Version: row.a}) == s.significantVersion(Program{Path: row.path, Version: row.b}); same != row.same {
			t.Errorf("%+v: got %v", row, same)
		}
	}
}

func TestWhatAStandbyCannotLack(t *testing.T) {
	s := Server{Machine: Machine{MountPoints: []string{"/absent/shared"}, Except: []string{"/absent/*.local"}}, unit: systemd.Definition{Made: []string{"/absent/made"}}}
	for path, want := range map[string]bool{
		"/absent/file": true, "/absent/shared": false, "/absent/shared/file": false, "/absent/shared2": true, "/absent/a.local": false,
		"/absent/made/file": false, "/run/absent": false,
	} {
		if s.isMissing(path) != want {
			t.Errorf("lacks(%s) is not %v", path, want)
		}
	}
}

func TestLogBelowApachesVariable(t *testing.T) {
	got := pathsIn([]byte("CustomLog ${APACHE_LOG_DIR}/shop/access.log combined"))
	if !slices.Equal(got, []string{"/var/log/apache2/shop/access.log"}) {
		t.Errorf("got %q", got)
	}
}

func TestUnmountedShare(t *testing.T) {
	empty := t.TempDir()
	for dir, want := range map[string]bool{empty: true, empty + "/..": false, empty + "/absent": false, "/proc": false} {
		if isUnmounted(dir) != want {
			t.Errorf("isUnmounted(%s) is not %v", dir, want)
		}
	}
	if !isMountPoint("/proc") || isMountPoint(empty) {
		t.Error("want a mount point at /proc, and none at a new directory")
	}
}

func TestMissedReload(t *testing.T) {
	at := func(edited, loaded int64) Usage {
		return Usage{Edited: time.Unix(edited, 0), Loaded: time.Unix(loaded, 0)}
	}
	if !missedReload(at(5, 2), at(3, 4)) {
		t.Error("a change that only the active node has loaded is not noticed")
	}
	for story, nodes := range map[string][2]Usage{"both have loaded it": {at(5, 6), at(3, 4)}, "neither has": {at(5, 2), at(3, 2)}, "an edit was taken back": {at(5, 2), at(1, 2)}} {
		if missedReload(nodes[0], nodes[1]) {
			t.Errorf("an alarm although %s", story)
		}
	}
}

func TestAccess(t *testing.T) {
	for nodes, want := range map[[2]Access]bool{
		{{"root", 0o700}, {"root", 0o755}}: true, {{"root", 0o750}, {"app", 0o750}}: true,
		{{"root", 0o755}, {"app", 0o775}}: false, {{"app", 0o755}, {"app", 0o700}}: false,
	} {
		if nodes[0].isStricter(nodes[1]) != want {
			t.Errorf("%v: want %v", nodes, want)
		}
	}
	if lacks := missingMemberships("a", Usage{Groups: map[string][]string{"root": {"root", "absent"}}}); len(lacks) != 1 {
		t.Errorf("got %q", lacks)
	}
}

func TestOwnInitScriptIsCompared(t *testing.T) {
	files := []string{"/etc/default/app", "/etc/init.d/app", "/etc/init.d/other"}
	s := Server{unit: systemd.Definition{Script: files[1], Settings: files}}
	s.Server.Title = "a known server" // its package is not looked up
	if got, err := s.Files(t.Context()); err != nil || !slices.Equal(got, files[:2]) {
		t.Errorf("%q, %v", got, err)
	}
}
