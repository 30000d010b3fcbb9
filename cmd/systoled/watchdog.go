package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/node/watchdog"
)

// This file feeds the watchdog device, which resets the machine if the daemon hangs or cannot stop its resources in time.

// watchdogTimeout is the timeout that the daemon requests from the device.
const watchdogTimeout = 5 * time.Second

// watchdogMarker returns the path of a file that names the armed device. A reboot deletes the file.
func (d *daemon) watchdogMarker() string { return filepath.Join(d.conf.RunDir, "watchdog") }

// openWatchdog opens the configured device. If there is none, it opens the one that the previous daemon has left armed,
// which must be fed until the cluster no longer relies on it.
func (d *daemon) openWatchdog() (err error) {
	if d.conf.Watchdog == "" || d.conf.Witness {
		marker, err := os.ReadFile(d.watchdogMarker())
		if err != nil {
			return nil // none was left
		}
		if d.watchdog, err = watchdog.Open(strings.TrimSpace(string(marker)), watchdogTimeout); err != nil {
			d.log.Warn("cannot reopen the watchdog that was armed before the daemon restarted; the watchdog is no longer being fed and may reset this machine", "err", err)
		}
		return nil
	}
	if d.watchdog, err = watchdog.Open(d.conf.Watchdog, watchdogTimeout); err != nil {
		return err
	}
	return os.WriteFile(d.watchdogMarker(), []byte(d.conf.Watchdog+"\n"), 0o644)
}

// disarmWatchdog undoes openWatchdog after a failed start, or each boot would end in a reset. It must not be called if
// an earlier daemon has left the device armed.
func (d *daemon) disarmWatchdog() error {
	if d.watchdog == nil || d.mustFeedWatchdog() {
		return nil
	}
	return errors.Join(d.watchdog.Disarm(), os.Remove(d.watchdogMarker()))
}

// mustFeedWatchdog reports whether the watchdog stays armed after an exit, so that systemd must restart the daemon to feed it.
func (d *daemon) mustFeedWatchdog() bool {
	return d.watchdog != nil && (d.node != nil || watchdog.MayStayArmed(d.conf.Watchdog))
}

// tryWatchdog is the dry run of openWatchdog for a reload. It also refuses a change that would leave the old device unfed.
func (d *daemon) tryWatchdog() error {
	if d.conf.Watchdog == "" || d.conf.Witness {
		return nil
	}
	marker, err := os.ReadFile(d.watchdogMarker())
	if err != nil {
		return watchdog.Try(d.conf.Watchdog, watchdogTimeout)
	}
	if armed := strings.TrimSpace(string(marker)); !watchdog.Same(armed, d.conf.Watchdog) {
		return fmt.Errorf("cannot switch the watchdog from %s to %s in one step, because the old device would no longer be fed; clear the watchdog setting and reload, then set it to the new device and reload again", armed, d.conf.Watchdog)
	}
	return nil
}

// watchdogTime returns the watchdog timeout that this node reports to the cluster, or 0 if no watchdog is configured.
func (d *daemon) watchdogTime() time.Duration {
	if d.watchdog == nil || d.conf.Watchdog == "" || d.conf.Witness {
		return 0
	}
	return d.watchdog.Timeout()
}

// whileStarting calls start, and feeds the watchdog meanwhile. Feeding ends when the previous daemon's lease and ride-out (the
// grace period after it) are over, because its resources may still be running and the cluster then expects a reset. There is no
// such limit if no daemon has run since the boot, or if the resources with data may run without a lease.
func (d *daemon) whileStarting(start func() error) error {
	if d.watchdog == nil {
		return start()
	}
	last, ran := d.leaseFile().Load()
	mayFeed := func() bool { return !ran || last.Spared.Data || store.Boottime() < last.End+last.RideOut.Span }
	return watchdog.Watchdog{Device: d.watchdog, May: mayFeed, Log: slog.New(slog.DiscardHandler)}.During(start)
}

// feedWatchdog feeds the watchdog until ctx is done. A device that is no longer configured is disarmed once the cluster has
// stopped relying on it, or fed until the next boot if its driver cannot be stopped.
func (d *daemon) feedWatchdog(ctx context.Context) error {
	marker, _ := os.ReadFile(d.watchdogMarker()) // openWatchdog has read or written it
	staysArmed := watchdog.MayStayArmed(strings.TrimSpace(string(marker)))
	unconfigured := d.watchdogTime() == 0
	mayFeed := d.mayFeedWatchdog
	if unconfigured && staysArmed {
		d.log.Warn("the watchdog is no longer configured, but its driver may refuse to stop (nowayout); it is fed until the next boot")
		mayFeed = func() bool { return d.mayFeedWatchdog() || !d.countsOnWatchdog() }
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if unconfigured && !staysArmed {
		go func() {
			wake.Until(ctx, time.Second, func() bool { return !d.countsOnWatchdog() })
			cancel()
		}()
	}
	mustStayArmed := func() bool { return d.node.WatchdogCounts() || staysArmed && d.reexec.Load() } // a reload may take longer than one timeout
	err := watchdog.Watchdog{Device: d.extender, May: mayFeed, Counts: mustStayArmed, Remaining: d.node.UntilPolicyDue,
		Log: d.log.With("part", "watchdog")}.Run(ctx)
	if err == nil && !staysArmed && !d.node.WatchdogCounts() {
		err = os.Remove(d.watchdogMarker())
	}
	return err
}

// countsOnWatchdog reports whether the cluster may rely on the watchdog. It assumes so until the Raft log has been read.
func (d *daemon) countsOnWatchdog() bool {
	return d.node.WatchdogCounts() || d.node.Store().Snapshot().Index == 0
}

// mayFeedWatchdog reports whether the machine may stay up: its lease or ride-out has not ended, or the node needs no reset,
// because it is allowed to continue without a lease or runs nothing that could do damage.
func (d *daemon) mayFeedWatchdog() bool {
	return d.node.UntilPolicyDue() > 0 || !d.node.NeedsReset()
}
