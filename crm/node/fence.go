package node

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"systole/crm/alerts"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/controller"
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
	if heard := n.heard.Load(); heard != nil {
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
	end := n.fenced.Begin(e)
	run = n.lastRun(r.Target)
	defer func() {
		if err == nil && r.Action != "on" && delegate != byWatchdog { // a watchdog does not reset a machine that has stopped everything
			n.dead.post(run)
		}
		end(delegate, err, time.Now())
		if err != nil && ctx.Err() == nil {
			n.Tell(alerts.NotFenced(e, err, time.Now())) // the log has only successful fencings, and this node must report the others
		}
	}()
	c := n.CIB()
	if r.Timeout == 0 {
		r.Timeout = optionsOf(c).Span("stonith-timeout")
	}
	r.Share = share(n.cfg.Name, r.Target)
	delegate, err = fencing.Fence(ctx, c, r, fenceRunner{n, c})
	if !errors.Is(err, fencing.ErrNoDevice) || r.Action == "on" {
		return run, delegate, err
	}
	if starved := n.fenceByWatchdog(ctx, c, r.Target); starved != nil {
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

// fenceRunner runs devices on this node, or on another that may use them.
type fenceRunner struct {
	n *Node
	c *cib.CIB
}

// Run implements fencing.Runner.
func (f fenceRunner) Run(ctx context.Context, call fencing.Call) (resources.Result, string) {
	tried := resources.Result{Status: resources.StatusNoFenceDevice, Reason: "no online node can run this fence device"}
	for _, node := range f.candidates(call) {
		var res resources.Result
		if node == f.n.cfg.Name {
			res = f.n.fenceHere(ctx, call)
		} else if err := f.n.slow.call(ctx, node, "/rpc/fence", call, &res); err != nil {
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

// candidates are the nodes that may run a device: first this one, then the others
// that are online. The target is never one of them.
func (f fenceRunner) candidates(call fencing.Call) []string {
	names := []string{f.n.cfg.Name}
	for r := range command.Records(f.c) {
		if r.Name != f.n.cfg.Name && r.Online {
			names = append(names, r.Name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return name == call.Target || slices.Contains(call.Device.Banned, name)
	})
}

// fenceHere runs a device on this node.
func (n *Node) fenceHere(ctx context.Context, call fencing.Call) resources.Result {
	if n.cfg.Fencer == nil {
		return resources.Result{Status: resources.StatusNotInstalled, Reason: "this node cannot run fence devices"}
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	res := n.cfg.Fencer.Fence(ctx, call)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		res = res.Late(call.Timeout, "stonith-timeout, or the device's pcmk_"+call.Action+"_timeout")
	}
	return res
}
