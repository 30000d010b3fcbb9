// Package watchdog feeds a hardware or software watchdog while this node is allowed to run its resources. If the daemon hangs, is
// killed, or cannot stop everything after its lease has ended, the machine is reset. stonith-watchdog-timeout relies on that.
//
// Only a device that was configured by name is opened. One goroutine, [Watchdog.Run], feeds it. The interface is described in the
// kernel's Documentation/watchdog/watchdog-api.rst.
package watchdog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Device is an open watchdog.
type Device interface {
	// Feed puts the reset off by a whole timeout.
	Feed() error
	// Disarm stops the watchdog. A driver with nowayout ignores that without an error; see [MayStayArmed].
	Disarm() error
	// Timeout is how long after the last Feed the machine is reset.
	Timeout() time.Duration
	// Extend feeds once more, and then the machine is reset no sooner than after d.
	Extend(d time.Duration) error
}

// feedsPerTimeout is how often the device is fed within its timeout, so three feeds may be late or lost.
const feedsPerTimeout = 4

// Watchdog feeds a Device for as long as this node may run its resources.
type Watchdog struct {
	Device Device
	// May reports whether to feed: the node's lease is valid, or nothing runs here that could do harm.
	May func() bool
	// Counts reports whether the cluster may rely on the watchdog now. It then stays armed when the daemon ends, for the
	// Remaining lease and one timeout more, in which the next run of the daemon must take it over.
	Counts    func() bool
	Remaining func() time.Duration
	Log       *slog.Logger
}

// Run feeds the device while May is true. When ctx is done it disarms the device, unless Counts is true.
func (w Watchdog) Run(ctx context.Context) error {
	if err := w.feed(ctx); err != nil {
		return err
	}
	return w.end()
}

// During feeds the device while May is true, for as long as work runs, and leaves it armed.
func (w Watchdog) During(work func() error) error {
	ctx, done := context.WithCancel(context.Background())
	fed := make(chan error)
	go func() { fed <- w.feed(ctx) }()
	err := work()
	done()
	return errors.Join(err, <-fed)
}

func (w Watchdog) feed(ctx context.Context) error {
	tick := time.NewTicker(w.Device.Timeout() / feedsPerTimeout)
	defer tick.Stop()
	starving := false
	for {
		if w.May() {
			if starving {
				w.Log.Info("the watchdog is being fed again")
			}
			starving = false
			if err := w.Device.Feed(); err != nil {
				return fmt.Errorf("cannot feed the watchdog: %w; the machine will be reset within %v", err, w.Device.Timeout())
			}
		} else if !starving {
			starving = true
			w.Log.Error("the lease has expired and some resources have not stopped: the watchdog will reset this machine", "within", w.Device.Timeout())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// end disarms the device, or leaves it armed if the cluster may rely on it.
func (w Watchdog) end() error {
	switch {
	case !w.Counts():
		return w.Device.Disarm()
	case !w.May():
		return errors.New("the watchdog stays armed: some resources may still be running")
	}
	within := w.Remaining() + w.Device.Timeout()
	w.Log.Warn("the watchdog stays armed because resources are running here: start systoled again before the watchdog resets the machine", "within", within)
	return w.Device.Extend(within)
}

// file is a /dev/watchdog device.
type file struct {
	f       *os.File
	timeout time.Duration
}

// Open opens and thereby arms a device, and asks for a timeout. The driver may choose another one, which Timeout returns.
func Open(path string, timeout time.Duration) (Device, error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open the watchdog: %w", err)
	}
	d := &file{f: f}
	if err := d.set(timeout); err != nil {
		return nil, errors.Join(fmt.Errorf("watchdog %s: cannot set a timeout of %v: %w", path, timeout, err), d.Disarm())
	}
	var seconds int32
	if err := d.ioctl(unix.WDIOC_GETTIMEOUT, &seconds); err != nil {
		return nil, errors.Join(fmt.Errorf("watchdog %s: cannot read the timeout: %w", path, err), d.Disarm())
	}
	d.timeout = time.Duration(seconds) * time.Second
	return d, nil
}

// set asks for a timeout, rounded up to whole seconds. It is no error if the driver's timeout is fixed.
func (d *file) set(timeout time.Duration) error {
	seconds := int32(max(1, (timeout+time.Second-1)/time.Second))
	err := d.ioctl(unix.WDIOC_SETTIMEOUT, &seconds)
	if errors.Is(err, unix.ENOTTY) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil
	}
	return err
}

func (d *file) ioctl(request uint, value *int32) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, d.f.Fd(), uintptr(request), uintptr(unsafe.Pointer(value))); errno != 0 {
		return errno
	}
	return nil
}

// Feed implements Device.
func (d *file) Feed() error {
	var none int32
	return d.ioctl(unix.WDIOC_KEEPALIVE, &none)
}

// Extend implements Device.
func (d *file) Extend(timeout time.Duration) error {
	_ = d.set(timeout) // a driver that refuses the timeout keeps its own, which is shorter
	return errors.Join(d.Feed(), d.f.Close())
}

// Disarm implements Device: the magic character before closing.
func (d *file) Disarm() error {
	_, err := d.f.Write([]byte("V"))
	return errors.Join(err, d.f.Close())
}

// Timeout implements Device.
func (d *file) Timeout() time.Duration { return d.timeout }
