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

// This file limits what a machine may run while it is cut off from its peer and works on a branch, its private copy of the
// CIB: what it already had, plus what two-node-takeover allows, minus what it must give up (rule P6).

// Scope is what a machine on a branch may run (rule P6). [State.Scope] gives it for each decision. When it has changed, apply
// [Scope.Take] to the branch. Plan from [Scope.Input], and ask [Scope.Allows] before each operation.
type Scope struct {
	Self, Peer     string
	Own            map[string]bool // the instances that were active here when the branch began; true for promoted ones
	Takes, GivesUp Reach           // what it may start in addition to Own; what it must stop although it is in Own
	Contested      bool            // another host answers for one of its addresses, so it gives up all that GivesUp covers
	Vacancy        Vacancy         // free addresses that it may run whatever Takes and GivesUp say (rule P25)
	Limit
}

func (s Scope) Equal(other Scope) bool {
	sameReach := s.Takes == other.Takes && s.GivesUp == other.GivesUp && s.Contested == other.Contested
	return sameReach && s.Vacancy == other.Vacancy && s.Limit == other.Limit && maps.Equal(s.Own, other.Own)
}

// Limit narrows what a machine takes or gives up during the ride-out, the grace period for the peer's return.
type Limit struct {
	OnlyQuick  bool   // only the quick resources, which have no ride-out, change machines
	PeersQuick uint64 // the digest of the peer's quick resources; if this machine's differ, it takes none
}

// limited removes from the set the primitives that must wait for the end of the ride-out, and returns the set.
func (s Scope) limited(v *effective.View, some ids) ids {
	if !s.OnlyQuick {
		return some
	}
	quick := division.RideOut(v, division.Pair).Quick
	disputed := s.GivesUp == Nothing && quick.Digest() != s.PeersQuick
	maps.DeleteFunc(some, func(id string, _ bool) bool { return disputed || !quick.Has(id) })
	return some
}

// movable returns the primitives that this machine takes.
func (s Scope) movable(d dependencies) ids { return s.withVacated(d, d.movable(s.Takes, s.Self)) }

// withVacated adds to some what may move with a free address (rule P25), and applies the Limit.
func (s Scope) withVacated(d dependencies, some ids) ids {
	maps.Copy(some, d.vacated(s.Vacancy, s.Self))
	return s.limited(d.View, some)
}

// Scope returns the scope in this state. It keeps Own from base. dataWaitOver is [Decision.DataWaitOver].
func (s State) Scope(base Scope, f Facts, dataWaitOver bool) Scope {
	contested := base.Contested || f.LostAddressConflict
	base = Scope{Self: base.Self, Peer: base.Peer, Own: base.Own, Limit: f.Limit}
	switch {
	case s == Provisional && f.Armed && dataWaitOver:
		base.Takes = f.Takeover
	case s == Provisional:
		base.Takes = min(f.Takeover, Addresses)
	case s.givesUp():
		base.GivesUp = f.Takeover
		base.Contested = contested
	}
	if s.takesVacant(f.Takeover) {
		base.Vacancy = f.Vacancy
	}
	return base
}

// Covers reports whether a resource is within a reach. An unmanaged one never is: its machine would not stop it.
func (r Reach) Covers(v *effective.View, rsc effective.Resource) bool {
	ofThatKind := r == Everything || r == Addresses && !risk.MayShareData(v, rsc)
	return ofThatKind && managed(v, rsc)
}

// LeavesOut reports whether a managed primitive is beyond a reach.
func (r Reach) LeavesOut(v *effective.View) bool {
	return slices.ContainsFunc(v.Resources(), func(rsc effective.Resource) bool {
		return rsc.Kind == model.Primitive && managed(v, rsc) && !r.Covers(v, rsc)
	})
}

func managed(v *effective.View, r effective.Resource) bool {
	return effective.Managed(v.Meta(r), v.Options().All())
}

// Allows reports whether an operation may run.
func (s Scope) Allows(v *effective.View, op resources.Op) bool {
	r, configured := v.Resource(op.Instance)
	promoted, own := s.Own[op.Instance]
	switch {
	case !op.Action.MayActivate():
		return true
	case !configured, s.MustStop(v, op.Instance):
		return false
	}
	covered := s.Takes.Covers(v, r) || (s.Vacancy.Vacant != "" && readDependencies(v).vacated(s.Vacancy, s.Self)[r.ID])
	takes := covered && s.limited(v, ids{r.ID: true})[r.ID]
	return takes || own && (op.Action == resources.ActionStart || promoted && op.Action == resources.ActionPromote)
}

// MustStop reports whether an instance is given up.
func (s Scope) MustStop(v *effective.View, instance string) bool {
	r, configured := v.Resource(instance)
	return configured && s.GivesUp.Covers(v, r) && s.givenUp(readDependencies(v))[r.ID]
}

// Taken lists the resources that the peer may run according to the CIB, and that this machine takes.
func (s Scope) Taken(c *cib.CIB, v *effective.View) []string {
	movable := s.movable(readDependencies(v))
	return slices.DeleteFunc(command.RecordOf(c, s.Peer).MayRun(), func(id string) bool {
		r, configured := v.Resource(id)
		return !configured || !movable[r.ID]
	})
}

// Take returns the log entry that records the resources of [Scope.Taken] as stopped on the peer.
func (s Scope) Take(c *cib.CIB, now time.Time) command.Entry {
	taken := controller.Silenced{Node: s.Peer, Resources: s.Taken(c, effective.Read(c.Root(), now))}
	stops := controller.Entries(taken, command.OwnEntry("", s.Self, now))[0]
	for i := range stops.Results {
		stops.Results[i].Reason = "assumed to be stopped; two-node-takeover allows this without proof"
	}
	return stops
}

// TakeAgain is [Scope.Take] for the resources that are already promoted here when contact is lost a second time. The shared log
// may still show them as promoted on the peer, and the scheduler would then demote them here.
func (s Scope) TakeAgain(c *cib.CIB, takeover Reach, now time.Time) command.Entry {
	v := effective.Read(c.Root(), now)
	_, promoted := s.primitives(v)
	s.Takes = takeover
	stops := s.Take(c, now)
	stops.Results = slices.DeleteFunc(stops.Results, func(stop command.Result) bool {
		r, _ := v.Resource(stop.Resource) // only configured resources are taken
		return !promoted[r.ID]
	})
	return stops
}

// givenUp returns the primitives that must not run here.
func (s Scope) givenUp(d dependencies) ids {
	ceded, vacated := d.ceded(s.GivesUp, s.Peer), d.vacated(s.Vacancy, s.Self)
	all := d.Where(func(r effective.Resource) bool {
		contested := s.Contested && risk.Of(r.Agent()) == risk.Address && s.GivesUp.Covers(d.View, r)
		return (ceded[r.ID] && !vacated[r.ID]) || (contested && !s.Vacancy.Vacant.Has(r.ID))
	})
	return s.limited(d.View, all)
}

// primitives returns the primitives that have an instance in s.Own, and the subset whose instance was promoted.
func (s Scope) primitives(v *effective.View) (own, promoted ids) {
	own, promoted = ids{}, ids{}
	for instance, was := range s.Own {
		r, configured := v.Resource(instance)
		if configured {
			own[r.ID] = true
		}
		if configured && was {
			promoted[r.ID] = true
		}
	}
	return own, promoted
}
