package command

import (
	"strings"
	"time"

	"systole/crm/lease"
)

// This file stores a watchdog timeout that a node may extend by its ride-out, the time for which it may survive a silent DC.
// An older DC knows only the attribute watchdog and waits twice that long, so that includes half of the ride-out.

// attrWatchdogRideOut has the usual timeout and the ride-out. It counts only while they add up to the attribute
// watchdog, which a downgraded node rewrites.
const attrWatchdogRideOut = "watchdog-ride-out"

func watchdogTotal(timeout, rideOut time.Duration) time.Duration {
	return timeout + (lease.Stretch(rideOut) / 2).Round(time.Millisecond)
}

// SetPatientWatchdog is [SetWatchdog] for a node that may add up to rideOut to the timeout.
func SetPatientWatchdog(node string, timeout, rideOut time.Duration) *Node {
	n := SetWatchdog(node, watchdogTotal(timeout, rideOut))
	n.Set[attrWatchdogRideOut] = choose(rideOut > 0, spanText(timeout)+" "+spanText(rideOut), "")
	return n
}

// splitWatchdog undoes watchdogTotal. A text that is outdated or damaged changes nothing.
func splitWatchdog(total time.Duration, text string) (timeout, rideOut time.Duration) {
	first, second, complete := strings.Cut(text, " ")
	if !complete {
		return total, 0
	}
	timeout = readSpan(first)
	rideOut = readSpan(second)
	if timeout <= 0 || rideOut <= 0 || watchdogTotal(timeout, rideOut) != total {
		return total, 0
	}
	return timeout, rideOut
}
