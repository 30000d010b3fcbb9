package main

import (
	"testing"
	"time"

	"systole/crm/consensus/store"
	"systole/crm/node/leaseholder"
	"systole/crm/node/watchdog"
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
		last leaseholder.Saved
		fed  bool
	}{
		{"after a boot", leaseholder.Saved{}, true},
		{"with a restart grant", leaseholder.Saved{Incarnation: 1, End: store.Boottime() + time.Hour}, true},
		{"after the lease", leaseholder.Saved{Incarnation: 1, End: 1}, false},
	} {
		dog := &fedDog{}
		d := &daemon{watchdog: dog}
		d.conf.RunDir = t.TempDir()
		if err := d.leaseFile().Save(c.last); err != nil {
			t.Fatal(err)
		}
		if err := d.whileStarting(func() error { return nil }); err != nil || dog.fed != c.fed {
			t.Errorf("%s: fed %v, %v", c.name, dog.fed, err)
		}
	}
}
