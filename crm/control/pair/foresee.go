package pair

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file predicts the failover after one machine dies, for crm/control/forecast. It runs the real state machine on
// made-up observations, and has no effect on the cluster.

// Side describes one machine before the failure.
type Side struct {
	Name    string
	Promise lease.Record    // how long it keeps resources without its peer, and how long it needs to stop them
	Runs    Rank            // how much it runs
	Own     map[string]bool // its active instances; true for promoted ones
}

// Prediction is what the survivor does. Times count from the death.
type Prediction struct {
	Scopes []ScopeChange // what it takes over before it fences, in order
	Fences time.Duration // when it begins to fence at the latest; 0 for never
}

// ScopeChange says after how long the survivor works with a new scope.
type ScopeChange struct {
	After time.Duration
	Scope Scope
}

// BothArmed reports whether either machine could go on without the other.
func (r Report) BothArmed() bool { return r.State == Together && r.Facts.peerIs(Together) }

// Foresee predicts what the survivor does, if its network works and no fence device reports the peer as off.
func Foresee(t lease.Timing, s Settings, survivor, dead Side) Prediction {
	const oneLink, twoLinks = 1, 2
	p := foresee(t, afterDeath(s, survivor, dead, oneLink), survivor.Own)
	if s.Fencing { // a second cluster link may change which machine gets to fence first
		p.Fences = max(p.Fences, foresee(t, afterDeath(s, survivor, dead, twoLinks), survivor.Own).Fences)
	}
	return p
}

// afterDeath returns what the survivor observes once its peer is dead.
func afterDeath(s Settings, survivor, dead Side, links int) Observation {
	rank := func(side Side) Rank {
		side.Runs.HasThirdHost = s.reliesOnThirdHost(links > 1)
		side.Runs.RideOut = side.Promise.RideOut.Span
		return side.Runs
	}
	o := Observation{
		Names:          Names{Self: survivor.Name, Peer: dead.Name},
		Settings:       s,
		VoteRole:       Voter,
		Armed:          true,
		Runs:           survivor.Runs,
		Promise:        survivor.Promise,
		PeerPromise:    dead.Promise,
		AllLinksSilent: links > 1,
	}
	o.Survey = Survey{PeerAddresses: Unanswered, PeerAddressesVacant: dead.Runs.HasAddress, Neighbour: Answered}
	if len(s.TieBreakers) > 0 {
		o.Survey.TieBreaker = Answered
	}
	o.Order = o.order(rank(survivor), rank(dead))
	return o
}

// horizon is the wait beyond which nothing counts as automatic.
const horizon = 24 * time.Hour

// foresee steps a Machine through growing silence, until it fences or has taken all that it may.
func foresee(t lease.Timing, o Observation, own map[string]bool) (p Prediction) {
	m := Machine{timing: &t, state: Together, race: newRace()}
	scope := Scope{Self: o.Self, Peer: o.Peer, Own: own}
	var step time.Duration
	// EchoAge, the time since the peer last answered, serves as the clock.
	for o.EchoAge = o.contactTimeout(t); o.EchoAge < horizon; o.EchoAge += step {
		d := m.Step(step, o)
		next := d.State.Scope(scope, d.Facts, d.DataWaitOver)
		if next.Takes != scope.Takes || next.Limit != scope.Limit {
			p.Scopes = append(p.Scopes, ScopeChange{After: o.EchoAge, Scope: next})
		}
		scope = next
		// PeersQuick is set while the survivor takes the quick resources, such as virtual IPs. Those then answer again,
		// and are no longer a sign of the peer's death.
		if hasTakenAddresses := scope.PeersQuick != 0; hasTakenAddresses {
			o.Survey.PeerAddressesVacant = false
		}
		hasTakenAll := scope.Takes == o.Settings.Takeover && !scope.OnlyQuick
		switch {
		case d.Facts.FenceNow:
			p.Fences = o.EchoAge
			return p
		case hasTakenAll && !o.Settings.Fencing:
			return p
		}
		// The steps grow with the time, so the result is exact to a per cent. But none may skip the short window in
		// which a fencing can begin (FenceWithin).
		step = min(o.EchoAge/100, d.FenceWithin/2)
		if d.TakesIn > 0 { // land exactly on the takeover of data
			step = min(step, d.TakesIn)
		}
	}
	return p
}
