package pair

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/control/division"
	"systole/crm/control/restart"
)

// This file decides which configuration changes a machine accepts while it is cut off from its peer and works on a
// branch, its private copy of the CIB (the cluster's configuration and status). It accepts only amendments: changes
// that stop, start or unmanage its own resources, or set its own standby. They never let it run more. When the peer is
// back, they are committed to the shared log before anything is scheduled.
//
// The machine's [Scope] says what it may run: its own resources, which it ran when contact was lost, and those that it
// takes over. A resource is movable to a node if that node could take it over without proof that the other is off.

// ErrNeedsPeer is the error for a change that a machine must not make without its peer.
var ErrNeedsPeer = errors.New("this change needs both nodes")

// Amendment is a changed meta attribute of a resource or, without a Resource, a changed attribute of this node.
type Amendment struct {
	Resource string `json:"resource,omitempty"`
	Name     string `json:"name"`
	Was      string `json:"was,omitempty"`   // the value in the shared log; "" if the attribute is not set
	Value    string `json:"value,omitempty"` // the new value; "" deletes the attribute
}

// Amendments are the changes that the shared log does not have yet.
type Amendments []Amendment

const (
	targetRole = "target-role"
	standby    = "standby"
)

var amendableMeta = []string{targetRole, "is-managed", "maintenance"}

// index returns the position of the amendment of the same attribute, or -1.
func (all Amendments) index(a Amendment) int {
	return slices.IndexFunc(all, func(b Amendment) bool { return b.Resource == a.Resource && b.Name == a.Name })
}

// with returns a copy that includes a new amendment. An amendment that restores the log's value cancels the earlier
// one.
func (all Amendments) with(a Amendment) Amendments {
	all = slices.Clone(all)
	i := all.index(a)
	switch {
	case i < 0:
		return append(all, a)
	case all[i].Was == a.Value:
		return slices.Delete(all, i, i+1)
	}
	all[i].Value = a.Value
	return all
}

// Amend returns accepted plus the amendments that turn the CIB before into after. It fails if the change needs the
// peer. takeover says which resources either machine may start without proof that the other is off.
func (s Scope) Amend(accepted Amendments, before, after *cib.CIB, takeover Reach, now time.Time) (Amendments, error) {
	if onlyChangesRestartMarks(before, after) { // a restart needs no amendment, because it ends with the branch
		return accepted, s.checkRestart(before, after, now)
	}
	if !s.onlyChangesAmendable(before, after) {
		return nil, ErrNeedsPeer
	}
	was := readDependencies(effective.Read(before.Root(), now))
	is := readDependencies(effective.Read(after.Root(), now))
	for _, taker := range []string{s.Self, s.Peer} { // the two must keep agreeing on what each may take
		if !maps.Equal(was.movable(takeover, taker), is.movable(takeover, taker)) {
			return nil, fmt.Errorf("with two-node-takeover=%s, both nodes must know whether this resource is managed",
				takeover)
		}
	}
	changes := s.differences(was.View, is.View)
	if len(changes) == 0 { // the edit changes no effective value, so there is nothing to replay later
		return nil, ErrNeedsPeer
	}
	// The peer takes over what falls silent here, and cannot know that it was stopped on purpose.
	own, _ := s.ownPrimitives(is.View)
	peerMayTake := is.movable(takeover, s.Peer)
	maps.DeleteFunc(peerMayTake, func(id string, _ bool) bool { return !own[id] })
	for _, a := range changes {
		if id, stops := a.stopsAny(is, peerMayTake); stops {
			return nil, fmt.Errorf("the stop would not last: with two-node-takeover=%s, %s may start %s",
				takeover, s.Peer, id)
		}
		if a.Resource != "" && accepted.index(a) < 0 { // an accepted amendment can always be changed again
			if err := s.checkInScope(is, a, changes); err != nil {
				return nil, err
			}
		}
		accepted = accepted.with(a)
	}
	return accepted, nil
}

func (s Scope) onlyChangesAmendable(before, after *cib.CIB) bool {
	was, is := s.withoutAmendable(before.Configuration()), s.withoutAmendable(after.Configuration())
	return cib.Equal(was, is) && cib.Equal(before.Status(), after.Status())
}

// onlyChangesRestartMarks reports whether a change does nothing but begin or end a "crm resource restart", which marks
// the resource in the configuration while it is stopped.
func onlyChangesRestartMarks(before, after *cib.CIB) bool {
	marksDiffer := !slices.Equal(restart.Marks(before.Configuration()), restart.Marks(after.Configuration()))
	unmarked := func(c *cib.CIB) *cib.Element { return restart.Finished(c.Root()).Child("configuration") }
	return marksDiffer && cib.Equal(unmarked(before), unmarked(after)) && cib.Equal(before.Status(), after.Status())
}

