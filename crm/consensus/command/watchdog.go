package command

import (
	"strings"
	"time"

	"systole/crm/consensus/lease"
)

// This file stores a node's watchdog timeout and its ride-out, the extra time for which the node may survive a silent DC.
// A timeout of 10s with a ride-out of 9s is stored in two node attributes:
//
//	watchdog           15.5s    the timeout plus half of the ride-out (with a margin for clock drift)
//	watchdog-ride-out  10s 9s   the two plain values
//
// Twice the first value covers the whole ride-out.

// attrWatchdogRideOut is ignored unless it agrees with the attribute watchdog, because a downgraded node rewrites only that one.
const attrWatchdogRideOut = "watchdog-ride-out"

// watchdogTotal returns the value of the attribute watchdog.
func watchdogTotal(timeout, rideOut time.Duration) time.Duration {
	withClockDrift := lease.Stretch(rideOut)
	return timeout + (withClockDrift / 2).Round(time.Millisecond)
}

// SetPatientWatchdog is [SetWatchdog] for a node that may add up to rideOut to the timeout.
func SetPatientWatchdog(node string, timeout, rideOut time.Duration) *Node {
	n := SetWatchdog(node, watchdogTotal(timeout, rideOut))
	n.Set[attrWatchdogRideOut] = choose(rideOut > 0, spanText(timeout)+" "+spanText(rideOut), "")
	return n
}

// splitWatchdog undoes watchdogTotal, using the text of attrWatchdogRideOut. If that is outdated or invalid, the ride-out is 0.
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
