package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/redact"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
	"systole/crm/service/alerts"
	"systole/resources"
)

// This file carries out a fencing: it runs the fence device here or on another node, or else waits for the target's watchdog. In
// a two-node cluster (a pair), a success is also the proof that lets the survivor take over; see [proofs].

// byWatchdog appears in the fencing history in place of the node that did it, if the target's own watchdog did.
const byWatchdog = "watchdog"

// ownClient is the client of the fencings that the cluster itself has begun.
const ownClient = alerts.OwnClient

// fences carries out fencings. Every node runs devices; the DC also keeps the history and limits concurrent device calls.
type fences struct {
	name      string
	timing    lease.Timing
	clock     lease.Clock
	log       *slog.Logger
	store     fencesStore
	cib       func() *cib.CIB
	lastKnown func() *cib.CIB
	mode      func() pair.Mode

	fencer         Fencer
	power          *fencing.Switchboard
	peers          caller // a client of its own: a device may take long, and orders must not wait behind it
	proofs         proofs
	liveness       *liveness
	gateway        *gateway
	config         *configCache
	heartbeater    *heartbeater
	post           func(controller.Event) // to the driver
	alert          func(alerts.Event)
	recordEvent    func(command.Told)
	deferredEvents *wake.Queue[command.Told] // events that wait for a DC

	history fencing.History
	limiter fencing.Limiter
}

// lastIncarnationOfBoot returns the highest incarnation (run of the daemon) that a node can reach without a reboot. Fencing ends all such runs.
func (f *fences) lastIncarnationOfBoot(node string) uint64 {
	run := command.RecordOf(f.cib(), node).Incarnation
	if h, ok := f.heartbeater.heard.all()[node]; ok {
		run = h.incarnation
	}
	return run | (1<<controller.RestartBits - 1)
}

// fenceNode fences a node, records the result in the history, and returns it for the controller. The target is down only if
// done.OK is true; its late beats are then ignored. delegate is the node that ran the device.
func (f *fences) fenceNode(ctx context.Context, r fencing.Request, client, reason string) (done controller.FenceDone, delegate string) {
	if client == ownClient && r.Action != "on" { // the target may be silent because a user had it fenced: keep that reason
		reason = cmp.Or(command.RecordOf(f.cib(), r.Target).FenceRequest(), reason)
	}
	if client != ownClient || askedByUser(command.RecordOf(f.cib(), r.Target)) {
		r.Purpose = fencing.Requested
	}
	r.Reason = cmp.Or(reason, "an administrator asked for it")
	e := fencing.Event{Target: r.Target, Action: r.Action, Client: client, Origin: f.name, Reason: reason, Requested: time.Now()}
	end := f.history.Begin(e)
	done = controller.FenceDone{Target: r.Target, On: r.Action == "on", Run: f.lastIncarnationOfBoot(r.Target), By: alerts.By(e)}
	var proof *command.Fencing
	prove := f.proofs.BeginFencing(r.Target, proofSourceOf(client))
	defer func() { prove(proof) }()
	boot, heard := f.proofs.Heard(r.Target)
	heard = heard && !f.mode().Disconnected // a pair disconnects a moment before the peer's last heartbeat expires
	delegate, err := f.byDevices(ctx, f.lastKnown(), r)
	if errors.Is(err, fencing.ErrNoDevice) && r.Recheck != nil { // check that the target is still lost before using its watchdog
		err = cmp.Or(r.Recheck(ctx), err)
	}
	done.CalledOff = errors.Is(err, errBack)
	switch {
	case done.On:
	case err == nil: // only a device gives proof: a watchdog does not reset a machine that has stopped everything
		f.heartbeater.noteFenced(r.Target, done.Run)
		proof = &command.Fencing{At: time.Now(), Cause: r.Reason, By: done.By}
	case errors.Is(err, fencing.ErrNoDevice) && f.mode().Needs(r.Target):
		err = fmt.Errorf("%w; in a two-node cluster, only a device that cuts the power or resets the machine counts as fencing", err)
	case errors.Is(err, fencing.ErrNoDevice):
		if failure := f.fenceByWatchdog(ctx, r.Target); failure != nil {
			err = fmt.Errorf("%w. Watchdog fencing is not possible now: %w", err, failure)
		} else {
			delegate, err = byWatchdog, nil
		}
	}
	if client == ownClient && !done.On && ctx.Err() != nil && fencing.OnlyBecause(err, context.Cause(ctx)) {
		err = f.whyCancelled(ctx, r.Target, boot, heard)
		f.deferredEvents.Post(command.Told{Kind: string(api.EventFencing), Time: time.Now(), Nodes: []string{r.Target},
			Text: fmt.Sprintf("Fencing of %s (%s) was cancelled: %v", r.Target, r.Action, err)})
	}
	end(delegate, err, time.Now())
	done.OK = err == nil
	if !done.OK {
		done.Reason = err.Error()
		if ctx.Err() == nil && !done.CalledOff {
			f.alert(alerts.NotFenced(e, err, time.Now())) // the log has only successful fencings, and this node must report the others
		}
	}
	return done, delegate
}

// askedByUser reports whether "crm node fence" has marked a node.
func askedByUser(r command.NodeRecord) bool {
	return r.FenceRequest() != "" && r.Attribute(command.AttrTerminateFor) == ""
}

// whyCancelled says why the cluster has called a fencing off. boot and heard describe the target when the fencing began.
func (f *fences) whyCancelled(ctx context.Context, target string, boot uint64, heard bool) fencing.Cancelled {
	why := "the state of the cluster changed"
	switch newest, lately := f.proofs.Heard(target); {
	case boot != 0 && newest > boot:
		why = target + " rebooted and came back"
	case context.Cause(ctx) != context.Canceled: // only the end of a term has a cause
		why = f.name + " lost the DC role"
	case lately && !heard:
		why = target + " responded again"
	}
	return fencing.Cancelled(why + " before the fence device answered")
}

