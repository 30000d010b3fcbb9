package controller

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
)

// This file decides when a node that gets no more leases from the coordinator (DC) has surely been reset by its own watchdog. It
// relies only on what that node has written into the CIB, never on the option have-watchdog.

// watchdogWait is the DC's wait for the watchdog of one node.
type watchdogWait struct {
	LeaseWithheld
	since, until time.Time
	unleased     time.Duration // how long the node had been without a lease when the wait began
}

func (c *Controller) awaitWatchdog(e LeaseWithheld) {
	w := &watchdogWait{LeaseWithheld: e, since: c.now}
	if c.stateOf(e.Target).mayStillRun() {
		w.unleased = c.now.Sub(c.nodes[e.Target].lostAt)
	}
	c.watchdogWaits = append(c.watchdogWaits, w)
}

// finishWatchdogWaits answers the waits that are over. When one is due, its length is computed again, because the record of the
// node or the option may have changed meanwhile.
func (c *Controller) finishWatchdogWaits() {
	c.watchdogWaits = slices.DeleteFunc(c.watchdogWaits, func(s *watchdogWait) bool {
		if c.now.Before(s.until) {
			return false
		}
		wait, err := WatchdogWait(c.cib, s.Target, c.now)
		wait -= min(s.unleased, lease.Stretch(c.record(s.Target).Promise.RideOut.Span)) // part of the grace period has passed
		s.until = s.since.Add(wait)
		if err == nil && c.now.Before(s.until) {
			c.log(Info, "waiting for the target's watchdog", "target", s.Target, "wait", wait)
			return false
		}
		c.effects = append(c.effects, WatchdogDone{Caller: s.Caller, Err: err})
		return true
	})
}

// ErrDeposed ends the wait for a watchdog: another DC may grant the node a lease.
var ErrDeposed = errors.New("this node is no longer DC")

// WatchdogWait returns how long after the target's last lease its watchdog has surely reset it. That is stonith-watchdog-timeout,
// but at least twice the watchdog's own timeout, because the daemon may have fed the watchdog until its lease ended, and clocks
// differ. Any time granted for a daemon restart, and the grace period (ride-out), are added.
func WatchdogWait(c *cib.CIB, target string, now time.Time) (time.Duration, error) {
	r := command.RecordOf(c, target)
	text := options.Read(c.Configuration(), now).Text("stonith-watchdog-timeout")
	wait, err := isotime.ParseInterval(text)
	switch number, _ := strconv.Atoi(text); {
	case number >= 0 && (err != nil || wait == 0):
		return 0, errors.New("watchdog fencing is disabled, because stonith-watchdog-timeout is 0")
	case r.Watchdog == 0:
		return 0, fmt.Errorf("%s has no watchdog (see the watchdog setting in its systole.conf)", target)
	case r.Promise.Policy == lease.PolicyIgnore:
		return 0, fmt.Errorf("%s cannot be fenced by its watchdog, because no-quorum-policy=ignore or maintenance mode lets an isolated node keep running", target)
	}
	return max(wait, 2*r.Watchdog) + lease.Stretch(r.Promise.Restart+max(r.Promise.RideOut.Span, r.WatchdogRideOut)), nil
}
