package status

import (
	"slices"
	"strings"

	"systole/resources"
)

// expireFailures asks to clear the fail count of r on n once failure-timeout has passed. Only the first old entry is
// checked for on-fail=block. If another entry has blocked the resource, the request is made but has no effect.
func (h *historyReader) expireFailures(r ResID, n NodeID, entries []entry) {
	rsc := &h.Resources[r]
	i := slices.IndexFunc(entries, func(e entry) bool { return h.pastFailureTimeout(rsc, &e) })
	if i < 0 {
		return
	}
	if total, _ := h.ev.FailCount(r, n, false, false, nil); total == 0 {
		return
	}
	if unexpired, _ := h.ev.FailCount(r, n, true, false, entries[i].op); unexpired == 0 {
		h.want(Want{Kind: WantClear, Res: r, Node: n, Reason: "it expired"})
	}
}

// pastFailureTimeout reports whether an entry last changed at least failure-timeout ago.
func (h *historyReader) pastFailureTimeout(rsc *Resource, e *entry) bool {
	return rsc.FailureTimeout > 0 && e.changed > 0 && h.Now.Unix() >= e.changed+int64(WholeSeconds(rsc.FailureTimeout).Seconds())
}

// expired reports whether a failed operation is past its failure-timeout, and is to be ignored.
func (h *historyReader) expired(r ResID, n NodeID, e *entry) bool {
	rsc := &h.Resources[r]
	if !h.pastFailureTimeout(rsc, e) || e.status == resources.StatusNotInstalled || h.ev.blocks(r, n, e.op) {
		return false
	}
	if unexpired, _ := h.ev.FailCount(r, n, true, false, e.op); unexpired > 0 {
		return false
	}
	if remote, ok := h.names.nodes[rsc.ID]; ok && rsc.ReconnectInterval > 0 && e.recurring() && h.Options.Fencing &&
		h.ev.OpMeta(r, string(e.task), e.interval, false).OnFail == OnFailResetRemote && !h.Nodes[remote].RemoteWasFenced {
		return false // a connection's failure must not expire before its remote node has been fenced
	}
	return true
}

// clearIfReconfigured asks to clear a failed start or monitor if the resource's parameters have changed since.
func (h *historyReader) clearIfReconfigured(r ResID, n NodeID, e *entry) {
	if e.task != resources.ActionStart && e.task != resources.ActionMonitor || !strings.HasSuffix(e.op.ID(), "_last_failure_0") {
		return
	}
	if h.ev.CompareDigests(r, n, e.op).Change >= Changed {
		h.want(Want{Kind: WantClear, Res: r, Node: n, Reason: "resource parameters have changed"})
	}
}
