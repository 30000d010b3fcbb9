package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/node/leaseholder"
)

// TestRightFile: what one run of the daemon saved last is what the next one loads, and
// a file that was only made says nothing.
func TestRightFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lease")
	f := &leaseFile{path: path}
	if k, ok := f.Load(); ok {
		t.Errorf("without a file: %+v", k)
	}
	if err := f.open(); err != nil {
		t.Fatal(err)
	}
	if k, ok := (&leaseFile{path: path}).Load(); ok {
		t.Errorf("never saved: %+v", k)
	}
	for _, want := range []leaseholder.Saved{{Incarnation: 7, End: time.Hour}, {Incarnation: 7, End: 2 * time.Hour, Usual: 48 * time.Second, Policy: lease.PolicyIgnore, Index: 99}} {
		if err := f.Save(want); err != nil {
			t.Fatal(err)
		}
		if got, ok := (&leaseFile{path: path}).Load(); !ok || got != want {
			t.Errorf("saved %+v, loaded %+v, %v", want, got, ok)
		}
	}
	if err := os.WriteFile(path+"2", []byte("short"), 0o600); err != nil {
		t.Fatal(err)
	}
	if k, ok := (&leaseFile{path: path + "2"}).Load(); ok {
		t.Errorf("a torn file: %+v", k)
	}
}

func TestDamagedRightFile(t *testing.T) {
	for _, size := range []int{leaseFileSize, 100} {
		f := &leaseFile{path: filepath.Join(t.TempDir(), "lease")}
		if err := os.WriteFile(f.path, bytes.Repeat([]byte("x"), size), 0o600); err != nil {
			t.Fatal(err)
		}
		if k, ok := f.Load(); ok {
			t.Errorf("%d bytes of garbage: %+v", size, k)
		}
		want := leaseholder.Saved{Incarnation: 7, End: time.Hour}
		err := f.Save(want)
		if got, _ := f.Load(); got != want {
			t.Errorf("saved over %d bytes of garbage: %+v, %v", size, got, err)
		}
	}
}
