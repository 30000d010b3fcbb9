package interlock

import (
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/control/division"
)

// Ties are the relations among the primitives of one configuration. They belong to one goroutine.
type Ties struct {
	division.Dependencies
	consumers []string // the primitives whose utilization counts
}

// Read returns the relations in a configuration.
func Read(v *effective.View) *Ties {
	t := &Ties{Dependencies: division.Read(v)}
	if v.Options().Text("placement-strategy") == "default" {
		return t
	}
	for _, r := range v.Resources() {
		if len(r.Utilization) > 0 {
			t.consumers = append(t.consumers, division.PrimitivesIn(r.Resource)...)
		}
	}
	return t
}

// cloneMembers returns a primitive and the others of its clone.
func (t *Ties) cloneMembers(id string) []string {
	if r, configured := t.View.Resource(id); configured && r.Outermost().Kind == model.Clone {
		return division.PrimitivesIn(r.Outermost())
	}
	return []string{id}
}

// IndependentClone returns the clone of a primitive if its instances do not affect each other, so that a plan can leave out one
// that is busy. Otherwise it returns nil.
func (t *Ties) IndependentClone(id string) *model.Resource {
	r, configured := t.View.Resource(id)
	if !configured || !t.Replicated(r) {
		return nil
	}
	clone, _ := t.View.Cloned(r)
	wantsNotify := cib.True(t.View.Meta(effective.Resource{Resource: r.Outermost()})["notify"])
	fitsEverywhere := clone.Max >= len(t.View.Config.Nodes)
	if !clone.Interleave || clone.Ordered || wantsNotify || !fitsEverywhere {
		return nil
	}
	return r.Outermost()
}
