package status

import (
	"slices"
	"strconv"

	"systole/crm/config/cib"
)

// historyReader replays each node's operation history (the lrm section). For every resource it derives a [replayState],
// and from that where the resource is active and how to react to its failures.
type historyReader struct {
	*builder
	reserved      []ResID // clone instances that are tentatively assigned to the node being read
	deferredStops []Want  // stops of replicas, which come after everything else
	// Columns for absent (absent.go), which recognizes probes that found nothing running.
	result, agent *cib.Columns
}

// histories reads every node's history. A remote node's history is valid only if its connection is up, which another node's
// history shows. So the loop repeats until no more nodes become readable.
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
			if n := h.unreadNode(e); n != nil && h.readable(n) {
				h.node(n.Index)
				again = true
			}
		}
	}
	for _, e := range states { // with fencing, also read the remaining nodes: resources may still be running there
		if n := h.unreadNode(e); n != nil && h.Options.Fencing {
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
		case !n.Unpacked: // its history was ignored, so ignore its transient attributes too
			h.describeNode(n, nil)
		}
	}
	h.Wants = append(h.Wants, h.deferredStops...)
}

// unreadNode returns the node of a node_state entry, or nil if its history has been read already. A remote node may become
// known only when another node's history mentions its connection.
func (h *historyReader) unreadNode(e *cib.Element) *Node {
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

// readable reports whether a node's history can be read now. For a remote node, it also updates the node's state.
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
	h.reserved = h.reserved[:0]
	if _, named := state.Lookup("uname"); !named || h.Nodes[n].RemoteWasFenced && !h.Nodes[n].Online {
		return // the entry has no node name, or the remote node has been fenced and runs nothing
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
			if failed[e.ID()] == nil { // with a fail count, the full replay must check whether it has expired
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
	entries, r := h.ev.stateEntries(e), h.findResource(n, e)
	h.expireFailures(r, n, entries)
	wasUnclean, managed := h.Nodes[n].Unclean, h.Resources[r].Managed
	var state replayState
	firstWant := len(h.Wants)
	for i := range entries {
		h.replay(r, n, &state, &entries[i], entries[i+1:])
	}
	if state.role != RoleUnknown {
		h.markKnown(r, n)
	}
	// Do not take over the name of an inactive, numbered entry such as web:3: another instance may have that number now.
	if rsc := &h.Resources[r]; state.role > RoleStopped || rsc.BaseID == e.ID() {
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
	if state.role > RoleStopped {
		h.activate(r, n, state.role)
	}
	h.noteRetry(r, n, &state, firstWant)
	h.react(r, n, &state, wasUnclean)
	if state.role > RoleStopped && managed && !h.Nodes[n].Online && !h.Nodes[n].Pending {
		h.activeOnLostNode(r, n)
		if h.guestOf(&h.Nodes[n]) != NoRes { // the guest node is down, so the resource has failed with it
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

// ban requests a ban of r from node n, or from all nodes if n is NoNode.
func (m *builder) ban(r ResID, n NodeID, origin BanOrigin, why string) {
	m.want(Want{Kind: WantScore, Res: r, Node: n, Score: banned, Origin: origin, Reason: why})
}

// markKnown records that the state of a resource, and so of its ancestors, is known on a node.
func (h *historyReader) markKnown(r ResID, n NodeID) {
	for p := r; p != NoRes; p = h.Resources[p].Parent {
		h.Resources[p].Known = h.Resources[p].Known.with(n)
	}
}
