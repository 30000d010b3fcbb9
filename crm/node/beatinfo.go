package node

import (
	"math"
	"sync/atomic"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

// This file lets other parts read what the DC knows from the nodes' beats (their periodic lease requests). The heartbeater
// publishes it atomically, so no lock is needed.

// beatInfo is what the DC knows about a node from its beats.
type beatInfo struct {
	age            time.Duration // since the last sign of life
	applied        uint64        // log index of its CIB
	incarnation    uint64        // run of its daemon
	beat           uint64        // the sequence number of its newest beat
	losses         int           // how often it was lost in this term
	asksForRestart bool          // it asks for a restart grant
	stalled        bool          // a write to its disk hangs
}

// beatInfos has the beatInfo of each node.
type beatInfos struct {
	atomic.Pointer[map[string]beatInfo]
}

// all returns the map by node name; nil before the first term as DC.
func (h *beatInfos) all() map[string]beatInfo {
	if m := h.Load(); m != nil {
		return *m
	}
	return nil
}

// ages returns the time since each node's last sign of life. Beats of a node that is broken or does not hear the DC do not count.
func (h *beatInfos) ages() map[string]time.Duration {
	ages := map[string]time.Duration{}
	for name, of := range h.all() {
		ages[name] = of.age
	}
	return ages
}

// heartbeatReport asks some nodes for a beat, and returns the current beat ages. The controller checks them before fencing.
func (h *heartbeater) heartbeatReport(ask []string) controller.HeartbeatReport {
	for _, node := range ask {
		h.send(node, lease.Encode(lease.Hello{DC: h.name, Term: h.store.DC().Term})) // if it is lost, the next survey repeats it
	}
	now := h.clock()
	found := controller.HeartbeatReport{Ages: h.heard.ages(), SinceElection: now - time.Duration(h.dcSince.Load()), SinceStall: math.MaxInt64,
		Voters: h.store.Voters(), DetectWithin: h.timing.DetectWithin, Beat: h.timing.Beat}
	if late := time.Duration(h.late.Load()); late > 0 {
		found.SinceStall = now - late
	}
	for name, of := range h.heard.all() {
		if of.stalled {
			found.Stalled = append(found.Stalled, name)
		}
	}
	return found
}

// isSilent reports whether this node is DC and has had no sign of life from a node for detect-within.
func (h *heartbeater) isSilent(node string) bool {
	age, heard := h.heard.ages()[node]
	return h.heard.Load() != nil && (!heard || age >= h.timing.DetectWithin)
}
