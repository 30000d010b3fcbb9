package division

import (
	"maps"
	"slices"

	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
	"systole/crm/control/risk"
	"systole/resources"
)

// Deferrable returns the primitives whose stop can wait when a node loses its lease (its permission to run resources), because a
// second copy does no harm: fence devices, clones without shared data, and agents for which harmless is true.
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
