package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"systole/conf"
	"systole/crm/consensus/store"
	"systole/crm/node/watchdog"
	"systole/resources/executor"
)

func TestOnlyDamageEndsTheRestarts(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{store.ErrCorrupt, true},
		{store.ErrMissing, true},
		{&store.EntryError{Err: errors.New("unknown")}, true},
		{unusable{syscall.EROFS}, true},
		{unusable{fmt.Errorf("mkdir: %w", syscall.ENOSPC)}, false},
		{errors.Join(store.ErrCorrupt, syscall.EIO), false},
		{store.ErrFull, false},
		{store.ErrLocked, false},
		{syscall.EADDRINUSE, false},
	} {
		if got := needsRepair(fmt.Errorf("start: %w", c.err)); got != c.want {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}

func TestDamagedIdentityNeedsRepair(t *testing.T) {
	d := daemon{conf: conf.Default()}
	d.conf.ClusterDir, d.conf.RunDir = filepath.Join(t.TempDir(), "lib"), t.TempDir()
	err := os.Mkdir(d.conf.ClusterDir, 0o700)
	if err := errors.Join(err, os.WriteFile(filepath.Join(d.conf.ClusterDir, "identity.json"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := d.identify(); !needsRepair(err) {
		t.Errorf("systemd would try again after %v", err)
	}
}

func TestDamagedRecordNeedsRepair(t *testing.T) {
	record := executor.FileStore(filepath.Join(t.TempDir(), "lrm.json"))
	if err := checkRecord(record); err != nil {
		t.Errorf("without a file: %v", err)
	}
	for text, want := range map[string]bool{"": true, `{"Version":1,`: true, `{"Version":1}`: false} {
		if err := record.Save([]byte(text)); err != nil {
			t.Fatal(err)
		}
		if err := checkRecord(record); needsRepair(err) != want {
			t.Errorf("with %q: %v", text, err)
		}
	}
}

type disarmable struct {
	watchdog.Device
	disarmed bool
}

func (d *disarmable) Disarm() error {
	d.disarmed = true
	return nil
}

func TestFailedStartDisarmsTheWatchdog(t *testing.T) {
	device := &disarmable{}
	d := daemon{conf: conf.Config{RunDir: t.TempDir()}, watchdog: device}
	if err := errors.Join(os.WriteFile(d.watchdogMarker(), nil, 0o600), d.disarmWatchdog()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(d.watchdogMarker()); err == nil || !device.disarmed {
		t.Errorf("disarmed: %v; the note: %v", device.disarmed, err)
	}
}
