package pair

import (
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/crm/control/division"
	"systole/crm/control/risk"
)

// This file decides when a machine gives its virtual IPs to a peer with better networks (rule P24). Example: one cable of
// node a carries both the cluster link and the web address, and is cut. The beacons of b, on a second network, say that b
// still has the web network. So a stops its addresses, and b takes over.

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
	restored       countdown  // delays trusting a network that has returned, because the peer's may be about to return too
	listening      countdown  // until the peer's first beacon has had time to come
	peerBetter     countdown  // runs while a beacon that showed better networks still counts
	peerCouldServe countdown  // like peerBetter, but only if the peer could also serve an address that we cannot

	concession concession
	vacant     time.Duration // for how long nobody has answered for the addresses that were given up
}

// update sets [Facts.PeerBetterConnected] and [Facts.GivesWay]. dataWait is the wait before data may be taken.
func (c *comparison) update(elapsed, dataWait time.Duration, was State, o Observation, f *Facts, t lease.Timing) {
	s, peer := o.Survey, o.PeerBeacon
	if !s.done() {
		*c = comparison{}
		return
	}
	c.restored.run(elapsed, c.lacks&^s.Lacks != 0, t.Patience)
	c.listening.run(elapsed, c.lacks == 0 && s.Lacks != 0 && !s.NoCarrier, 2*BeaconEvery(t))
	c.lacks = s.Lacks

	better := f.Contact != InTouch && peer.recent() && peer.Ready && peer.betterThan(s.Lacks)
	rescued := s.Lacks & s.Movable &^ peer.Lacks &^ peer.Holds
	c.peerBetter.run(elapsed, better, t.Patience)
	c.peerCouldServe.run(elapsed, better && rescued != 0, t.Patience)

	switch {
	case c.concession == notConceded && was.Apart() && !c.peerCouldServe.over():
		c.concession = conceded
		c.vacant = 0
	case c.concession == conceded && f.Takeover == Everything:
		c.awaitData(elapsed, f.MayTake() && !peer.recent(), dataWait)
	case c.concession == conceded:
		c.awaitAddresses(elapsed, s.Holds == 0 && s.PeerAddresses == Unanswered, t.Patience+o.peerRideOut())
	}
	f.PeerBetterConnected = !c.peerBetter.over()
	f.GivesWay = c.concession == conceded
}

// awaitData ends the concession once the peer has been gone for so long that it must have stopped any data that it took.
func (c *comparison) awaitData(elapsed time.Duration, peerGone bool, wait time.Duration) {
	if c.countVacancy(elapsed, peerGone) >= wait && c.peerCouldServe.over() {
		c.concession = notConceded
	}
}

// awaitAddresses ends the concession when its reason has gone, or when the peer has not taken the addresses in time.
func (c *comparison) awaitAddresses(elapsed time.Duration, vacant bool, wait time.Duration) {
	switch {
	case c.peerCouldServe.over():
		c.concession = notConceded
	case c.countVacancy(elapsed, vacant) >= wait:
		c.concession = concessionUnused
	}
}

func (c *comparison) countVacancy(elapsed time.Duration, vacant bool) time.Duration {
	c.vacant += elapsed
	if !vacant {
		c.vacant = 0
	}
	return c.vacant
}

// listens reports whether fencing must wait, because a network was just lost and the peer's beacon may still come.
func (c *comparison) listens() bool { return !c.listening.over() }

// beacon returns the broadcast to send. It says Ready if this machine could take the peer's addresses. Settings.FailoverMayBeBlocked is ignored
// once this machine has taken data over, because its own DRBD constraint then sets that flag.
func (c *comparison) beacon(dataWaitOver bool, o Observation, f Facts) Beacon {
	takes := f.Takeover == Addresses || (f.Armed && (f.Takeover == Everything || f.Fencing))
	free := (!o.Settings.FailoverMayBeBlocked || dataWaitOver) && !f.GivesWay
	ready := takes && free && f.peerIsOut() && f.connected() && c.restored.over()
	return Beacon{Ready: ready, Lacks: o.Survey.Lacks, Holds: o.Survey.Holds}
}

// forFencing returns the observation for the fencing turns, where worse networks count as a lost carrier.
func (o Observation) forFencing(f Facts) Observation {
	o.Survey.NoCarrier = o.Survey.NoCarrier || f.PeerBetterConnected
	return o
}

// Movable returns the primitives that the taker would start if this machine gave way. running are those that run here.
// There are none if giving way would only do harm.
func (t Taker) Movable(v *effective.View, running division.IDs) division.IDs {
	d := readDependencies(v)
	taker := []effective.Attributes{v.Node(t.Name)}
	banned := d.Where(func(r effective.Resource) bool { return len(v.Bans(r, taker)) > 0 })
	withBanned, within := d.Colocated.From(banned), d.movable(t.Reach, t.Name)
	movable := d.Where(func(r effective.Resource) bool { return within[r.ID] && !banned[r.ID] && !withBanned[r.ID] })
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
		if (addresses[id] || dependents[id]) && !movable[id] {
			return true
		}
	}
	return false
}