// writeDeferredEvents commits the events that arose while there was no DC, such as a cancelled fencing or a short outage.
func (f *fences) writeDeferredEvents(ctx context.Context) {
	for batch := range f.deferredEvents.Batches(ctx) {
		deadline := f.clock() + f.timing.NoProgressTimeout // wait for the peer: an event written without it would stay on this node
		wake.Until(ctx, f.timing.Beat, func() bool { return !f.mode().Disconnected || f.clock() > deadline })
		e := f.gateway.entry(command.KindTold)
		e.Ignorable, e.Told = true, batch
		if _, err := f.gateway.write(ctx, e); err != nil {
			for _, t := range batch {
				f.log.Info(t.Text)
			}
		}
	}
}

// fenceByWatchdog gives a node no more leases and waits until its watchdog has reset it.
func (f *fences) fenceByWatchdog(ctx context.Context, target string) error {
	if target == f.name {
		if err := f.store.HandOver(ctx); err != nil {
			return fmt.Errorf("%s is the DC and cannot use the watchdog to fence itself; another node must become DC first: %w", target, err)
		}
		return fmt.Errorf("the next DC will fence %s by watchdog", target)
	}
	if _, err := controller.WatchdogWait(f.cib(), target, time.Now()); err != nil {
		return err // fail early, so that the target does not lose its lease for nothing
	}
	term := f.store.DC().Term
	release := f.heartbeater.withholdLease(target)
	defer release()
	done := make(chan error, 1)
	f.post(controller.LeaseWithheld{Target: target, Caller: done})
	select {
	case err := <-done:
		if err == nil && f.store.LeaseEnd(term) <= f.clock() { // this node was paused, and is no longer DC
			return controller.ErrDeposed
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// deviceSetup reads the devices and levels for a target. This node is the first choice for running a device, then the others that are online.
func (f *fences) deviceSetup(c *cib.CIB, target string) (s fencing.Setup) {
	online := []string{f.name}
	for r := range command.Records(c) {
		if r.Name != f.name && r.Online {
			online = append(online, r.Name)
		}
	}
	f.config.with(c, func(v *effective.View) { s = fencing.Read(v, target, online) })
	s.StartedFirst(func(device, node string) bool { return command.RecordOf(c, node).History(device).Last().Running() })
	return s
}

// byDevices carries out a request with the configured devices.
func (f *fences) byDevices(ctx context.Context, c *cib.CIB, r fencing.Request) (delegate string, err error) {
	r.Timeout, r.Share = cmp.Or(r.Timeout, optionsOf(c).Span("stonith-timeout")), fencing.Share(f.name, r.Target)
	setup := f.deviceSetup(c, r.Target)
	if r.Action != "on" && f.mode().Needs(r.Target) {
		setup = setup.ByPower()
	}
	return fencing.Fence(ctx, setup, r, f.limiter.Around(f.runDevice))
}

// runDevice is a fencing.Runner: it uses the first of the device's nodes that can be reached and has the agent.
func (f *fences) runDevice(ctx context.Context, call fencing.Call) (resources.Result, string) {
	call = call.WithBoot(f.newestBoot)
	tried := resources.Result{Status: resources.StatusNoFenceDevice, Reason: "no online node can run this fence device"}
	for _, node := range call.Device.Nodes {
		var res resources.Result
		if node == f.name {
			res = f.runToCompletion(ctx, call)
		} else if err := f.peers.call(ctx, node, "/rpc/fence?reason="+url.QueryEscape(call.Reason), call, &res); err != nil {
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

// runForDC runs a device at the DC's request. If the DC is the target and this node's peer, this node also records the proof,
// because nobody else will learn of the success.
func (f *fences) runForDC(ctx context.Context, call fencing.Call) resources.Result {
	if !f.mode().Needs(call.Target) || !f.deviceSetup(f.cib(), call.Target).Suffices(call) {
		return f.runLocally(ctx, call)
	}
	ctx, release := f.proofs.Outlast(ctx, call.Target)
	defer release()
	reason := cmp.Or(command.RecordOf(f.cib(), call.Target).FenceRequest(), call.Reason, "it was the DC, and ordered its own fencing")
	e := fencing.Event{Target: call.Target, Action: call.Action, Client: ownClient, Origin: call.Target, Reason: reason, Requested: time.Now()}
	prove := f.proofs.BeginFencing(call.Target, proofSourceOf(ownClient))
	res := f.runToCompletion(ctx, call)
	if !fencing.HasFenced(ctx, call, res, f.runDevice) {
		prove(nil)
		return res
	}
	f.addToHistory(e, f.name, nil)
	prove(&command.Fencing{At: time.Now(), Cause: reason, By: alerts.By(e)})
	return res
}

// runLocally runs a device on this node.
func (f *fences) runLocally(ctx context.Context, call fencing.Call) resources.Result {
	if f.fencer == nil {
		return resources.Result{Status: resources.StatusNotInstalled, Reason: "this node cannot run fence devices"}
	}
	return f.power.Use(ctx, call)
}

// runAgent runs a fence agent once.
func (f *fences) runAgent(ctx context.Context, call fencing.Call) resources.Result {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	res := f.fencer.Fence(ctx, call)
	private := status.RecordedMarks(f.lastKnown().Root(), nil) // fencing must not wait for an agent's metadata
	res = redact.Result(res, redact.Among(call.Device.Params, private(resources.AgentID{Class: resources.ClassStonith, Type: call.Device.Agent})))
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		res = res.Late(call.Timeout, "stonith-timeout, or the device's "+call.TimeoutParam())
	}
	return res
}
