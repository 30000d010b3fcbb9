package watchdog

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// This file lengthens the watchdog's timeout by the ride-out (the cluster's grace period for a silent node), so that a pause
// which the cluster tolerates causes no reset.

// adjustable is a device whose timeout can be changed while it is armed.
type adjustable interface {
	// setTimeout takes whole seconds, and feeds. After an error the device may have any timeout.
	setTimeout(time.Duration) error
}

// Extender is a Device that adds the rest of the ride-out to its timeout at each feed, so a reset comes at most one
// [Device.Timeout] after the ride-out. It adds nothing before [Extender.Allow], and is safe for concurrent use.
type Extender struct {
	Device
	Rest func() time.Duration // returns how much of the ride-out is left
	Log  *slog.Logger

	mu      sync.Mutex
	allowed time.Duration
	added   time.Duration // to the device's timeout now
	refused time.Duration // the shortest addition that the driver has refused; 0 for none
	fed     time.Time
}

// Feed implements Device.
func (e *Extender) Feed() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.feed()
}

// Allow sets the most that may be added. Once it has returned nil, the reset is at most that and one timeout away.
func (e *Extender) Allow(most time.Duration) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.allowed = most
	if e.added-time.Since(e.fed) <= most { // the reset is already near enough, and a feed would postpone it
		return nil
	}
	return e.feed()
}

func (e *Extender) feed() error {
	if err := e.add(min(e.allowed, e.Rest()).Truncate(time.Second)); err != nil {
		return err
	}
	err := e.Device.Feed()
	e.fed = time.Now()
	return err
}

// add sets the device's timeout to the usual one plus span. If the driver refuses, it tries again with one second less.
func (e *Extender) add(span time.Duration) error {
	if e.refused > 0 {
		span = min(span, e.refused-time.Second)
	}
	device, ok := e.Device.(adjustable)
	if !ok || span == e.added {
		return nil
	}
	for ; ; span -= time.Second {
		err := device.setTimeout(e.Timeout() + span)
		if err == nil {
			e.added = span
		}
		if err == nil || span == 0 {
			return err
		}
		if e.refused == 0 {
			e.Log.Warn("the watchdog may reset this machine during a pause that is shorter than ride-out, because its driver refuses a longer timeout",
				"timeout", e.Timeout()+span, "err", err)
		}
		e.refused = span
	}
}

// setTimeout sets the timeout, and fails if the driver keeps its own or rounds this one.
func (d *file) setTimeout(timeout time.Duration) error {
	var seconds int32
	if err := errors.Join(d.set(timeout), d.ioctl(unix.WDIOC_GETTIMEOUT, &seconds)); err != nil {
		return err
	}
	if got := time.Duration(seconds) * time.Second; got != timeout {
		return fmt.Errorf("the driver chose a timeout of %v", got)
	}
	return nil
}
