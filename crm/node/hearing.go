package node

import (
	"math"
	"time"

	"systole/crm/controller"
	"systole/crm/lease"
)

// This file tells others what the DC hears. It reads only what the heart has published, so it needs no lock.

// ages has the time since the last sign of life of each node. A beat is none if its node does not hear the DC, or does not work.
func (h *heart) ages() map[string]time.Duration {
	ages := map[string]time.Duration{}
	if heard := h.heard.Load(); heard != nil {
		for name, of := range *heard {
			ages[name] = of.silent
		}
	}
	return ages
}

// survey asks some nodes for a beat, and returns what the DC hears now.
func (h *heart) survey(ask []string) controller.Hearing {
	for _, node := range ask {
		h.send(node, lease.Encode(lease.Hello{DC: h.name, Term: h.store.DC().Term})) // if it is lost, the next survey repeats it
	}
	now := h.clock()
	found := controller.Hearing{Ages: h.ages(), InOffice: now - time.Duration(h.dcSince.Load()), Punctual: math.MaxInt64,
		Voters: h.store.Voters(), DetectWithin: h.timing.DetectWithin, Beat: h.timing.Beat, NoDoubt: h.rules.noDoubt}
	if late := time.Duration(h.late.Load()); late > 0 {
		found.Punctual = now - late
	}
	return found
}

// silent says whether this node is DC and has had no sign of life from a node for detect-within.
func (h *heart) silent(node string) bool {
	age, heard := h.ages()[node]
	return h.heard.Load() != nil && (!heard || age >= h.timing.DetectWithin)
}
