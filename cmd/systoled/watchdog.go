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
	"systole/crm/node/watchdog"
)

// watchdogTimeout is asked of the device.
const watchdogTimeout = 5 * time.Second

// watchdogMarker is the file that names the device left armed. It is gone after a boot.
func (d *daemon) watchdogMarker() string { return filepath.Join(d.conf.RunDir, "watchdog") }

// openWatchdog opens the configured device, or the one that the last run of the daemon left
// armed: taken out of the configuration, it is still fed until nobody counts on it.
func (d *daemon) openWatchdog() (err error) {
	if d.conf.Watchdog == "" || d.conf.Witness {
		note, err := os.ReadFile(d.watchdogMarker())
		if err != nil {
			return nil // none was left
		}
		if d.watchdog, err = watchdog.Open(strings.TrimSpace(string(note)), watchdogTimeout); err != nil {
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

// mustFeedWatchdog says whether only restarts of the daemon can prevent a reset after each boot.
func (d *daemon) mustFeedWatchdog() bool {
	return d.watchdog != nil && (d.node != nil || watchdog.MayStayArmed(d.conf.Watchdog))
}

// tryWatchdog says why openWatchdog would fail after the running daemon, or leave that one's device to reset the machine.
func (d *daemon) tryWatchdog() error {
	if d.conf.Watchdog == "" || d.conf.Witness {
		return nil
	}
	note, err := os.ReadFile(d.watchdogMarker())
	if err != nil {
		return watchdog.Try(d.conf.Watchdog, watchdogTimeout)
	}
	if armed := strings.TrimSpace(string(note)); !watchdog.Same(armed, d.conf.Watchdog) {
		return fmt.Errorf("cannot switch the watchdog from %s to %s in one step, because the old device would no longer be fed; clear the watchdog setting and reload, then set it to the new device and reload again", armed, d.conf.Watchdog)
	}
	return nil
}

// watchdogTime is what the cluster is told of the watchdog.
func (d *daemon) watchdogTime() time.Duration {
	if d.watchdog == nil || d.conf.Watchdog == "" || d.conf.Witness {
		return 0
	}
	return d.watchdog.Timeout()
}

// whileStarting feeds the watchdog during a start, which may take longer than its timeout: as long as the last run's lease or restart
// grant lasts, or without a limit if nothing has run since the boot, or if a reset would protect no data.
func (d *daemon) whileStarting(start func() error) error {
	if d.watchdog == nil {
		return start()
	}
	last, ran := d.leaseFile().Load()
	may := func() bool { return !ran || last.Spared.Data || store.Boottime() < last.End+last.Reprieve.Span }
	return watchdog.Watchdog{Device: d.watchdog, May: may, Log: slog.New(slog.DiscardHandler)}.During(start)
}

// feedWatchdog feeds until the daemon ends or, when the device is no longer configured,
// until the cluster knows. One that may not stop is fed until the next boot.
func (d *daemon) feedWatchdog(ctx context.Context) error {
	note, _ := os.ReadFile(d.watchdogMarker()) // openWatchdog has read or written it
	staysArmed := watchdog.MayStayArmed(strings.TrimSpace(string(note)))
	retired := d.watchdogTime() == 0
	may := d.mayFeedWatchdog
	if retired && staysArmed {
		d.log.Warn("the watchdog is no longer configured, but its driver may refuse to stop (nowayout); it is fed until the next boot")
		may = func() bool { return d.mayFeedWatchdog() || !d.countsOnWatchdog() }
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if retired && !staysArmed {
		go func() {
			for d.countsOnWatchdog() {
				select {
				case <-ctx.Done():
					return
				case <-time.After(time.Second):
				}
			}
			cancel()
		}()
	}
	handsOver := func() bool { return d.node.WatchdogCounts() || staysArmed && d.reexec.Load() } // a reload may take longer than one timeout
	err := watchdog.Watchdog{Device: d.extender, May: may, Counts: handsOver, Remaining: d.node.UntilDue,
		Log: d.log.With("part", "watchdog")}.Run(ctx)
	if err == nil && !staysArmed && !d.node.WatchdogCounts() {
		err = os.Remove(d.watchdogMarker())
	}
	return err
}

// countsOnWatchdog says whether the cluster may rely on the watchdog, as it may while this daemon has not read its log.
func (d *daemon) countsOnWatchdog() bool {
	return d.node.WatchdogCounts() || d.node.Store().Snapshot().Index == 0
}

// mayFeedWatchdog says whether the watchdog is to be fed: the node has its lease or rides out, or has
// promised to go on without, or nothing runs here that could hurt.
func (d *daemon) mayFeedWatchdog() bool {
	return d.node.UntilDue() > 0 || !d.node.NeedsReset()
}
