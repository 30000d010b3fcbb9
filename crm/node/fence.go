package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"time"

	"systole/crm/alerts"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/effective"
	"systole/crm/fencing"
	"systole/resources"
)

// This file carries out a fencing for the DC: it runs the fence device here, or on another node that can. The target
// itself must never run it.

// byWatchdog stands in the fencing history in place of the node that did it, if the target's own watchdog did.
const byWatchdog = "watchdog"

// fencedRun is the last run of a node's daemon that a fencing has ended.
type fencedRun struct {
	node        string
	incarnation uint64
}

// lastRun returns the highest incarnation that the present boot of a node can have. Fencing ends the boot, with every
// run of the daemon in it.
func (n *Node) lastRun(node string) fencedRun {
	run := command.RecordOf(n.CIB(), node).Incarnation
	if heard := n.heart.heard.Load(); heard != nil {
		if h, ok := (*heard)[node]; ok {
			run = h.incarnation
		}
	}
	return fencedRun{node, run | (1<<controller.RestartBits - 1)}
}

// fenceNode fences a node and notes the result in the history. The target is down only if the error is nil. Then late
// beats from before the fencing are ignored.
func (n *Node) fenceNode(ctx context.Context, e fencing.Event, r fencing.Request) (run fencedRun, delegate string, err error) {
	e.Requested = time.Now()
	end := n.fences.history.Begin(e)
	run = n.lastRun(r.Target)
	defer func() {
		if err == nil && r.Action != "on" && delegate != byWatchdog { // a watchdog does not reset a machine that has stopped everything
			n.heart.dead.post(run)
		}
		end(delegate, err, time.Now())
		if err != nil && ctx.Err() == nil {
			n.Tell(alerts.NotFenced(e, err, time.Now())) // the log has only successful fencings, and this node must report the others
		}
	}()
	c := n.CIB()
	delegate, err = n.fences.byDevices(ctx, c, r)
	if !errors.Is(err, fencing.ErrNoDevice) || r.Action == "on" {
		return run, delegate, err
	}
	if starved := n.fenceByWatchdog(ctx, r.Target); starved != nil {
		return run, "", fmt.Errorf("%w, and %w", err, starved)
	}
	return run, byWatchdog, nil
}

// share is the random part of a fencing delay, computed from the two names. So two nodes that fence each other
// wait differently, and a simulation gives the same result each time.
func share(from, target string) float64 {
	h := fnv.New32a()
	fmt.Fprintf(h, "%s>%s", from, target)
	return float64(h.Sum32()) / (1 << 32)
}

// fences is the node's part in fencing. On every node it runs devices; on the DC it also keeps the history and the devices' turns.
type fences struct {
	self       string
	fencer     Fencer
	peers      caller // a client of its own: a device may take long, and orders must not wait behind it
	configured *configured
	history    fencing.History
	turns      fencing.Turns
}

// setup reads the devices and levels for a target. This node is the first choice for running a device, then the others that are online.
func (f *fences) setup(c *cib.CIB, target string) (s fencing.Setup) {
	online := []string{f.self}
	for r := range command.Records(c) {
		if r.Name != f.self && r.Online {
			online = append(online, r.Name)
		}
	}
	f.configured.with(c, func(v *effective.View) { s = fencing.Read(v, target, online) })
	return s
}

// byDevices carries out a request with the configured devices.
func (f *fences) byDevices(ctx context.Context, c *cib.CIB, r fencing.Request) (delegate string, err error) {
	r.Timeout, r.Share = cmp.Or(r.Timeout, optionsOf(c).Span("stonith-timeout")), share(f.self, r.Target)
	return fencing.Fence(ctx, f.setup(c, r.Target), r, f.turns.Around(f.run))
}

// run is a fencing.Runner: it uses the first of the device's nodes that can be reached and has the agent.
func (f *fences) run(ctx context.Context, call fencing.Call) (resources.Result, string) {
	tried := resources.Result{Status: resources.StatusNoFenceDevice, Reason: "no online node can run this fence device"}
	for _, node := range call.Device.Nodes {
		var res resources.Result
		if node == f.self {
			res = f.here(ctx, call)
		} else if err := f.peers.call(ctx, node, "/rpc/fence", call, &res); err != nil {
			res = resources.Result{Status: resources.StatusNotConnected, Reason: err.Error()}
		}
		if res.Status == resources.StatusNotInstalled || res.Status == resources.StatusNotConnected {
			tried = res
			continue
		}
		return res, node
	}
	return tried, ""
}

// here runs a device on this node.
func (f *fences) here(ctx context.Context, call fencing.Call) resources.Result {
	if f.fencer == nil {
		return resources.Result{Status: resources.StatusNotInstalled, Reason: "this node cannot run fence devices"}
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	res := f.fencer.Fence(ctx, call)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		res = res.Late(call.Timeout, "stonith-timeout, or the device's pcmk_"+call.Action+"_timeout")
	}
	return res
}
