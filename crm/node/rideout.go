package node

import (
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/division"
	"systole/crm/effective"
	"systole/crm/lease"
)

// This file derives this node's ride-out (crm/lease/DESIGN.md) from the configuration.

// requestRideOut has the next beats ask for the ride-out of the newest CIB. It may take long. A branch changes nothing: the peer goes by the shared log.
func (b *bound) requestRideOut() {
	snap := b.store.Snapshot()
	mode := b.mode()
	if mode.Disconnected {
		return
	}
	layout := division.Majority
	if mode.KeepsRunning {
		layout = division.Pair
	}
	var rideOut lease.Reprieve
	// The DC is about to give such a node up. A ride-out after that would only delay the failover.
	diskFailed := b.store.RefusesLog() || b.store.StalledAlone() > lease.StallPatience-3*sampleInterval
	spent := diskFailed && layout == division.Majority
	if command.AllRideOut(snap.CIB) && !spent {
		rideOut = b.config.rideOut(snap.CIB, layout)
	}
	b.permit.Request(b.budget(snap.CIB).Shorten(rideOut), snap.Logged)
	b.permit.Defer(b.deferrable(snap.CIB), snap.Logged)
}

// deferrable returns the resources whose stop may wait for a DC. Only an auxiliary of a pair has any.
func (b *bound) deferrable(c *cib.CIB) (ids lease.Primitives) {
	if b.store.IsAuxiliary(b.name) && len(b.store.Voters()) <= pairSize {
		b.config.with(c, func(v *effective.View) { ids = division.Deferrable(v, b.harmless) })
	}
	return ids
}

// LinkPatience is for how long the link of an address may be down before that is a failure: the ride-out, if data is tied to the address.
func (n *Node) LinkPatience(resource string) (span time.Duration) {
	n.intake.config.with(n.lastKnown(), func(v *effective.View) {
		if division.TiedToData(v)[resource] {
			span = n.permit.RideOut()
		}
	})
	return span
}
