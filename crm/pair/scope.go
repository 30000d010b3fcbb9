package pair

import (
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/effective"
	"systole/crm/harm"
	"systole/crm/model"
	"systole/resources"
)

// This file says what the DC of a branch may do (rule P6), and makes the scheduler plan no more than that.

// Scope is what a machine on a branch may run.
type Scope struct {
	Self, Peer string
	// Own has the instances that were active here when the branch began; true for those that were promoted.
	Own map[string]bool
	// Takes is what it may start besides, GivesUp what it must stop although it is its own.
	Takes, GivesUp Reach
}

// Scope completes a scope for a state. ripe says that the peer's give-up bound is over.
func (s State) Scope(base Scope, f Facts, ripe bool) Scope {
	switch {
	case s == Provisional && f.Armed && ripe:
		base.Takes = f.Takeover
	case s == Provisional:
		base.Takes = min(f.Takeover, Addresses)
	case s == Isolated || s == Yielded:
		base.GivesUp = f.Takeover
	}
	if f.Without == OwnOnly {
		base.Takes = Everything
	}
	return base
}

// Covers says whether a resource is within a reach.
func (r Reach) Covers(v *effective.View, rsc effective.Resource) bool {
	return r == Everything || r == Addresses && !harm.MayShareData(v, rsc)
}

// Allows says whether an operation may run.
func (s Scope) Allows(v *effective.View, op resources.Op) bool {
	r, configured := v.Resource(op.Instance)
	promoted, own := s.Own[op.Instance]
	switch {
	case !op.Action.MayActivate():
		return true
	case !configured || s.GivesUp.Covers(v, r):
		return false
	}
	return s.Takes.Covers(v, r) || own && (op.Action == resources.ActionStart || promoted && op.Action == resources.ActionPromote)
}

// Taken lists the resources that the peer may run according to the CIB, and that this machine takes.
func (s Scope) Taken(c *cib.CIB, v *effective.View) []string {
	return slices.DeleteFunc(command.RecordOf(c, s.Peer).MayRun(), func(id string) bool {
		r, configured := v.Resource(id)
		return !configured || !s.Takes.Covers(v, r)
	})
}

// Input is the CIB for the scheduler. The peer is online there and in maintenance, so its resources count as running, and whatever
// depends on them stays. Resources outside the scope are unmanaged, and those that are given up are disabled.
func (s Scope) Input(c *cib.CIB, now time.Time) *cib.CIB {
	v := effective.Read(c.Root(), now)
	if command.RecordOf(c, s.Self).Attribute("shutdown") != "" { // what would be unmanaged here must stop too
		s.Takes, s.GivesUp = Nothing, Everything
	}
	own := map[string]bool{}
	for instance, promoted := range s.Own {
		if r, ok := v.Resource(instance); ok {
			own[r.ID] = own[r.ID] || promoted
		}
	}
	meta, constraints := map[string][2]string{}, c.Section("constraints")
	for _, r := range v.Resources() {
		promoted, has := own[r.ID]
		clone, _ := v.Cloned(r)
		switch {
		case r.Kind != model.Primitive || s.Takes.Covers(v, r):
		case s.GivesUp.Covers(v, r):
			meta[r.ID] = [2]string{"target-role", "Stopped"}
		case !has:
			meta[r.ID] = [2]string{"is-managed", "false"}
		case clone.Promotable && !promoted:
			constraints = constraints.Append(cib.New("rsc_location", "id", "apart-"+r.ID+"-ban", "rsc", r.Outermost().ID, "role", "Promoted", "node", s.Self, "score", "-INFINITY"))
		}
	}
	stamp := command.OwnEntry("", s.Self, now)
	change := stamp
	change.Kind, change.Change = command.KindCIB, &command.Change{Ops: []command.Op{
		{Kind: cib.OpReplace, Section: "resources", Data: withMeta(c.Section("resources"), meta).String()},
		{Kind: cib.OpReplace, Section: "constraints", Data: constraints.String()},
	}}
	entries := []command.Entry{change}
	if peer := command.RecordOf(c, s.Peer); !peer.Silent() {
		frozen := stamp
		frozen.Kind, frozen.Attrs = command.KindAttrs, &command.Attrs{Node: s.Peer, Changes: []command.AttrChange{
			{Name: "maintenance", Value: "true"}, {Name: "shutdown", Delete: true}, {Name: "terminate", Delete: true}}}
		online := command.NodeUpdate{Node: s.Peer, NodeID: peer.ID, Standing: command.Standing{Online: true, Expected: true}}
		entries = append(append(entries, frozen), online.Entries(stamp)...)
		for _, id := range peer.MayRun() { // what an earlier branch has taken would be in maintenance with the peer, and never stop here
			if r, ok := v.Resource(id); ok && s.GivesUp.Covers(v, r) {
				entries = append(entries, command.ForgetHistory(peer.ID, id, stamp))
			}
		}
	}
	for _, e := range entries {
		c, _ = command.Apply(c, e) // whatever is planned, Allows has the last word
	}
	return c
}

// withMeta gives primitives one more meta attribute each, which wins over all others.
func withMeta(e *cib.Element, meta map[string][2]string) *cib.Element {
	if pair, ok := meta[e.ID()]; ok && e.Name() == "primitive" {
		id := "apart-" + e.ID()
		set := cib.New("meta_attributes", "id", id, "score", "INFINITY").Append(cib.New("nvpair", "id", id+"-"+pair[0], "name", pair[0], "value", pair[1]))
		return e.WithChildren(append([]*cib.Element{set}, e.Children()...)...)
	}
	for i, child := range e.Children() {
		e = e.ReplaceChild(i, withMeta(child, meta))
	}
	return e
}
