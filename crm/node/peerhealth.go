package node

import (
	"cmp"
	"fmt"
	"net"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

// This file finds nodes that send heartbeats ("beats") but cannot work, for example behind a firewall that blocks TCP.
// It runs on raft's leader, which also acts as the DC (the node that coordinates the cluster). Two objects decide:
//
//   - h.health ([lease.Health]) judges whether each node works. It exists from this node's election on, because a
//     leader that cannot commit never becomes DC, and must still step down.
//   - h.detector ([lease.Detector]) grants the nodes their leases (their permission to run resources), and declares
//     them lost. It exists only while this node is DC. It treats a node that does not work like a silent one.
//
// The code here feeds the first, and passes its verdicts to the second. It runs under the heartbeater's lock, and must
// never wait.

// checkHealth is called once per beat. It judges all nodes, and steps down if this node is the one that is at fault.
func (h *heartbeater) checkHealth() {
	electedAt := h.dc.Elected // when raft made this node its leader; 0 if it is not the leader
	if isLeader := electedAt != 0; !isLeader {
		h.health = nil
		return
	}
	if isNewTerm := h.health == nil || h.health.Term() != h.dc.Term; isNewTerm {
		h.health = lease.NewHealth(h.timing, h.name, h.dc.Term, electedAt)
	}
	if h.dc.Apart { // this machine has lost its only peer, and leads only itself, so there is nobody to judge
		return
	}
	now := h.clock()
	peers := h.fabric.Peers()
	for _, name := range peers {
		h.observePeer(now, name)
	}
	ownDiskStalls := h.store.RidesOutStall() // true only if the cluster tolerates such a stall
	h.health.SetOwnDiskStalls(ownDiskStalls)

	isDC := h.detector != nil
	isDCWithoutOwnLease := isDC && h.permit.Remaining() == 0
	reasonToStepDown := h.health.Judge(now, h.store.Voters(), isDCWithoutOwnLease)
	if reasonToStepDown != "" && h.store.StepDown(h.dc.Term) {
		h.log.Warn("this node is stepping down as DC, and will give the other nodes priority in the next elections",
			"reason", string(reasonToStepDown), "term", h.dc.Term)
	}
	if isDC {
		for _, name := range peers { // silent ones too: a node that keeps dropping out is found faulty while it is away
			h.detector.SetVerdict(name, h.health.Verdict(now, name))
		}
	}
}

// observePeer records whether a node stores the log and answers requests. It tests the TCP path if that is due.
func (h *heartbeater) observePeer(now time.Duration, node string) {
	h.health.Observe(node, h.store.Replication(h.dc.Term, node))
	if h.checker.requestsFail(node) {
		h.health.RequestCheck(node)
	}
	if isDue := h.health.BeginCheck(now, node); isDue { // if so, h.health now awaits the result
		h.startPathCheck(node)
	}
}

// startPathCheck tests the TCP path to a node in the background. The result goes to h.health.
//
// The check has a second use. The detector ignores the beats of a node that was fenced, because they may be late
// datagrams from before the fencing. A passed check shows that the daemon is alive now. If it also answers that it runs
// no resources (Idle), the detector may let the beats of that run of the daemon (Incarnation) count again (rule W4).
func (h *heartbeater) startPathCheck(node string) {
	healthAtStart := h.health // an election during the check replaces h.health
	h.workers.Go(func() {
		answer, fault := h.checker.check(h.runCtx, node, h.timing.CheckWithin())
		h.update(func() {
			passed := healthAtStart.EndCheck(node, fault)
			isDCOfSameTerm := h.health == healthAtStart && h.detector != nil
			if passed && answer.Idle && isDCOfSameTerm {
				h.detector.NoteIdleRun(node, answer.Incarnation)
			}
		})
	})
}

// updateHealth judges a node whose beat has just arrived. Call it before the detector gets the beat, so that a node
// that does not work gets no lease.
func (h *heartbeater) updateHealth(now time.Duration, beat lease.Beat) {
	node := beat.Node
	if h.health == nil || node == h.name {
		return
	}
	isDC := h.detector != nil
	isIgnored := isDC && h.detector.Ignores(node, beat.Incarnation) // that run of the daemon was fenced or replaced
	h.health.Beat(now, beat, isIgnored)
	if !isDC {
		return
	}
	if isReturning := h.expected[node].gone; isReturning { // it beats, although the cluster has it on record as gone
		// Observe it now, so that it need not wait for the next checkHealth. h.term is this DC's raft term.
		h.health.Observe(node, h.store.Replication(h.term, node))
		h.health.ForgetAbsences(node) // its resources were taken over, so its earlier gaps no longer count
	}
	h.detector.SetVerdict(node, h.health.Verdict(now, node))
}

// postConditions reports each change of a node's condition to the controller, which plans where resources run. A
// condition says whether the node's lease is about to end, and whether its disk stalls.
func (h *heartbeater) postConditions(now time.Duration) {
	for _, name := range h.nodes {
		condition := h.detector.Condition(now, name)
		if condition != h.conditions[name] {
			h.conditions[name] = condition
			h.post(controller.NodeCondition{Node: name, Condition: condition})
		}
	}
}

// describeFault adds to the status of a node what keeps it from working. Unlike the rest, it takes the lock itself.
func (h *heartbeater) describeFault(status *api.NodeStatus) {
	h.mu.Lock()
	defer h.mu.Unlock()
	sentence, lasted := h.faultOf(status.Name)
	status.Trouble, status.Stalled = sentence, api.FromDuration(lasted)
}

// faultOf says what keeps a node from working, and for how long it has. The sentence is "" if nothing does, or if
// this node is not the leader.
func (h *heartbeater) faultOf(node string) (sentence string, lasted time.Duration) {
	if h.health == nil || node == h.name {
		return "", 0
	}
	kind, lasted := h.health.Fault(h.clock(), node)
	if kind == lease.NoFault {
		return "", 0
	}
	unreachableAddr := h.fabric.Peer(node).Addr()
	if kind == lease.NoWayBack { // it is the node that cannot reach this one
		unreachableAddr = h.fabric.Addr()
	}
	const defaultPort = "7737"
	_, port, _ := net.SplitHostPort(unreachableAddr)
	return fmt.Sprintf(faultTexts[kind], node, h.name, cmp.Or(port, defaultPort), unreachableAddr), lasted
}

// faultTexts are the formats of those sentences. The arguments are the node [1], the DC [2], the port [3] and the
// address [4].
var faultTexts = [...]string{
	lease.Deaf: "Node %[1]s is sending heartbeats but is not receiving any from the DC %[2]s: " +
		"is UDP port %[3]s open on %[1]s, and is that node's address still %[4]s?",
	lease.NoDatagrams: "Node %[1]s responds to the DC (%[2]s) over TCP, but not over UDP: " +
		"is UDP port %[3]s open on both nodes?",
	lease.NoStreams: "Node %[1]s receives heartbeats from the DC %[2]s, but does not accept TCP connections: " +
		"is TCP port %[3]s open on %[1]s, and do full-sized packets get through (MTU)?",
	lease.NoWayBack: "Node %[1]s cannot connect to the DC %[2]s: " +
		"is TCP port %[3]s open on %[2]s, and is %[1]s allowed to open connections?",
	lease.LogUnheard: "Node %[1]s is not replicating the log of cluster changes from the DC %[2]s: " +
		"is the disk on %[1]s hung, or is the network dropping full-sized packets (MTU)?",
	lease.LogRefused: "Node %[1]s cannot store the log of cluster changes from the DC %[2]s: " +
		"is the disk on %[1]s full or broken?",
	lease.DiskStalled: "Node %[1]s is not storing cluster changes, because its disk has stalled: " +
		"check the storage of %[1]s.",
	lease.Flapping: "Node %[1]s keeps losing contact with the DC %[2]s, " +
		"and may run resources again after 30 s without an interruption: " +
		"check the cable, NIC and switch port of %[1]s, and whether systoled keeps crashing there.",
	lease.Ignored: "Node %[1]s is responding, but the cluster ignores it, " +
		"because the node was fenced, was confirmed to be off, or was replaced by a copy of itself. " +
		"Either reboot %[1]s, or stop the resources on %[1]s and restart systoled there.",
}

// withFaults adds the sentences about the nodes to the faults, and the faults to the warnings.
func withFaults(status api.Status) api.Status {
	for _, node := range status.Nodes {
		if node.Trouble != "" {
			status.Faults = append(status.Faults, node.Trouble)
		}
	}
	status.Warnings = append(status.Warnings, status.Faults...)
	return status
}

// unansweredDC is the warning of a node that has its lease from the DC, but gets no status from it.
func unansweredDC(dc string) string {
	return "The DC " + dc + " is not responding to this node over TCP, so this status may be out of date: " +
		"are the cluster's ports open, and do full-sized packets get through (MTU)?"
}
