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

// vacancy sorts the probed addresses. One that could not be probed counts as occupied.
func (g Segment) vacancy(probes []Probe, reach Reach) Vacancy {
	var vacant, occupied []string
	for _, p := range probes {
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
	accepted Vacancy
}

// vacancyWait outlasts the restart of an address, and two surveys.
func vacancyWait(t lease.Timing) time.Duration { return max(3*time.Second, 2*t.DetectWithin) }

// update advances by one step, and returns the accepted vacancy. An address stays in it, because it may run here now.
func (v *vacancyTimer) update(elapsed time.Duration, was State, o Observation, f Facts, t lease.Timing) Vacancy {
	leavesAddressesToPeer := f.LostAddressConflict || f.GivesWay
	if f.Takeover == Nothing || leavesAddressesToPeer || !was.takesVacant(f.Takeover) {
		*v = vacancyTimer{}
		return Vacancy{}
	}
	wait := vacancyWait(t)
	if was == Yielded { // this machine has given the addresses up, so the peer goes first
		wait += t.NoProgressTimeout + o.peerRideOut()
	}
	observedFor := min(elapsed, t.DetectWithin) // a long pause of this machine confirms nothing
	v.seenFor = min(v.seenFor+observedFor, wait)
	networkWorks := f.connected() && f.Neighbour != Unanswered
	isConfirmed := v.seen == o.Survey.Vacancy && f.peerIsOut() && networkWorks
	if !isConfirmed {
		v.seen, v.seenFor = o.Survey.Vacancy, 0
	}
	vacant := v.accepted.Vacant.Union(v.seen.Vacant)
	if v.seenFor == wait && vacant != "" {
		v.accepted = Vacancy{vacant, v.seen.Occupied}
	}
	return v.accepted
}

// takesVacant reports whether vacant addresses may be taken in this state. A machine that has given up data takes none,
// because its answer would keep the peer from taking that data.
func (s State) takesVacant(takeover Reach) bool {
	gaveUpNoData := s == Yielded && takeover == Addresses
	return s == Newcomer || s == Waiting || gaveUpNoData
}

// vacated returns the primitives that a node may take with the vacant addresses: those that two-node-takeover=addresses
// moves, minus those connected to an occupied address by dependencies. It returns nil if no vacant address remains.
func (d dependencies) vacated(v Vacancy, taker string) ids {
	if !v.any() {
		return nil
	}
	movable := d.movable(Addresses, taker)
	free := d.Where(func(r effective.Resource) bool { return movable[r.ID] && !d.Replicated(r) })
	// A tie is a dependency in either direction. None leads through a resource that stays, or that runs on both.
	ties := division.Edges{}
	for id := range free {
		ties[id] = slices.Concat(d.Prerequisites[id], d.Dependents[id])
	}
	occupied := d.Where(func(r effective.Resource) bool { return v.Occupied.Has(r.ID) })
	tied := ties.From(occupied)
	maps.DeleteFunc(free, func(id string, _ bool) bool { return occupied[id] || tied[id] })
	for id := range free {
		if v.Vacant.Has(id) {
			return free
		}
	}
	return nil
}
