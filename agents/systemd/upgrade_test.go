package systemd

import (
	"bytes"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"systole/resources"
)

const (
	journalOfExit = `{"JOB_TYPE":"stop"}` + "\n" + `{"JOB_TYPE":"start"}` + "\n{}\n"
	journalOfStop = journalOfExit + `{"JOB_TYPE":"stop","__REALTIME_TIMESTAMP":"1"}` + "\n{}\n"
)

// underUpgrade is a stopped unit beside a package manager, which works until its lock is closed.
func underUpgrade(t *testing.T) (*fake, Config, *os.File) {
	f, cfg := rig(t)
	cfg.StateDir = t.TempDir()
	lock, err := os.Create(cfg.PackageLock)
	if err == nil {
		err = unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lock.Close() })
	return f, cfg, lock
}

type unmanaged struct{ Copies }

func (unmanaged) Managed(resources.Op) bool { return false }

func TestWaitForUpgrade(t *testing.T) {
	t.Setenv("PATH", "") // no journal
	for _, story := range []string{"finished", "start fails", "endless", "stopped", "unmanaged"} {
		synctest.Test(t, func(t *testing.T) {
			f, cfg, lock := underUpgrade(t)
			f.slow = 3 * time.Minute // longer than a monitor may take
			expect := func(want resources.Code) {
				t.Helper()
				res := recurring(t, cfg, nil)
				if res.Code != want || want == resources.Degraded && res.Impact != resources.ImpactOutage {
					t.Errorf("%s: %+v, want code %d", story, res, want)
				}
				time.Sleep(2 * time.Minute)
			}
			expect(resources.Degraded)
			expect(resources.Degraded)
			run(t, cfg, "web", resources.ActionMonitor, resources.OK)
			if f.calls != nil {
				t.Errorf("%s: during the upgrade, systemd was asked %q", story, f.calls)
			}
			want := resources.NotRunning
			switch story {
			case "finished":
				lock.Close()
				expect(resources.Degraded)
				expect(resources.Degraded)
				want = resources.OK
			case "start fails":
				lock.Close()
				f.slow = 0
				expect(resources.Degraded)
				f.set("failed")
			case "endless":
				time.Sleep(upgradeTimeout)
			case "stopped":
				f.slow = 0
				run(t, cfg, "web", resources.ActionStop, resources.OK)
				lock.Close()
			case "unmanaged":
				cfg.Copies = unmanaged{}
				lock.Close()
			}
			expect(want)
		})
	}
}

func TestCrashDuringUpgrade(t *testing.T) {
	for _, c := range []struct {
		active, journal string
		waits           bool
	}{
		{"inactive", journalOfStop, true}, {"failed", journalOfStop, true},
		{"inactive", journalOfExit, false}, {"failed", journalOfExit, false}, {"failed", "", false},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(dir+"/journalctl", []byte("#!/bin/sh\necho '"+c.journal+"'\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", dir)
		_, cfg, _ := underUpgrade(t)
		a, _ := cfg.New("web")
		if a.beginUpgrade(t.Context(), resources.Op{Interval: time.Second}, State{Active: c.active}) != c.waits {
			t.Errorf("want %+v", c)
		}
	}
}

func FuzzParseEnding(f *testing.F) {
	f.Add([]byte(journalOfStop))
	f.Fuzz(func(t *testing.T, earlier []byte) {
		if end := parseEnding(append(bytes.Clone(earlier), "\n"+journalOfExit...)); end.cause != ownExit {
			t.Errorf("an earlier run has decided: %+v", end)
		}
	})
}

func TestUpgradeKeepsTheOrder(t *testing.T) {
	t.Setenv("PATH", "")
	synctest.Test(t, func(t *testing.T) {
		f, cfg, lock := underUpgrade(t)
		cfg.StartsAfter = func(string) []string { return []string{"db"} }
		recurring(t, cfg, nil)
		lock.Close()
		for _, db := range []string{"inactive", "activating", "active"} {
			f.units["db.service"] = &State{Load: "loaded", Active: db}
			recurring(t, cfg, nil)
			if started := f.calls != nil; started != (db == "active") {
				t.Errorf("while db is %s, systemd was asked %q", db, f.calls)
			}
		}
	})
}
