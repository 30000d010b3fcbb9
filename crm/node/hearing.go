package node

import (
	"math"
	"sync/atomic"
	"time"

	"systole/crm/control/controller"
	"systole/crm/lease"
)

// This file tells others what the DC hears. It reads only what the heart has published, so it needs no lock.

// beatInfo is what the DC knows about a node from its beats.
type beatInfo struct {
	age         time.Duration // since the last sign of life
	applied     uint64        // log index of its CIB
	incarnation uint64        // run of its daemon
	beat        uint64        // sequence of the newest
	losses      int           // how often it was lost in this term
	restart     bool          // it asks for a restart grant
	stalled     bool          // its disk
}

// beatInfos has the hearing of each node. The heart writes it, and other parts read it.
type beatInfos struct {
	atomic.Pointer[map[string]beatInfo]
}

// all returns nil before the first term as DC.
func (h *beatInfos) all() map[string]beatInfo {
	if m := h.Load(); m != nil {
		return *m
	}
	return nil
}

// ages has the time since the last sign of life of each node. A beat is none if its node does not hear the DC, or does not work.
func (h *beatInfos) ages() map[string]time.Duration {
	ages := map[string]time.Duration{}
	for name, of := range h.all() {
		ages[name] = of.age
	}
	return ages
}

// survey asks some nodes for a beat, and returns what the DC hears now.
func (h *heartbeater) survey(ask []string) controller.Hearing {
	for _, node := range ask {
		h.send(node, lease.Encode(lease.Hello{DC: h.name, Term: h.store.DC().Term})) // if it is lost, the next survey repeats it
	}
	now := h.clock()
	found := controller.Hearing{Ages: h.heard.ages(), InOffice: now - time.Duration(h.dcSince.Load()), Punctual: math.MaxInt64,
		Voters: h.store.Voters(), DetectWithin: h.timing.DetectWithin, Beat: h.timing.Beat, NoDoubt: h.rules.fencesAtOnce}
	if late := time.Duration(h.late.Load()); late > 0 {
		found.Punctual = now - late
	}
	for name, of := range h.heard.all() {
		if of.stalled {
			found.Stalled = append(found.Stalled, name)
		}
	}
	return found
}

// misses says whether this node is DC and has had no sign of life from a node for detect-within.
func (h *heartbeater) misses(node string) bool {
	age, heard := h.heard.ages()[node]
	return h.heard.Load() != nil && (!heard || age >= h.timing.DetectWithin)
}
