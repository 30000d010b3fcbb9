package pair

import (
	"maps"
	"slices"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/crm/control/division"
)

// This file lets a machine take some virtual IPs although its peer still answers for others (rule P25). Example: an
// isolated peer keeps the database's address with its data, but stops the web address. That one is then vacant.

// Vacancy sorts the address resources into two sets of ids. The zero value lets a machine take nothing.
type Vacancy struct {
	Vacant   lease.Primitives // they have been in use, and nobody answers for them now
	Occupied lease.Primitives // the peer may have them
}

func (v Vacancy) any() bool { return v.Vacant != "" }

// vacancy sorts the addresses by the answers to ARP probes. One that could not be probed counts as occupied. One that
// nobody has run is in neither set, because it was stopped on purpose, and its silence shows nothing.
func (g Segment) vacancy(probes []Probe, reach Reach) Vacancy {
	var vacant, occupied []string
	for _, p := range probes {
		// It is free if the peer neither broadcasts that it has the address (a beacon), nor may have answered for it.
		free := p.Asked && !p.InBeacon && g.claimant(p, reach) == ""
		switch {
		case p.RunsHere && !p.RunsOnPeer: // this machine's own is in neither set
		case !free:
			occupied = append(occupied, p.ID)
		case p.RunsOnPeer, p.Used:
			vacant = append(vacant, p.ID)
		}
	}
	return Vacancy{lease.PrimitivesOf(vacant...), lease.PrimitivesOf(occupied...)}
}

// vacancyTimer delays a vacancy until the surveys (rounds of network probes) have agreed on it for long enough.
type vacancyTimer struct {
	seen     Vacancy       // in the last survey
	seenFor  time.Duration // for how long the surveys have agreed on it
	accepted Vacancy       // what the machine acts on
}

// vacancyWait outlasts the restart of an address, and two surveys.
func vacancyWait(t lease.Timing) time.Duration { return max(3*time.Second, 2*t.DetectWithin) }

// update advances by one step from the state was, and returns the accepted vacancy. An address stays in it once it has
// been accepted, because it may run here now, and then no longer seems vacant.
func (v *vacancyTimer) update(elapsed time.Duration, was State, o Observation, f Facts, t lease.Timing) Vacancy {
	leavesAddressesToPeer := f.LostAddressConflict || f.GivesWay // the peer answers for them, or has better networks
	if f.Takeover == Nothing || leavesAddressesToPeer || !was.mayTakeVacantAddresses(f.Takeover) {
		*v = vacancyTimer{}
		return Vacancy{}
	}
	wait := vacancyWait(t)
	if was == Yielded { // this machine has given the addresses up, so the peer goes first
		wait += t.NoProgressTimeout + o.peerRideOut()
	}
	observedFor := min(elapsed, t.DetectWithin) // a long pause of this machine confirms nothing
	v.seenFor = min(v.seenFor+observedFor, wait)
	networkWorks := f.couldServeClients() && f.Neighbour != Unanswered
	isConfirmed := v.seen == o.Survey.Vacancy && f.peerIsSilentOrIsolated() && networkWorks
	if !isConfirmed {
		v.seen, v.seenFor = o.Survey.Vacancy, 0
	}
	vacant := v.accepted.Vacant.Union(v.seen.Vacant)
	if v.seenFor == wait && vacant != "" {
		v.accepted = Vacancy{vacant, v.seen.Occupied}
	}
	return v.accepted
}

// mayTakeVacantAddresses is true in the states in which a machine has a network but takes nothing else: it has booted
// without its peer (Newcomer), has lost it (Waiting), or has given its resources up to it (Yielded). A machine that has
// given up data takes none, because its answer for an address would keep the peer from taking that data.
func (s State) mayTakeVacantAddresses(takeover Reach) bool {
	gaveUpNoData := s == Yielded && takeover == Addresses
	return s == Newcomer || s == Waiting || gaveUpNoData
}

// movableWithVacant returns the primitives that the node named taker may start because of the vacant addresses: those
// that two-node-takeover=addresses moves, minus those connected to an occupied address by dependencies. Example: if
// web-ip is vacant and mail-ip occupied, nginx moves with web-ip, unless it depends on mail-ip too.
func (d dependencies) movableWithVacant(v Vacancy, taker string) ids {
	if !v.any() {
		return nil
	}
	movable := d.movable(Addresses, taker)
	free := d.Where(func(r effective.Resource) bool { return movable[r.ID] && !d.Replicated(r) })
	// A tie is a dependency in either direction. None leads through a resource that stays, or through a clone that runs
	// on both machines (Replicated).
	ties := division.Edges{}
	for id := range free {
		ties[id] = slices.Concat(d.Prerequisites[id], d.Dependents[id])
	}
	occupied := d.Where(func(r effective.Resource) bool { return v.Occupied.Has(r.ID) })
	tied := ties.From(occupied)
	maps.DeleteFunc(free, func(id string, _ bool) bool { return occupied[id] || tied[id] })
	for id := range free { // nothing moves unless a vacant address is among what is left
		if v.Vacant.Has(id) {
			return free
		}
	}
	return nil
}
