package status

import (
	"slices"
	"strings"

	"systole/resources"
)

// expireFailures notes the failures that have expired. The first old entry answers whether one blocks: where that is another than the
// failure, clearing is asked for in vain, as the resource is blocked.
func (h *historian) expireFailures(r ResID, n NodeID, entries []entry) {
	rsc := &h.Resources[r]
	i := slices.IndexFunc(entries, func(e entry) bool { return h.old(rsc, &e) })
	if i < 0 {
		return
	}
	if all, _ := h.ev.FailCount(r, n, false, false, nil); all == 0 {
		return
	}
	if left, _ := h.ev.FailCount(r, n, true, false, entries[i].op); left == 0 {
		h.want(Want{Kind: WantClear, Res: r, Node: n, Reason: "it expired"})
	}
}

// old tells whether the last news of an entry is failure-timeout or longer ago.
func (h *historian) old(rsc *Resource, e *entry) bool {
	return rsc.FailureTimeout > 0 && e.changed > 0 && h.Now.Unix() >= e.changed+int64(WholeSeconds(rsc.FailureTimeout).Seconds())
}

// expired tells whether a failure is so long ago that it says nothing any more.
func (h *historian) expired(r ResID, n NodeID, e *entry) bool {
	rsc := &h.Resources[r]
	if !h.old(rsc, e) || e.status == resources.StatusNotInstalled || h.ev.blocks(r, n, e.op) {
		return false
	}
	if left, _ := h.ev.FailCount(r, n, true, false, e.op); left > 0 {
		return false
	}
	if remote, ok := h.names.nodes[rsc.ID]; ok && rsc.ReconnectInterval > 0 && e.recurring() && h.Options.Fencing &&
		h.ev.OpMeta(r, string(e.task), e.interval, false).OnFail == OnFailResetRemote && !h.Nodes[remote].RemoteWasFenced {
		return false // its node has to be fenced first
	}
	return true
}

// outdated has a failure forgotten if the parameters that it came of have changed.
func (h *historian) outdated(r ResID, n NodeID, e *entry) {
	if e.task != resources.ActionStart && e.task != resources.ActionMonitor || !strings.HasSuffix(e.op.ID(), "_last_failure_0") {
		return
	}
	if h.ev.CompareDigests(r, n, e.op).Change >= Changed {
		h.want(Want{Kind: WantClear, Res: r, Node: n, Reason: "resource parameters have changed"})
	}
}
