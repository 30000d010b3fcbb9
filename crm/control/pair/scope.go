package pair

import (
	"maps"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/division"
	"systole/crm/control/risk"
	"systole/resources"
)

// This file limits what a machine may run while it is cut off from its peer. It then works on a branch, a private copy
// of the CIB (the cluster's configuration and status). So that nothing runs on both machines, its scope is (rule P6):
//
//	what it ran when the branch began + what it takes over without proof - what it must give up to the peer
//
// Example: the link between a and b is cut, and two-node-takeover is "addresses". a runs a database and a web address,
// and reaches no other host either. So a keeps the database (Own) and stops the address (GivesUp), and b starts the
// address (Takes).
//
// A primitive is one configured resource. It runs as one instance, or as several if it is cloned. A [Reach] is a range
// of primitives: Nothing, Addresses (virtual IPs and all else that holds no shared data), or Everything.

// Scope is what a machine on a branch may run. [State.Scope] gives it for each decision. When it has changed, apply
// [Scope.Take] to the branch. Plan from [Scope.Input], and ask [Scope.Allows] before each operation.
type Scope struct {
	Self, Peer string
	Own        map[string]bool // the instances that were active here when the branch began; true for promoted ones
	Takes      Reach           // what it may start in addition to Own
	GivesUp    Reach           // what it must stop although it is in Own
	Contested  bool            // another host answers for one of its addresses, so it gives up all its addresses
	// Vacancy names virtual IPs that nobody answers for any more, although the peer lives and answers for others. This
	// machine may run them, and what goes with them, whatever Takes and GivesUp say (rule P25).
	Vacancy Vacancy
	Limit
}

// Limit narrows what a machine takes or gives up during the ride-out, the grace period for the peer's return.
type Limit struct {
	OnlyQuick  bool   // only the quick resources change machines: those that are cheap to move, such as a virtual IP
	PeersQuick uint64 // the digest of the peer's list of them; if this machine's differs, it takes none
}

func (s Scope) Equal(other Scope) bool {
	sameReach := s.Takes == other.Takes && s.GivesUp == other.GivesUp && s.Contested == other.Contested
	return sameReach && s.Vacancy == other.Vacancy && s.Limit == other.Limit && maps.Equal(s.Own, other.Own)
}

// Scope returns the scope in this state, given the previous one. dataWaitOver is true once the peer has had its time to
// stop its data resources.
func (s State) Scope(previous Scope, f Facts, dataWaitOver bool) Scope {
	next := Scope{Self: previous.Self, Peer: previous.Peer, Own: previous.Own, Limit: f.Limit}
	// Provisional is the state in which a machine takes over without proof. Armed means that it has every committed
	// change.
	switch {
	case s == Provisional && f.Armed && dataWaitOver:
		next.Takes = f.Takeover
	case s == Provisional: // no data: the peer may still be stopping it or, if this one is not armed, have newer data
		next.Takes = min(f.Takeover, Addresses)
	case s.givesUp(): // it has lost its network, or has yielded to the peer
		next.GivesUp = f.Takeover
		next.Contested = previous.Contested || f.LostAddressConflict // it stays set when the conflict is over
	}
	if s.mayTakeVacantAddresses(f.Takeover) {
		next.Vacancy = f.Vacancy
	}
	return next
}

// Allows reports whether an operation may run. Stops and monitors always may. An instance in Own may be started again,
// and promoted if it was promoted before. Anything else must be taken over.
func (s Scope) Allows(v *effective.View, op resources.Op) bool {
	if !op.Action.MayActivate() {
		return true
	}
	r, configured := v.Resource(op.Instance)
	if !configured || s.MustStop(v, op.Instance) {
		return false
	}
	wasPromoted, isOwn := s.Own[op.Instance]
	restartsOwn := isOwn && op.Action == resources.ActionStart
	promotesOwn := wasPromoted && op.Action == resources.ActionPromote
	return s.mayTakeOver(v, r) || restartsOwn || promotesOwn
}

// mayTakeOver reports whether this machine may run a primitive that it did not have.
func (s Scope) mayTakeOver(v *effective.View, r effective.Resource) bool {
	allowed := s.Takes.Covers(v, r)
	if !allowed && s.Vacancy.any() { // it may still move with an address that nobody answers for
		allowed = readDependencies(v).movableWithVacant(s.Vacancy, s.Self)[r.ID]
	}
	return allowed && s.applyLimit(v, ids{r.ID: true})[r.ID]
}

// MustStop reports whether an instance is given up.
func (s Scope) MustStop(v *effective.View, instance string) bool {
	r, configured := v.Resource(instance)
	return configured && s.GivesUp.Covers(v, r) && s.givenUp(readDependencies(v))[r.ID]
}

// takenFromPeer lists the instances that the peer may run according to the CIB, and that this machine takes.
func (s Scope) takenFromPeer(c *cib.CIB, v *effective.View) []string {
	toTake := s.primitivesToTake(readDependencies(v))
	return slices.DeleteFunc(command.RecordOf(c, s.Peer).MayRun(), func(id string) bool {
		r, configured := v.Resource(id)
		return !configured || !toTake[r.ID]
	})
}

