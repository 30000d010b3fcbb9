package pair

import (
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/crm/control/division"
	"systole/crm/control/risk"
)

// This file decides when a machine gives its virtual IPs to a peer with better networks (rule P24). Example: one cable
// of node a carries both the cluster link and the web address, and is cut. The beacons (Ethernet broadcasts) of b, on a
// second network, say that b still has the web network. So a stops its addresses, and b takes over.
//
// An AddressSet is a bit mask of virtual IPs, so x &^ y is those of x that are not in y. Each machine has two: Lacks,
// the addresses whose network it has lost, and Holds, those that it runs.

// concession says whether this machine has given its addresses up to the peer since contact was lost.
type concession uint8

const (
	notConceded concession = iota
	conceded
	concessionUnused // the peer did not take the addresses, so they are not given up again
)

// comparison compares this machine's networks with those in the peer's beacons. Call update at each step.
type comparison struct {
	lacks          AddressSet // the addresses whose network was down at the last step
	restored       countdown  // runs after a network has returned, because the peer's may be about to return too
	firstBeacon    countdown  // runs after a network was lost, until the peer's first beacon has had time to come
	peerBetter     countdown  // runs while a beacon that showed better networks still counts
	peerCouldServe countdown  // like peerBetter, but only if the peer could also serve an address that we cannot

	concession concession
	vacantFor  time.Duration // for how long nobody has answered for the addresses that were given up
}

// update sets [Facts.PeerBetterConnected] and [Facts.GivesWay]. dataWait is how long the peer needs to stop its data.
func (c *comparison) update(elapsed, dataWait time.Duration, was State, o Observation, f *Facts, t lease.Timing) {
	own, peer := o.Survey, o.PeerBeacon
	if !own.done() {
		*c = comparison{}
		return
	}
	networkReturned := c.lacks&^own.Lacks != 0
	lostOnlySomeNetworks := c.lacks == 0 && own.Lacks != 0 && !own.NoCarrier
	c.restored.advanceOrRestart(elapsed, networkReturned, t.NoProgressTimeout)
	c.firstBeacon.advanceOrRestart(elapsed, lostOnlySomeNetworks, 2*BeaconEvery(t))
	c.lacks = own.Lacks

	peerIsBetter := f.Contact != InTouch && peer.recent() && peer.Ready && peer.betterThan(own.Lacks)
	peerCouldStart := own.Movable &^ peer.Lacks &^ peer.Holds // it may take them and has their network
	givingWayHelps := peerIsBetter && own.Lacks&peerCouldStart != 0
	c.peerBetter.advanceOrRestart(elapsed, peerIsBetter, t.NoProgressTimeout)
	c.peerCouldServe.advanceOrRestart(elapsed, givingWayHelps, t.NoProgressTimeout)

	switch {
	case c.concession == notConceded && was.Apart() && c.peerCouldServe.running():
		c.concession = conceded
		c.vacantFor = 0
	case c.concession == conceded && f.Takeover == Everything: // the peer may have started the data
		peerIsGone := f.MayTake() && !peer.recent() // no heartbeat, no answer for an address, and no beacon
		c.awaitData(elapsed, peerIsGone, dataWait)
	case c.concession == conceded: // the peer takes no data, so it is safe to take the addresses back
		nobodyHasAddresses := own.Holds == 0 && own.PeerAddresses == Unanswered
		c.awaitAddresses(elapsed, nobodyHasAddresses, t.NoProgressTimeout+o.peerRideOut())
	}
	f.PeerBetterConnected = c.peerBetter.running()
	f.GivesWay = c.concession == conceded
}

// awaitData ends the concession once the peer has been gone for so long that it must have stopped any data that it
// took.
func (c *comparison) awaitData(elapsed time.Duration, peerIsGone bool, wait time.Duration) {
	c.countVacancy(elapsed, peerIsGone)
	if c.vacantFor >= wait && c.peerCouldServe.over() {
		c.concession = notConceded
	}
}

// awaitAddresses ends the concession when its reason has gone, or when the peer has not taken the addresses in time.
func (c *comparison) awaitAddresses(elapsed time.Duration, vacant bool, wait time.Duration) {
	if c.peerCouldServe.over() {
		c.concession = notConceded
		return
	}
	c.countVacancy(elapsed, vacant)
	if c.vacantFor >= wait {
		c.concession = concessionUnused
	}
}

func (c *comparison) countVacancy(elapsed time.Duration, vacant bool) {
	c.vacantFor += elapsed
	if !vacant {
		c.vacantFor = 0
	}
}

// awaitsBeacon reports whether fencing must wait, because a network was just lost and the peer's beacon may still come.
func (c *comparison) awaitsBeacon() bool { return c.firstBeacon.running() }

// beacon returns the broadcast to send. It says Ready if this machine could take the peer's addresses.
func (c *comparison) beacon(hasTakenData bool, o Observation, f Facts) Beacon {
	// Taking data and fencing are only for an armed machine, which has every committed change.
	wouldTakeAll := f.Takeover == Everything || f.Fencing
	mayTakeAll := wouldTakeAll && f.Armed
	mayTakeOver := f.Takeover == Addresses || mayTakeAll
	// FailoverMayBeBlocked is set by standby, maintenance, or a constraint that keeps DRBD on one node. A machine that
	// has taken data has added such a constraint itself, and is not blocked by it.
	blocked := o.Settings.FailoverMayBeBlocked && !hasTakenData
	networkIsSteady := f.couldServeClients() && c.restored.over()
	ready := mayTakeOver && !blocked && !f.GivesWay && f.peerIsSilentOrIsolated() && networkIsSteady
	return Beacon{Ready: ready, Lacks: o.Survey.Lacks, Holds: o.Survey.Holds}
}

// forFencing returns the observation by which it is decided who fences first. Worse networks count as a lost carrier,
// which makes a machine sit out a round, so that the better connected one survives.
func (o Observation) forFencing(f Facts) Observation {
	o.Survey.NoCarrier = o.Survey.NoCarrier || f.PeerBetterConnected
	return o
}

// Movable returns the primitives that the peer, t, would start if this machine gave way. running are those that run
// here. There are none if an address would stay behind, because its answers would keep the peer from taking over.
func (t Taker) Movable(v *effective.View, running division.IDs) division.IDs {
	d := readDependencies(v)
	taker := []effective.Attributes{v.Node(t.Name)}
	banned := d.Where(func(r effective.Resource) bool { return len(v.Bans(r, taker)) > 0 })
	withBanned := d.Colocated.From(banned)
	inReach := d.movable(t.Reach, t.Name)
	movable := d.Where(func(r effective.Resource) bool { return inReach[r.ID] && !banned[r.ID] && !withBanned[r.ID] })
	if d.leavesAddressBehind(running, movable) {
		return nil
	}
	return movable
}

// leavesAddressBehind reports whether a running address, or a running resource that depends on one, is not movable.
func (d dependencies) leavesAddressBehind(running, movable ids) bool {
	addresses := d.Where(func(r effective.Resource) bool {
		_, cloned := d.View.Cloned(r)
		return running[r.ID] && !cloned && risk.Of(r.Agent()) == risk.Address
	})
	dependents := d.Dependents.From(addresses)
	for id := range running {
		needsAddress := addresses[id] || dependents[id]
		if needsAddress && !movable[id] {
			return true
		}
	}
	return false
}
