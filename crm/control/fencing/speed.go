package fencing

import (
	"fmt"
	"math"
	"time"

	"systole/crm/control/pair"
	"systole/crm/effective"
)

// This file compares a device's speed with the turns of a pair.

// TooSlow returns a warning if the time from the start of an attempt until the power is off does not fit in two thirds of the
// pair's delay; otherwise "". took does not include the configured delays, for which a turn is lengthened.
func TooSlow(v *effective.View, target string, took time.Duration) string {
	delay := max(pair.Read(v.Options()).Delay, time.Second)
	allowed := delay * 2 / 3
	if took <= allowed {
		return ""
	}
	return fmt.Sprintf("powering %s off takes about %.1f s, but the fencing delay of %v allows only %.1f s, so a broken link could power off both nodes; "+
		`run "crm configure property priority-fencing-delay=%.0fs"`, target, took.Seconds(), delay, allowed.Seconds(), math.Ceil(2*took.Seconds()))
}

// EstimateOff derives that time from the time of a status query. An agent asks for the status before it sends its command, and for a
// virtual machine the cluster does so too.
func (d Device) EstimateOff(status time.Duration) time.Duration {
	if d.isVirtual() {
		return 3 * status
	}
	return 2 * status
}
