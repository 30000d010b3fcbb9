package node

import (
	"math"
	"sync/atomic"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

// This file lets other parts of a node read what the DC, the elected coordinator, knows from the nodes' beats (the
// heartbeats with which they renew their right to run resources). The heartbeater replaces the whole map atomically, so
// readers need no lock.

// beatInfo is what the DC knows about a node from its beats.
type beatInfo struct {
	age            time.Duration // since the last sign of life
	applied        uint64        // the newest log entry that it has applied
	incarnation    uint64        // the number of the current run of its daemon
	beat           uint64        // the sequence number of its newest beat
	losses         int           // how often it was lost since this node became DC
	asksForRestart bool          // it asks for extra time, in which to restart its daemon
	stalled        bool          // a write to its disk hangs
}

// beatInfos has the beatInfo of each node.
type beatInfos struct {
	atomic.Pointer[map[string]beatInfo]
}

// all returns the map by node name; nil if this node has never been DC. The map must not be changed.
func (h *beatInfos) all() map[string]beatInfo {
	if m := h.Load(); m != nil {
		return *m
	}
	return nil
}

// ages returns the time since each node's last sign of life. The beats of a node that does no work, or does not
// hear the DC, are no sign of life.
func (h *beatInfos) ages() map[string]time.Duration {
	ages := map[string]time.Duration{}
	for name, info := range h.all() {
		ages[name] = info.age
	}
	return ages
}

// heartbeatReport says whom the DC hears at this moment. The controller checks that before it fences a silent node,
// because the fault may be the DC's own. The nodes in ask are asked for a beat, which a later report will show.
func (h *heartbeater) heartbeatReport(ask []string) controller.HeartbeatReport {
	for _, node := range ask {
		h.send(node, lease.Encode(lease.Hello{DC: h.name, Term: h.store.DC().Term}))
	}
	now := h.clock()
	report := controller.HeartbeatReport{
		Ages:          h.heard.ages(),
		SinceElection: now - time.Duration(h.becameDCAt.Load()),
		SinceStall:    math.MaxInt64, // since this DC was last held up; this value means never
		Voters:        h.store.Voters(),
		DetectWithin:  h.timing.DetectWithin,
		Beat:          h.timing.Beat,
	}
	if heldUpAt := time.Duration(h.heldUpAt.Load()); heldUpAt > 0 {
		report.SinceStall = now - heldUpAt
	}
	for name, info := range h.heard.all() {
		if info.stalled {
			report.Stalled = append(report.Stalled, name)
		}
	}
	return report
}

// isSilent reports whether the DC has had no sign of life from a node for detect-within. A node that has never been DC
// does not know, and returns false.
func (h *heartbeater) isSilent(node string) bool {
	age, heard := h.heard.ages()[node]
	heardLately := heard && age < h.timing.DetectWithin
	hasBeenDC := h.heard.Load() != nil
	return hasBeenDC && !heardLately
}
