package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/node/leaseholder"
)

// keptSparing saves a lease that spares two resources.
func keptSparing(t *testing.T) (*leaseFile, leaseholder.Saved) {
	f := &leaseFile{path: filepath.Join(t.TempDir(), "lease")}
	kept := leaseholder.Saved{Incarnation: 7, End: time.Hour, Policy: lease.PolicyStop, Spared: lease.Spared{Resources: "db fs", Data: true}}
	if err := f.Save(kept); err != nil {
		t.Fatal(err)
	}
	return f, kept
}

func TestSparedAcrossReleases(t *testing.T) {
	f, want := keptSparing(t)
	if got, _ := f.Load(); got != want {
		t.Errorf("saved %+v, loaded %+v", want, got)
	}
	if data, err := os.ReadFile(f.path); len(data) != 32 {
		t.Errorf("release 1.0.0 cannot read a lease of %d bytes (%v)", len(data), err)
	}
	f.mapped[0]++ // a daemon of that release takes over
	if got, ok := f.Load(); !ok || got.Spared != (lease.Spared{}) {
		t.Errorf("the list of an earlier run still counts: %+v, %v", got, ok)
	}
}

func TestSparedThatCannotBeSaved(t *testing.T) {
	f, kept := keptSparing(t)
	if err := os.Mkdir(f.sparedPath()+".new", 0o700); err != nil {
		t.Fatal(err)
	}
	kept.Spared.Resources = "fs"
	kept.End *= 2
	if f.Save(kept) == nil {
		t.Error("no error")
	}
	if got, _ := f.Load(); got.Spared.Has("db") || got.End != kept.End {
		t.Errorf("loaded %+v, want the new end, and db not spared", got)
	}
}
