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

// This file carries out a fencing: it switches a node off or reboots it, so that its resources may start elsewhere. It
// runs the fence device here or on another node. If there is no device, it waits until the target's watchdog has reset
// the target. Only a reported success counts, never silence.
//
// Normally the DC, the elected coordinator, fences. In a two-node cluster (a pair) the survivor does, and a success is
// also the proof that lets it take over from its peer; see [proofs]. Rules P1, P2... are in crm/control/pair/DESIGN.md.

const (
	// ownClient appears in the fencing history in place of a user, if the cluster itself has begun the fencing.
	ownClient = alerts.OwnClient
	// byWatchdog appears there in place of the node that ran the device, if the target's own watchdog did the work.
	byWatchdog = "watchdog"
)

// fences carries out fencings. Every node runs devices; the DC also keeps the history and limits concurrent calls.
type fences struct {
	name      string
	timing    lease.Timing
	clock     lease.Clock
	log       *slog.Logger
	store     fencesStore
	cib       func() *cib.CIB  // the cluster's configuration and status
	lastKnown func() *cib.CIB  // the same, also if this node has read its log but has no quorum to apply it
	mode      func() pair.Mode // what the rules for a pair demand now

	fencer         Fencer               // runs agents on this node; nil if it cannot
	power          *fencing.Switchboard // turns a call into runs of the agent, such as "off" and then "on"
	peers          caller               // a client of its own: a device may take long, and orders must not wait for it
	proofs         proofs               // takes the proof that the peer of a pair is off
	liveness       *liveness            // probes whether a lost node still answers
	gateway        *gateway
	config         *configCache
	heartbeater    *heartbeater
	post           func(controller.Event) // hands an event to the DC's controller
	alert          func(alerts.Event)
	recordEvent    func(command.Told)        // adds an event to the cluster's history
	deferredEvents *wake.Queue[command.Told] // events that wait for a DC

	history fencing.History
	limiter fencing.Limiter // limits the calls that a device gets at once
}

// fenceNode fences a node, records the result in the history, and returns it for the controller. The target is down
// only if done.OK is true. client is the user who asks, or ownClient. delegate is the node that ran the device.
func (f *fences) fenceNode(
	ctx context.Context, r fencing.Request, client, reason string,
) (done controller.FenceDone, delegate string) {
	switchesOn := r.Action == "on"
	clusterFencesOff := client == ownClient && !switchesOn // the cluster's own "off" or "reboot"
	if clusterFencesOff {
		// The target may be silent because a user had it fenced. Keep that reason.
		reason = cmp.Or(command.RecordOf(f.cib(), r.Target).FenceRequest(), reason)
	}
	if client != ownClient || askedByUser(command.RecordOf(f.cib(), r.Target)) {
		r.Purpose = fencing.Requested
	}
	r.Reason = cmp.Or(reason, "an administrator asked for it")

	event := fencing.Event{
		Target: r.Target, Action: r.Action, Client: client, Origin: f.name, Reason: reason, Requested: time.Now(),
	}
	recordOutcome := f.history.Begin(event)
	done = controller.FenceDone{
		Target: r.Target, On: switchesOn, Run: f.lastIncarnationOfBoot(r.Target), By: alerts.By(event),
	}
	// A pair must know when a fencing of the peer begins, and whether it ends with proof that the peer is off.
	var proof *command.Fencing // stays nil unless a device succeeds
	submitProof := f.proofs.BeginFencing(r.Target, proofSourceOf(client))
	defer func() { submitProof(proof) }()
	contactBefore := f.contactWith(r.Target) // to explain a cancellation

	delegate, err := f.fenceByDevices(ctx, f.lastKnown(), r)
	if errors.Is(err, fencing.ErrNoDevice) && r.Recheck != nil { // use the watchdog only if the target is still lost
		err = cmp.Or(r.Recheck(ctx), err)
	}
	done.CalledOff = errors.Is(err, errBack) // the target has responded again in time
	switch {
	case switchesOn: // that proves nothing, and no watchdog can do it
	case err == nil:
		// A device has succeeded. Only that is proof: a watchdog does not reset a machine that has stopped everything.
		f.heartbeater.noteFenced(r.Target, done.Run) // late heartbeats of the fenced boot are ignored from now on
		proof = &command.Fencing{At: time.Now(), Cause: r.Reason, By: done.By}
	case errors.Is(err, fencing.ErrNoDevice):
		if err = f.fenceWithoutDevice(ctx, r.Target, err); err == nil {
			delegate = byWatchdog
		}
	}
	if clusterFencesOff && wasOnlyCancelled(ctx, err) {
		err = f.whyCancelled(ctx, r.Target, contactBefore)
		f.deferEvent(r.Target, fmt.Sprintf("Fencing of %s (%s) was cancelled: %v", r.Target, r.Action, err))
	}

	recordOutcome(delegate, err, time.Now())
	if err == nil {
		done.OK = true
		return done, delegate
	}
	done.Reason = err.Error()
	if ctx.Err() == nil && !done.CalledOff {
		f.alert(alerts.NotFenced(event, err, time.Now())) // only successes are replicated, so no other node knows
	}
	return done, delegate
}

