package command

import (
	"strings"
	"time"

	"systole/crm/lease"
)

// This file stores a node's watchdog timeout and its ride-out, the extra time for which the node may survive a silent DC. An
// older DC knows only the attribute watchdog, and waits twice its value. So that attribute has the timeout plus half of the
// ride-out.

// attrWatchdogRideOut has the plain timeout and the ride-out, separated by a space. It is ignored unless they match the attribute
// watchdog, because a node that was downgraded rewrites only that attribute.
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
