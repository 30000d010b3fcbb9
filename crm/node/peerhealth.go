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

// This file is the part of the heartbeater that checks, while this node is the leader, whether the other nodes accept its log
// entries and its orders. lease.Health decides. It runs under the heartbeater's lock, and must never wait.

// checkHealth hands what is known about all nodes to lease.Health and acts on its verdicts. That begins with the election: a
// leader that cannot commit never becomes DC, and must still step down.
func (h *heartbeater) checkHealth() {
	if h.dc.Elected == 0 {
		h.health = nil
		return
	}
	if h.health == nil || h.health.Term() != h.dc.Term {
		h.health = lease.NewHealth(h.timing, h.name, h.dc.Term, h.dc.Elected)
	}
	if h.dc.Apart {
		return
	}
	now := h.clock()
	peers := h.fabric.Peers()
	for _, name := range peers {
		h.health.Observe(name, h.store.Replication(h.dc.Term, name))
		if h.checker.requestsFail(name) {
			h.health.RequestCheck(name)
		}
		if h.health.BeginCheck(now, name) {
			h.check(name)
		}
	}
	h.health.SetOwnDiskStalls(h.store.RidesOutStall())
	why := h.health.Judge(now, h.store.Voters(), h.detector != nil && h.permit.Remaining() == 0)
	if why != "" && h.store.StepDown(h.dc.Term) {
		h.log.Warn("this node is stepping down as DC, and will give the other nodes priority in the next elections", "reason", string(why), "term", h.dc.Term)
	}
	if h.detector == nil {
		return
	}
	for _, name := range peers { // also for silent nodes: a node is found to be flapping during an absence
		h.detector.SetVerdict(name, h.health.Verdict(now, name))
	}
}

// check tests the TCP path to a node in the background. A fenced node that passes it and runs nothing may be heard again.
func (h *heartbeater) check(node string) {
	health := h.health
	h.workers.Go(func() {
		a, found := h.checker.check(h.runCtx, node, h.timing.CheckWithin())
		h.update(func() {
			if health.EndCheck(node, found) && a.Idle && health == h.health && h.detector != nil {
				h.detector.NoteIdleRun(node, a.Incarnation)
			}
		})
	})
}

// updateHealth passes a beat to lease.Health, and its verdict to the detector. Call it before the detector gets the beat.
func (h *heartbeater) updateHealth(now time.Duration, b lease.Beat) {
	if h.health == nil || b.Node == h.name {
		return
	}
	h.health.Beat(now, b, h.detector != nil && h.detector.Ignores(b.Node, b.Incarnation))
	if h.detector == nil {
		return
	}
	if h.expected[b.Node].gone { // a returning node should not have to wait for the next checkHealth
		h.health.Observe(b.Node, h.store.Replication(h.term, b.Node))
		h.health.ForgetAbsences(b.Node)
	}
	h.detector.SetVerdict(b.Node, h.health.Verdict(now, b.Node))
}

// postConditions reports to the controller what has changed about the nodes' leases and disks.
func (h *heartbeater) postConditions(now time.Duration) {
	for _, name := range h.nodes {
		condition := h.detector.Condition(now, name)
		if condition != h.conditions[name] {
			h.conditions[name] = condition
			h.post(controller.NodeCondition{Node: name, Condition: condition})
		}
	}
}

// describeTrouble adds to the status of a node what keeps it from working. Only the leader knows that.
func (h *heartbeater) describeTrouble(s *api.NodeStatus) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var lasted time.Duration
	s.Trouble, lasted = h.troubleOf(s.Name)
	s.Stalled = api.FromDuration(lasted)
}

// troubleOf says in a sentence what keeps a node that answers from working, and for how long it has; "" if nothing does.
func (h *heartbeater) troubleOf(node string) (string, time.Duration) {
	if h.health == nil || node == h.name {
		return "", 0
	}
	kind, lasted := h.health.Fault(h.clock(), node)
	if kind == lease.NoFault {
		return "", 0
	}
	addr := h.fabric.Peer(node).Addr()
	if kind == lease.NoWayBack {
		addr = h.fabric.Addr()
	}
	_, port, _ := net.SplitHostPort(addr)
	return fmt.Sprintf(faultTexts[kind], node, h.name, cmp.Or(port, "7737"), addr), lasted
}

// faultTexts are the formats of those sentences. The arguments are the node, the DC, the port and the address.
var faultTexts = [...]string{
	lease.Deaf:        "Node %[1]s is sending heartbeats but is not receiving any from the DC %[2]s: is UDP port %[3]s open on %[1]s, and is that node's address still %[4]s?",
	lease.NoDatagrams: "Node %[1]s responds to the DC (%[2]s) over TCP, but not over UDP: is UDP port %[3]s open on both nodes?",
	lease.NoStreams:   "Node %[1]s receives heartbeats from the DC %[2]s, but does not accept TCP connections: is TCP port %[3]s open on %[1]s, and do full-sized packets get through (MTU)?",
	lease.NoWayBack:   "Node %[1]s cannot connect to the DC %[2]s: is TCP port %[3]s open on %[2]s, and is %[1]s allowed to open connections?",
	lease.LogUnheard:  "Node %[1]s is not replicating the log of cluster changes from the DC %[2]s: is the disk on %[1]s hung, or is the network dropping full-sized packets (MTU)?",
	lease.LogRefused:  "Node %[1]s cannot store the log of cluster changes from the DC %[2]s: is the disk on %[1]s full or broken?",
	lease.DiskStalled: "Node %[1]s is not storing cluster changes, because its disk has stalled: check the storage of %[1]s.",
	lease.Flapping:    "Node %[1]s keeps losing contact with the DC %[2]s, and may run resources again after 30 s without an interruption: check the cable, NIC and switch port of %[1]s, and whether systoled keeps crashing there.",
	lease.Ignored:     "Node %[1]s is responding, but the cluster ignores it, because the node was fenced, was confirmed to be off, or was replaced by a copy of itself. Either reboot %[1]s, or stop the resources on %[1]s and restart systoled there.",
}

// withFaults adds the sentences about the nodes to the faults, and the faults to the warnings.
func withFaults(s api.Status) api.Status {
	for _, n := range s.Nodes {
		if n.Trouble != "" {
			s.Faults = append(s.Faults, n.Trouble)
		}
	}
	s.Warnings = append(s.Warnings, s.Faults...)
	return s
}

// unansweredDC is the warning of a node that has its lease from the DC, but gets no status from it.
func unansweredDC(dc string) string {
	return "The DC " + dc + " is not responding to this node over TCP, so this status may be out of date: are the cluster's ports open, and do full-sized packets get through (MTU)?"
}