// isPairPeer reports whether node is the other machine of a pair, and this one cannot commit without its vote.
func (f *fences) isPairPeer(node string) bool { return f.mode().Needs(node) }

// askedByUser reports whether "crm node fence" has marked a node.
func askedByUser(record command.NodeRecord) bool {
	nodeAskedItself := record.Attribute(command.AttrTerminateFor) != "" // only then that attribute has a reason
	return record.FenceRequest() != "" && !nodeAskedItself
}

// lastIncarnationOfBoot returns the highest incarnation (number of a run of the daemon) that a node can reach without a
// reboot. A fencing ends all runs up to that one.
func (f *fences) lastIncarnationOfBoot(node string) uint64 {
	incarnation := command.RecordOf(f.cib(), node).Incarnation
	if info, ok := f.heartbeater.heard.all()[node]; ok { // its heartbeats are newer than the CIB
		incarnation = info.incarnation
	}
	const maxRestarts = 1<<controller.RestartBits - 1 // the low bits count the restarts within a boot
	return incarnation | maxRestarts
}

// fenceByDevices carries out a request with the devices that are configured in c.
func (f *fences) fenceByDevices(ctx context.Context, c *cib.CIB, r fencing.Request) (delegate string, err error) {
	r.Timeout = cmp.Or(r.Timeout, optionsOf(c).Span("stonith-timeout"))
	r.Share = fencing.Share(f.name, r.Target) // two nodes that fence each other get different parts of the random delay
	setup := f.deviceSetup(c, r.Target)
	if r.Action != "on" && f.isPairPeer(r.Target) {
		setup = setup.ByPower() // in a pair, a device that only blocks storage is no proof (rule P3)
	}
	return fencing.Fence(ctx, setup, r, f.limiter.Around(f.runDevice))
}

// deviceSetup reads the fence devices and levels for a target. This node is the first choice for running a device, then
// the others that are online. If a device's parameters differ by node, those of a node where it is started come first.
func (f *fences) deviceSetup(c *cib.CIB, target string) (setup fencing.Setup) {
	online := []string{f.name}
	for record := range command.Records(c) {
		if record.Name != f.name && record.Online {
			online = append(online, record.Name)
		}
	}
	f.config.with(c, func(v *effective.View) { setup = fencing.Read(v, target, online) })
	setup.StartedFirst(func(device, node string) bool {
		return command.RecordOf(c, node).History(device).Last().Running()
	})
	return setup
}

// runDevice is a [fencing.Runner]. It uses the first of the device's nodes that can be reached and has the agent.
func (f *fences) runDevice(ctx context.Context, call fencing.Call) (result resources.Result, delegate string) {
	call = call.WithBoot(f.newestBoot) // sbd, which fences through a shared disk, must know the target's boot
	result = resources.Result{Status: resources.StatusNoFenceDevice, Reason: "no online node can run this fence device"}
	for _, node := range call.Device.Nodes {
		result = f.runDeviceOn(ctx, node, call)
		if result.Status != resources.StatusNotInstalled && result.Status != resources.StatusNotConnected {
			return result, node
		}
	}
	return result, ""
}

// runDeviceOn runs a device on one node. Another node answers with runForDC.
func (f *fences) runDeviceOn(ctx context.Context, node string, call fencing.Call) (result resources.Result) {
	if node == f.name {
		return f.runToCompletion(ctx, call)
	}
	if err := f.peers.call(ctx, node, "/rpc/fence?reason="+url.QueryEscape(call.Reason), call, &result); err != nil {
		return resources.Result{Status: resources.StatusNotConnected, Reason: err.Error()}
	}
	return result
}

// runForDC runs a device at the DC's request. In a pair, the target may be the DC itself, which will not live to see
// the success. If this one call is enough to switch it off, this node therefore records the fencing and the proof.
func (f *fences) runForDC(ctx context.Context, call fencing.Call) resources.Result {
	provesPeerOff := f.isPairPeer(call.Target) && f.deviceSetup(f.cib(), call.Target).Suffices(call)
	if !provesPeerOff {
		return f.runLocally(ctx, call)
	}
	// The request ends when its sender loses power, but the fencing must go on.
	ctx, release := f.proofs.Outlast(ctx, call.Target)
	defer release()
	requested := command.RecordOf(f.cib(), call.Target).FenceRequest()
	event := fencing.Event{
		Target: call.Target, Action: call.Action, Client: ownClient, Origin: call.Target, Requested: time.Now(),
		Reason: cmp.Or(requested, call.Reason, "it was the DC, and ordered its own fencing"),
	}
	submitProof := f.proofs.BeginFencing(call.Target, proofSourceOf(ownClient))
	result := f.runToCompletion(ctx, call)
	if !fencing.HasFenced(ctx, call, result, f.runDevice) {
		submitProof(nil) // the attempt is over, without proof
		return result
	}
	f.addToHistory(event, f.name, nil)
	submitProof(&command.Fencing{At: time.Now(), Cause: event.Reason, By: alerts.By(event)})
	return result
}

