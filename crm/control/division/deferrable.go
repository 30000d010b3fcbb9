package division

import (
	"maps"
	"slices"

	"systole/crm/control/risk"
	"systole/crm/effective"
	"systole/crm/lease"
	"systole/resources"
)

// Deferrable returns the primitives that do no harm on a node without a lease, even if they start elsewhere too. harmless
// is true of the agents that hold nothing of their own, and of addresses that the node's kernel guard silences.
func Deferrable(v *effective.View, harmless func(resources.AgentID) bool) lease.Primitives {
	d := Dependencies{View: v}
	ids := d.Where(func(r effective.Resource) bool {
		alone := r
		alone.Within = nil // another node may take this instance's place
		runsTwiceAnyway := d.Replicated(r) && !risk.MayShareData(v, alone)
		return runsTwiceAnyway || isDevice(r) || harmless(r.Agent())
	})
	return lease.PrimitivesOf(slices.Collect(maps.Keys(ids))...)
}