// Take returns the log entry that records the instances of takenFromPeer as stopped on the peer, so that the scheduler
// starts them here.
func (s Scope) Take(c *cib.CIB, now time.Time) command.Entry {
	taken := controller.Silenced{Node: s.Peer, Resources: s.takenFromPeer(c, effective.Read(c.Root(), now))}
	stops := controller.Entries(taken, command.OwnEntry("", s.Self, now))[0] // one entry has all the stops
	for i := range stops.Results {
		stops.Results[i].Reason = "assumed to be stopped; two-node-takeover allows this without proof"
	}
	return stops
}

// TakeAgain is [Scope.Take] for the resources that are already promoted here when contact is lost a second time. The
// shared log may still show them as promoted on the peer, and the scheduler would then demote them here.
func (s Scope) TakeAgain(c *cib.CIB, takeover Reach, now time.Time) command.Entry {
	v := effective.Read(c.Root(), now)
	_, promoted := s.ownPrimitives(v)
	s.Takes = takeover
	stops := s.Take(c, now)
	stops.Results = slices.DeleteFunc(stops.Results, func(stop command.Result) bool {
		r, _ := v.Resource(stop.Resource) // only configured resources are taken
		return !promoted[r.ID]
	})
	return stops
}

// primitivesToTake returns what this machine starts in the peer's place. That is what Takes covers, except for what
// cannot run here because it is banned, or must run beside something that stays on the peer.
func (s Scope) primitivesToTake(d dependencies) ids {
	return s.addVacantAndLimit(d, d.movable(s.Takes, s.Self))
}

// addVacantAndLimit adds to a set the vacant addresses and what moves with them (rule P25), and applies the Limit.
func (s Scope) addVacantAndLimit(d dependencies, primitives ids) ids {
	maps.Copy(primitives, d.movableWithVacant(s.Vacancy, s.Self))
	return s.applyLimit(d.View, primitives)
}

// givenUp returns the primitives that must not run here: those that the peer is going to start, and contested
// addresses, which the peer need not be able to start. Both reasons lapse for an address that has become vacant,
// because nobody else runs it then.
func (s Scope) givenUp(d dependencies) ids {
	peerStarts := d.toStopFor(s.GivesUp, s.Peer)
	takenAsVacant := d.movableWithVacant(s.Vacancy, s.Self)
	givenUp := d.Where(func(r effective.Resource) bool {
		leftToPeer := peerStarts[r.ID] && !takenAsVacant[r.ID]
		isContestedAddress := s.Contested && risk.Of(r.Agent()) == risk.Address && s.GivesUp.Covers(d.View, r)
		mayAnswerTwice := isContestedAddress && !s.Vacancy.Vacant.Has(r.ID)
		return leftToPeer || mayAnswerTwice
	})
	return s.applyLimit(d.View, givenUp)
}

// applyLimit removes from a set the primitives that must wait for the end of the ride-out, and returns the set. A
// machine takes the quick resources early only if the peer gives up the same ones (rule P17).
func (s Scope) applyLimit(v *effective.View, primitives ids) ids {
	if !s.OnlyQuick {
		return primitives
	}
	quick := division.RideOut(v, division.Pair).Quick
	isTaking := s.GivesUp == Nothing // otherwise the set is what it gives up, and stopping needs no agreement
	peerDisagrees := isTaking && quick.Digest() != s.PeersQuick
	maps.DeleteFunc(primitives, func(id string, _ bool) bool { return peerDisagrees || !quick.Has(id) })
	return primitives
}

// ownPrimitives returns the primitives that have an instance in s.Own, and the subset whose instance was promoted.
func (s Scope) ownPrimitives(v *effective.View) (own, promoted ids) {
	own, promoted = ids{}, ids{}
	for instance, wasPromoted := range s.Own {
		r, configured := v.Resource(instance)
		if !configured {
			continue
		}
		own[r.ID] = true
		if wasPromoted {
			promoted[r.ID] = true
		}
	}
	return own, promoted
}

// Covers reports whether a resource is within a reach, a value of the option two-node-takeover. An unmanaged resource
// never is, because its machine would not stop it.
func (r Reach) Covers(v *effective.View, rsc effective.Resource) bool {
	switch r {
	case Everything:
		return managed(v, rsc)
	case Addresses: // not only virtual IPs: all that can run twice without destroying data
		return !risk.MayShareData(v, rsc) && managed(v, rsc)
	}
	return false
}

// LeavesOut reports whether any managed primitive is beyond a reach.
func (r Reach) LeavesOut(v *effective.View) bool {
	return slices.ContainsFunc(v.Resources(), func(rsc effective.Resource) bool {
		return rsc.Kind == model.Primitive && managed(v, rsc) && !r.Covers(v, rsc)
	})
}

func managed(v *effective.View, r effective.Resource) bool {
	return effective.Managed(v.Meta(r), v.Options().All())
}