// checkRestart returns an error if a change begins the restart of a resource that this machine may not run.
func (s Scope) checkRestart(before, after *cib.CIB, now time.Time) error {
	oldMarks := restart.Marks(before.Configuration())
	isNew := func(id string) bool { return !slices.Contains(oldMarks, id) }
	if !slices.ContainsFunc(restart.Marks(after.Configuration()), isNew) { // a restart may always end
		return nil
	}
	marked := readDependencies(effective.Read(after.Root(), now))
	changes := s.differences(effective.Read(before.Root(), now), marked.View)
	for _, a := range changes {
		if err := s.checkInScope(marked, a, changes); err != nil {
			return err
		}
	}
	return nil
}

// stopsAny returns one of some primitives that the amendment stops.
func (a Amendment) stopsAny(d dependencies, some ids) (id string, stops bool) {
	r, configured := d.View.Resource(a.Resource)
	if !configured || a.Name != targetRole || effective.ParseRole(a.Value) != effective.RoleStopped {
		return "", false
	}
	inside := division.PrimitivesIn(r.Resource)
	if i := slices.IndexFunc(inside, func(id string) bool { return some[id] }); i >= 0 {
		return inside[i], true
	}
	return "", false
}

// checkInScope returns an error if the amended resource is neither this machine's own nor one that it takes over. A
// member of a group or clone that gets the same amendment always passes, because the whole is checked instead.
func (s Scope) checkInScope(d dependencies, a Amendment, changes Amendments) error {
	r, _ := d.View.Resource(a.Resource)
	isAmendedToo := func(outer *model.Resource) bool {
		return changes.index(Amendment{Resource: outer.ID, Name: a.Name}) >= 0
	}
	if slices.ContainsFunc(r.Within, isAmendedToo) {
		return nil
	}
	here, promoted := s.ownPrimitives(d.View)
	role := "running"
	if effective.ParseRole(a.Value) == effective.RolePromoted {
		here = promoted
		role = "promoted"
	}
	maps.Copy(here, s.primitivesToTake(d))
	if !slices.ContainsFunc(division.PrimitivesIn(r.Resource), func(id string) bool { return here[id] }) {
		return fmt.Errorf("%s was not %s on %s when the nodes lost contact", a.Resource, role, s.Self)
	}
	return nil
}

// differences returns the amendments that turn was into is. Both must have the same resources.
func (s Scope) differences(was, is *effective.View) (changes Amendments) {
	for _, r := range is.Resources() {
		old, _ := was.Resource(r.ID)
		before, after := was.Values(old.Source, "meta_attributes"), is.Values(r.Source, "meta_attributes")
		for _, name := range amendableMeta {
			changes = append(changes, Amendment{Resource: r.ID, Name: name, Was: before[name], Value: after[name]})
		}
	}
	changes = append(changes, Amendment{Name: standby, Was: s.configuredStandby(was), Value: s.configuredStandby(is)})
	return slices.DeleteFunc(changes, func(a Amendment) bool { return a.Was == a.Value })
}

func (s Scope) configuredStandby(v *effective.View) string {
	for node := range v.Config.Source.Path("configuration", "nodes").Each("node") {
		if node.Get("uname") == s.Self {
			return v.Values(node, "instance_attributes")[standby]
		}
	}
	return ""
}

// withoutAmendable returns the part of a configuration that no amendment changes.
func (s Scope) withoutAmendable(e *cib.Element) *cib.Element {
	var kept []*cib.Element
	for _, child := range e.Children() {
		var names []string // the amendable attributes of this child
		switch {
		case !isPlainSet(child): // a set with a rule or a reference is never amended
		case cib.IsResource(e.Name()) && child.Name() == "meta_attributes":
			names = amendableMeta
		case e.Name() == "node" && e.Get("uname") == s.Self && child.Name() == "instance_attributes":
			names = []string{standby}
		}
		if names == nil {
			kept = append(kept, s.withoutAmendable(child))
			continue
		}
		rest := prune(child, func(pair *cib.Element) bool { return slices.Contains(names, pair.Get("name")) })
		if len(rest.Children()) > 0 {
			kept = append(kept, rest)
		}
	}
	return e.WithChildren(kept...)
}

// Resume adds to s.Own the instances that this machine owned before its daemon restarted, so that it may start them
// again. It adds none that the peer may have taken over, and none unless the machine is armed (has every committed
// change).
func (s Scope) Resume(earlier map[string]bool, v *effective.View, f Facts) Scope {
	s.Own = maps.Clone(s.Own)
	for instance, wasPromoted := range earlier {
		if r, ok := v.Resource(instance); ok && f.Armed && !f.Takeover.Covers(v, r) {
			s.Own[instance] = s.Own[instance] || wasPromoted
		}
	}
	return s
}

// RefuseAttribute returns an error if a transient node attribute must not be changed while the peer is out of contact.
func RefuseAttribute(node, name, value string, configured Reach) error {
	switch {
	case name == "terminate" && value != "":
		return fmt.Errorf("the attribute terminate has no effect while the two nodes are out of contact: "+
			`to fence %s, run "stonith_admin --reboot %[1]s"`, node)
	case name == "maintenance" && configured == Everything:
		return fmt.Errorf("with two-node-takeover=everything, both nodes must know whether %s is in maintenance", node)
	}
	return nil
}
