package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"systole/integration/sim/fabric"
)

// grown is the store of a cluster of one with so many snapshots, each after some entries, and more entries
// behind the last. Only one entry stays for nodes that were away.
func grown(t *testing.T, snapshots int) (dir string) {
	t.Helper()
	dir = t.TempDir()
	s, stop := solo(t, dir, testCIB())
	defer stop()
	active(t, s)
	c := s.raft.ReloadableConfig()
	c.TrailingLogs = 1
	if err := s.raft.ReloadConfig(c); err != nil {
		t.Fatal(err)
	}
	for i := range (snapshots + 1) * 3 {
		if _, err := s.Propose(t.Context(), set("x", fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
		if i%3 == 2 && i/3 < snapshots {
			if err := s.raft.Snapshot().Error(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// damage overwrites a file of the newest snapshots.
func damage(t *testing.T, dir, file string, count int) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, snapshotDir, "*", file))
	if err != nil || len(paths) < count {
		t.Fatalf("%d snapshots, %v", len(paths), err)
	}
	slices.SortFunc(paths, func(a, b string) int {
		i, _ := snapshotIndex(filepath.Base(filepath.Dir(a)))
		j, _ := snapshotIndex(filepath.Base(filepath.Dir(b)))
		return cmp.Compare(j, i)
	})
	for _, p := range paths[:count] {
		if err := os.WriteFile(p, []byte("garbage"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// A cluster of one cannot ask other nodes: if one snapshot is damaged, everything must still be there.
func TestDamagedSnapshotOfOne(t *testing.T) {
	for _, file := range []string{"state.bin", "meta.json"} {
		for _, snapshots := range []int{1, 2, 3} {
			t.Run(fmt.Sprint(file, snapshots), func(t *testing.T) {
				dir := grown(t, snapshots)
				want := fmt.Sprint((snapshots+1)*3 - 1)
				for range 2 { // the second time there is another newest one
					damage(t, dir, file, 1)
					s, stop := solo(t, dir, nil)
					active(t, s)
					snap, err := s.Read(t.Context())
					if got := value(snap.CIB, "x"); err != nil || got != want {
						t.Errorf("x is %q, want %q, %v", got, want, err)
					}
					if err := s.raft.Snapshot().Error(); err != nil {
						t.Fatal(err)
					}
					stop()
				}
			})
		}
	}
}

// If only the damaged snapshot had some entries, the store must not open: a voter must not lose what it has acknowledged.
func TestDamagedSnapshotWithoutLog(t *testing.T) {
	for _, c := range []struct {
		name   string
		damage func(dir string)
	}{
		{"both", func(dir string) { damage(t, dir, "state.bin", 2) }},
		{"the log ends before it", func(dir string) {
			f, err := openFiles(&Config{Dir: dir, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer f.close()
			snaps, err := f.snaps.List()
			if err != nil {
				t.Fatal(err)
			}
			last, err := f.log.LastIndex()
			if err != nil {
				t.Fatal(err)
			}
			if err := f.log.DeleteRange(snaps[0].Index, last); err != nil { // as for a node that got the snapshot from the DC
				t.Fatal(err)
			}
			damage(t, dir, "state.bin", 1)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := grown(t, 2)
			c.damage(dir)
			f := fabric.New(1).Attach("a:1", "a")
			defer f.Close()
			if _, err := Open(Config{Dir: dir, Node: "a", Fabric: f, Timing: fastTiming(t), Clock: Boottime}); !errors.Is(err, ErrCorrupt) {
				t.Errorf("opened with %v", err)
			}
		})
	}
}

func TestRereadFindsWhatWouldStopTheNextStart(t *testing.T) {
	dir := grown(t, 2)
	s, stop := solo(t, dir, nil)
	defer stop()
	active(t, s)
	const marker = "MARKERMARKER"
	if _, err := s.Propose(t.Context(), set("x", marker)); err != nil {
		t.Fatal(err)
	}
	damage(t, dir, "state.bin", 1) // the older snapshot and the log make up for it
	if err := s.Reread(); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(dir, logFile)
	content, readErr := os.ReadFile(path)
	f, openErr := os.OpenFile(path, os.O_WRONLY, 0)
	if err := errors.Join(readErr, openErr); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for at := range content {
		if bytes.HasPrefix(content[at:], []byte(marker)) {
			if _, err := f.WriteAt([]byte("L"), int64(at)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Reread(); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v", err)
	}
	if _, err := s.Propose(t.Context(), set("x", "goes on")); err != nil {
		t.Errorf("the store has stopped: %v", err)
	}
}
