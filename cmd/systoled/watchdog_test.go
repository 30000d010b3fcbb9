package main

import (
	"testing"
	"time"

	"systole/crm/right"
	"systole/crm/store"
	"systole/crm/watchdog"
)

// fedDog is a device that only records whether it was fed.
type fedDog struct {
	watchdog.Device
	fed bool
}

func (d *fedDog) Feed() error          { d.fed = true; return nil }
func (*fedDog) Timeout() time.Duration { return watchdogTimeout }

// When the last run's lease has ended, the others count on the reset, however long this start takes.
func TestWatchdogIsFedDuringAStartOnlyWithALease(t *testing.T) {
	for _, c := range []struct {
		name string
		last right.Kept
		fed  bool
	}{
		{"after a boot", right.Kept{}, true},
		{"with a restart grant", right.Kept{Incarnation: 1, End: store.Boottime() + time.Hour}, true},
		{"after the lease", right.Kept{Incarnation: 1, End: 1}, false},
	} {
		dog := &fedDog{}
		d := &daemon{watchdog: dog}
		d.conf.RunDir = t.TempDir()
		if err := d.right().Save(c.last); err != nil {
			t.Fatal(err)
		}
		if err := d.whileStarting(func() error { return nil }); err != nil || dog.fed != c.fed {
			t.Errorf("%s: fed %v, %v", c.name, dog.fed, err)
		}
	}
}