// runLocally runs a device on this node.
func (f *fences) runLocally(ctx context.Context, call fencing.Call) resources.Result {
	if f.fencer == nil {
		return resources.Result{Status: resources.StatusNotInstalled, Reason: "this node cannot run fence devices"}
	}
	return f.power.Use(ctx, call)
}

// runAgent runs a fence agent once, and removes the device's secrets from its output.
func (f *fences) runAgent(ctx context.Context, call fencing.Call) resources.Result {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	result := f.fencer.Fence(ctx, call)
	// The CIB says which parameters are secret. The agent's metadata would too, but fencing must not wait for that.
	privateParams := status.RecordedMarks(f.lastKnown().Root(), nil)
	agent := resources.AgentID{Class: resources.ClassStonith, Type: call.Device.Agent}
	result = redact.Result(result, redact.Among(call.Device.Params, privateParams(agent)))
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		result = result.Late(call.Timeout, "stonith-timeout, or the device's "+call.TimeoutParam())
	}
	return result
}

// fenceWithoutDevice falls back on the target's watchdog. If that does not work, it adds the reason to noDevice.
func (f *fences) fenceWithoutDevice(ctx context.Context, target string, noDevice error) error {
	if f.isPairPeer(target) { // in a pair, a watchdog is no proof (rule P3)
		return fmt.Errorf("%w; in a two-node cluster, "+
			"only a device that cuts the power or resets the machine counts as fencing", noDevice)
	}
	if err := f.fenceByWatchdog(ctx, target); err != nil {
		return fmt.Errorf("%w. Watchdog fencing is not possible now: %w", noDevice, err)
	}
	return nil
}

// fenceByWatchdog gives a node no more leases, and waits until its watchdog has reset it for the lack of one.
func (f *fences) fenceByWatchdog(ctx context.Context, target string) error {
	if target == f.name {
		if err := f.store.HandOver(ctx); err != nil {
			return fmt.Errorf("%s is the DC and cannot use the watchdog to fence itself; "+
				"another node must become DC first: %w", target, err)
		}
		return fmt.Errorf("the next DC will fence %s by watchdog", target)
	}
	if _, err := controller.WatchdogWait(f.cib(), target, time.Now()); err != nil {
		return err // fail early, so that the target does not lose its lease for nothing
	}
	term := f.store.DC().Term
	release := f.heartbeater.withholdLease(target)
	defer release()
	done := make(chan error, 1) // the controller times the wait, and answers here
	f.post(controller.LeaseWithheld{Target: target, Caller: done})
	select {
	case err := <-done:
		if err == nil && f.store.LeaseEnd(term) <= f.clock() { // its right to act as DC has ended
			return controller.ErrDeposed // this node was paused, and another DC may have given the target a lease
		}
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// peerContact is what the heartbeats of a pair say about the target of a fencing.
type peerContact struct {
	boot  uint64 // the number of its newest boot; 0 if unknown
	heard bool   // it is the peer, and was heard lately
}

func (f *fences) contactWith(target string) peerContact {
	boot, heard := f.proofs.Heard(target)
	// A pair gives its peer up (Disconnected) a moment before the last heartbeat is too old. That counts as silence.
	return peerContact{boot: boot, heard: heard && !f.mode().Disconnected}
}

// wasOnlyCancelled reports whether a fencing has ended because ctx did, and no device has failed by itself.
func wasOnlyCancelled(ctx context.Context, err error) bool {
	return ctx.Err() != nil && fencing.OnlyBecause(err, context.Cause(ctx))
}

// whyCancelled says why the cluster has called a fencing off. before describes the target when the fencing began.
func (f *fences) whyCancelled(ctx context.Context, target string, before peerContact) fencing.Cancelled {
	boot, heard := f.proofs.Heard(target)
	why := "the state of the cluster changed"
	switch { // the first cause that applies explains the later ones
	case before.boot != 0 && boot > before.boot:
		why = target + " rebooted and came back"
	case context.Cause(ctx) != context.Canceled: // only the end of the time as DC has a cause of its own
		why = f.name + " lost the DC role"
	case heard && !before.heard:
		why = target + " responded again"
	}
	return fencing.Cancelled(why + " before the fence device answered")
}

// deferEvent queues an event about the fencing of a node, to be written when there is a DC.
func (f *fences) deferEvent(target, text string) {
	f.deferredEvents.Post(command.Told{
		Kind: string(api.EventFencing), Time: time.Now(), Nodes: []string{target}, Text: text,
	})
}

// writeDeferredEvents commits the events that arose while there was no DC, such as a cancelled fencing or a short
// outage. It logs those that it cannot commit.
func (f *fences) writeDeferredEvents(ctx context.Context) {
	for batch := range f.deferredEvents.Batches(ctx) {
		// Wait a while for the peer of a pair: an event that is written without it would stay on this node.
		deadline := f.clock() + f.timing.NoProgressTimeout
		wake.Until(ctx, f.timing.Beat, func() bool { return !f.mode().Disconnected || f.clock() > deadline })
		if _, err := f.gateway.write(ctx, f.gateway.eventsEntry(batch)); err != nil {
			for _, event := range batch {
				f.log.Info(event.Text)
			}
		}
	}
}
