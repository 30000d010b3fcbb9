package node

import (
	"math"
	"time"

	"systole/crm/alerts"
	"systole/crm/controller"
	"systole/crm/fencing"
	"systole/crm/lease"
	"systole/crm/transport"
)

// This file carries out the controller's order to fence a node, and tells the controller what the DC hears.

// fence fences a node and hands the outcome to the controller as an event.
func (d *driver) fence(f controller.Fence) {
	term := d.term
	d.wait.Go(func() {
		e := fencing.Event{Target: f.Target, Action: f.Action, Client: "systoled", Origin: d.n.cfg.Name, Reason: f.Reason}
		done := controller.FenceDone{Target: f.Target, Transition: f.Transition, Action: f.ID, On: f.Action == "on", By: alerts.By(e)}
		run, _, err := d.n.fenceNode(term, e, fencing.Request{Target: f.Target, Action: f.Action, Timeout: f.Timeout, Delay: f.Delay})
		if term.Err() != nil {
			return
		}
		done.OK, done.Run = err == nil, run.incarnation
		if err != nil {
			done.Reason = err.Error()
		}
		d.post(done)
	})
}

// survey asks some nodes for a beat, and returns what the DC hears now.
func (d *driver) survey(ask []string) controller.Hearing {
	n := d.n
	for _, node := range ask {
		n.greet(node)
	}
	now := n.cfg.Clock()
	h := controller.Hearing{Ages: n.BeatAges(), InOffice: now - time.Duration(n.dcSince.Load()), Punctual: math.MaxInt64,
		Voters: n.store.Voters(), DetectWithin: n.cfg.Timing.DetectWithin, Beat: n.cfg.Timing.Beat, NoDoubt: n.cfg.rules.noDoubt}
	if late := time.Duration(n.late.Load()); late > 0 {
		h.Punctual = now - late
	}
	return h
}

// greet asks a node for a beat. A lost datagram is repeated with the next survey.
func (n *Node) greet(node string) {
	hello := lease.Encode(lease.Hello{DC: n.cfg.Name, Term: n.store.DC().Term})
	_ = n.cfg.Fabric.Send(node, transport.ChannelBeat, hello) // a lost datagram is repeated in the next round
}

// silent says whether this node is DC and has not heard a node for detect-within.
func (n *Node) silent(node string) bool {
	age, heard := n.BeatAges()[node]
	return n.heard.Load() != nil && (!heard || age >= n.cfg.Timing.DetectWithin)
}
