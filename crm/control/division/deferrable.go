package division

import (
	"maps"
	"slices"

	"systole/crm/control/risk"
	"systole/crm/effective"
	"systole/crm/lease"
	"systole/resources"
)

// Deferrable returns the primitives that may keep running on a node without a lease, even if they start elsewhere too:
// fence devices, clones without shared data, and the agents for which harmless is true, such as guarded addresses.
func Deferrable(v *effective.View, harmless func(resources.AgentID) bool) lease.Primitives {
	d := Dependencies{View: v}
	ids := d.Where(func(r effective.Resource) bool {
		alone := r
		alone.Within = nil // judge it as if it were not cloned: another node may take this instance's place
		runsTwiceAnyway := d.Replicated(r) && !risk.MayShareData(v, alone)
		return runsTwiceAnyway || isDevice(r) || harmless(r.Agent())
	})
	return lease.PrimitivesOf(slices.Collect(maps.Keys(ids))...)
}
