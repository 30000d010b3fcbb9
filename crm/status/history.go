package status

import (
	"slices"
	"strconv"

	"systole/crm/cib"
)

// historyReader replays each node's operation history (the lrm section). For every resource it derives a [replayState],
// and from that where the resource is active and how to react to its failures.
type historyReader struct {
	*builder
	lent []ResID // clone instances that are tentatively assigned to the node being read
	late []Want  // stops of replicas, which come after everything else
	// Columns for absent (absent.go), which recognizes probes that found nothing running.
	result, agent *cib.Columns
}

// histories reads every node's history. A remote node's counts only when its connection is known to be up from the history of
// others, so those go first.
func (m *builder) histories() {
	h := &historyReader{builder: m,
		result: cib.NewColumns("operation", "interval", "rc-code", "op-status"), agent: cib.NewColumns("class", "provider", "type", "shutdown-lock")}
	states := slices.Collect(m.Source.Child("status").Each("node_state"))
	if !h.Options.Fencing { // online nodes get the first choice of a clone's instances
		slices.SortStableFunc(states, func(a, b *cib.Element) int { return FalseFirst(h.isOffline(a), h.isOffline(b)) })
	}
	for again := true; again; {
		again = false
		for _, e := range states {
			if n := h.unread(e); n != nil && h.readable(n) {
				h.node(n.Index)
				again = true
			}
		}
	}
	for _, e := range states { // nothing that may run must be overlooked
		if n := h.unread(e); n != nil && h.Options.Fencing {
			h.node(n.Index)
		}
	}
	for i := range h.Nodes {
		switch n := &h.Nodes[i]; {
		case !n.IsRemote():
		case n.State == nil:
			h.deriveRemoteState(n)
			n.Unseen = n.Kind == Remote && n.Connection != NoRes
			n.Unclean = n.Unclean || n.Unseen && h.Options.StartupFencing
		case !n.Unpacked: // its transient attributes count as little as its history
			h.describeNode(n, nil)
		}
	}
	h.Wants = append(h.Wants, h.late...)
}

// unread returns the node of a node_state entry, or nil if its history has been read already. A remote node may become
// known only when another node's history mentions its connection.
func (h *historyReader) unread(e *cib.Element) *Node {
	n := h.stateOf(e)
	if n == nil || n.Unpacked {
		return nil
	}
	if n.State == nil {
		n.State = e
		h.attributes(n)
	}
	if n.State != e {
		return nil
	}
	return n
}

// readable reports whether a node's history counts already.
func (h *historyReader) readable(n *Node) bool {
	if n.IsRemote() {
		return h.deriveRemoteState(n)
	}
	return h.Options.Fencing || n.Online || n.Unproven || h.Options.ShutdownLock
}

// isOffline reports whether a node_state entry belongs to an offline cluster node.
func (h *historyReader) isOffline(e *cib.Element) bool {
	n := h.stateOf(e)
	return n != nil && !n.IsRemote() && !n.Online
}

// node reads one node's history.
func (h *historyReader) node(n NodeID) {
	state := h.Nodes[n].State
	h.Nodes[n].Unpacked = true
	h.lent = h.lent[:0]
	if _, named := state.Lookup("uname"); !named || h.Nodes[n].RemoteWasFenced && !h.Nodes[n].Online {
		return // nothing runs where it was just switched off
	}
	history := h.Nodes[n].History()
	absent, failed := make([]ResID, len(history)), h.ev.failures(n)
	for i, e := range history {
		absent[i] = NoRes
		if e.Name() != "lrm_resource" {
			continue
		}
		if r := h.absent(e); r != NoRes {
			absent[i] = r
			if failed[e.ID()] == nil { // none that could have expired
				h.markKnown(r, n)
				h.Resources[r].HistoryID = ""
				continue
			}
		}
		h.resourceOn(n, e)
	}
	h.Nodes[n].Absent = absent
}

// resourceOn replays e, the history of one resource on node n, and records the result in the status.
func (h *historyReader) resourceOn(n NodeID, e *cib.Element) {
	entries, r := h.ev.stateEntries(e), h.find(n, e)
	h.expireFailures(r, n, entries)
	hidden, managed := h.Nodes[n].Unclean, h.Resources[r].Managed
	var b replayState
	firstWant := len(h.Wants)
	for i := range entries {
		h.replay(r, n, &b, &entries[i], entries[i+1:])
	}
	if b.role != RoleUnknown {
		h.markKnown(r, n)
	}
	if rsc := &h.Resources[r]; b.role > RoleStopped || rsc.BaseID == e.ID() { // an old entry may be named web:3, and that number now be another instance's
		rsc.HistoryID = ""
		if rsc.ID != e.ID() {
			rsc.HistoryID = e.ID()
		}
	}
	for _, x := range sinceStart(entries) {
		if x.recurring() && !x.running() && h.Nodes[n].Online {
			h.want(Want{Kind: WantRecurring, Res: r, Node: n, Task: string(x.task), IntervalMillis: x.interval})
		}
	}
	if b.role > RoleStopped {
		h.activate(r, n, b.role)
	}
	h.noteRetry(r, n, &b, firstWant)
	h.react(r, n, &b, hidden)
	if b.role > RoleStopped && managed && !h.Nodes[n].Online && !h.Nodes[n].Pending {
		h.activeOnLostNode(r, n)
		if h.guestOf(&h.Nodes[n]) != NoRes { // it goes down with the guest
			h.Resources[r].Failed, h.Resources[r].StopIfFailed = true, true
		}
	}
	if lock := e.Get("shutdown-lock"); lock != "" && h.Options.ShutdownLock {
		if since, _ := strconv.ParseInt(lock, 10, 64); since > 0 {
			h.shutdownLocks = append(h.shutdownLocks, shutdownLock{r, n, since})
		}
	}
}

func (m *builder) want(w Want) {
	if w.Node != NoNode {
		w.NodeScore = m.Nodes[w.Node].Score
	}
	m.Wants = append(m.Wants, w)
}

// ban keeps a resource from a node, or from all without one.
func (m *builder) ban(r ResID, n NodeID, origin BanOrigin, why string) {
	m.want(Want{Kind: WantScore, Res: r, Node: n, Score: banned, Origin: origin, Reason: why})
}

// markKnown records that the state of a resource, and so of its ancestors, is known on a node.
func (h *historyReader) markKnown(r ResID, n NodeID) {
	for p := r; p != NoRes; p = h.Resources[p].Parent {
		h.Resources[p].Known = h.Resources[p].Known.with(n)
	}
}
