package drill

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file keeps the services that a drill (a test failover) does not test where they are. Without stickiness, the scheduler
// would move them to balance the nodes. A pin is a location constraint that allows a service on only one node.

// pinOthers takes changed, a CIB whose constraints move some services, and adds pins for the other services if any of them would
// move too. It adds no pin that would stop a service.
func pinOthers(s *status.Status, changed *cib.Element, moving Services) *cib.Element {
	others := bystanders(s, moving)
	if len(moving) == 0 || len(others) == 0 {
		return changed
	}
	withoutPins := Running(simulateToIdle(changed, s.Now))
	if !slices.ContainsFunc(others, withoutPins.hasElsewhere) {
		return changed
	}
	stopsNothing := func(root *cib.Element) bool {
		after := Running(simulateToIdle(root, s.Now))
		return !slices.ContainsFunc(withoutPins, func(v Service) bool { return !after.has(v) })
	}
	if pinned := alsoPinned(changed, others...); stopsNothing(pinned) {
		return pinned
	}
	for _, v := range others {
		if pinned := alsoPinned(changed, v); stopsNothing(pinned) {
			changed = pinned
		}
	}
	return changed
}

// bystanders returns the other services that can be pinned: not unmanaged ones, nor clones that happen to run on one node.
func bystanders(s *status.Status, moving Services) Services {
	return slices.DeleteFunc(Running(s), func(v Service) bool {
		part := v.part(s)
		return slices.Contains(moving.IDs(), v.ID) || !isManaged(part) || !hasOneProvider(part)
	})
}

func hasOneProvider(p catalog.Part) bool { return p.Clone == nil || p.Promotable }

func alsoPinned(root *cib.Element, services ...Service) *cib.Element {
	return replaceIn(root, "constraints", func(*cib.Element) bool { return false }, pins(services)...)
}

// Holds reports whether a pin keeps a primitive from failing over.
func Holds(s *status.Status, primitive string) bool {
	for i := range s.Resources {
		if r := &s.Resources[i]; r.BaseID == primitive {
			id := model.DrillPinPrefix + s.Resources[s.Top(r.Index)].ID
			isPin := func(e *cib.Element) bool { return e.ID() == id }
			return s.Source.Path("configuration", "constraints").IndexFunc(isPin) >= 0
		}
	}
	return false
}
