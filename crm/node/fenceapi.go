package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/service/alerts"
)

// This file answers the API's requests about fencing: to fence a node, to confirm that it is off, and to list devices
// and past fencings. Normally the DC (the elected coordinator) answers them, and other nodes forward them to it.
//
// A two-node cluster (a pair) has no DC after losing a node, so the surviving machine answers itself. A fencing or a
// confirmation is its proof that the peer is off. It then takes over: it continues as the only raft voter.

// Fence fences a node and returns when that is done or has failed.
func (f *fences) Fence(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	r.Action = cmp.Or(r.Action, "reboot")
	if r.Action != "on" && f.needsProofThatOff(r.Target) {
		return f.fencePeer(ctx, r)
	}
	if r.Correction != nil { // the user overrides a device's parameters; see acceptCorrection
		return api.FenceEvent{}, apiErrorf(api.CodeUsage, "a device can be corrected for one fencing only while "+
			"a pair waits for that node: change the device's configuration instead")
	}
	local := func() (api.FenceEvent, error) {
		if event, ok := f.recentFencing(r); ok {
			return event, nil
		}
		return f.fenceOnRequest(ctx, r, fencing.Correction{})
	}
	remote := func(ctx context.Context, dc *api.Client) (api.FenceEvent, error) { return dc.Fence(ctx, r) }
	return askDC(ctx, f.gateway, local, remote)
}

// needsProofThatOff reports whether node is the lost peer of a pair, from which this machine must yet take over.
func (f *fences) needsProofThatOff(node string) bool {
	mode := f.mode()
	_, heard := f.proofs.Heard(node)
	runsWithoutPeer := mode.Scope != nil // Scope says what a machine may run on its own
	peerIsLost := runsWithoutPeer || !heard
	waitsForThisPeer := mode.Waits && mode.Needs(node)
	return waitsForThisPeer && peerIsLost
}

// fencePeer fences the lost peer of a pair, and returns when this machine has taken over.
func (f *fences) fencePeer(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	if event, ok := f.recentFencing(r); ok {
		return event, nil
	}
	correction, err := f.acceptCorrection(ctx, r)
	if err != nil {
		return api.FenceEvent{}, err
	}
	event, err := f.fenceOnRequest(ctx, r, correction)
	if err != nil {
		return event, err
	}
	return event, asAPIError(f.proofs.AwaitAlone(ctx))
}

// acceptCorrection validates and records a correction: an override of a device's parameters for one fencing. Only root
// may make one, because a changed address would get the device's secrets.
func (f *fences) acceptCorrection(ctx context.Context, r api.FenceRequest) (c fencing.Correction, err error) {
	if r.Correction == nil {
		return c, nil
	}
	sender := api.PeerFrom(ctx)
	if !sender.LocalRoot() {
		return c, apiErrorf(api.CodePrivilege, "user %s may not correct a fence device: run as root", sender.User)
	}
	c = fencing.Correction(*r.Correction)
	if c.Device, err = c.DeviceIn(f.deviceSetup(f.lastKnown(), r.Target), r.Target); err != nil {
		return c, apiErrorf(api.CodeUsage, "%v", err)
	}
	did := fmt.Sprintf("replaced %s of fence device %s for one fencing", strings.Join(c.Names(), ", "), c.Device)
	f.recordOrDefer(userEvent(ctx, r.Target, did))
	return c, nil
}

// recentFencing finds a successful fencing that is recent enough to skip the request (stonith_admin --tolerance).
func (f *fences) recentFencing(r api.FenceRequest) (api.FenceEvent, bool) {
	for _, event := range f.history.List(r.Target) {
		didTheSame := event.State == fencing.Success && event.Action == r.Action
		isRecent := r.Tolerance > 0 && time.Since(event.Completed) <= r.Tolerance.Duration()
		if didTheSame && isRecent {
			return event, true
		}
	}
	return api.FenceEvent{}, false
}

// fenceOnRequest fences a node for a user, and records the request and any failure as events.
func (f *fences) fenceOnRequest(ctx context.Context, r api.FenceRequest, c fencing.Correction) (api.FenceEvent, error) {
	user := api.PeerFrom(ctx).User
	asked := fmt.Sprintf("asked for node %s to be fenced (%s)", r.Target, r.Action)
	f.recordOrDefer(userEvent(ctx, r.Target, asked))
	fenceCtx, release := f.proofs.Outlast(ctx, r.Target) // the fencing of a peer outlives the request
	defer release()
	request := fencing.Request{
		Target: r.Target, Action: r.Action, Timeout: r.Timeout.Duration(), Delay: r.Delay.Duration(), Correction: c,
	}
	done, delegate := f.fenceNode(fenceCtx, request, user, r.Reason)
	if !done.OK {
		failure := userEvent(ctx, r.Target, asked+", but fencing failed: "+done.Reason)
		failure.Warning = true
		f.recordOrDefer(failure)
		return api.FenceEvent{}, &api.Error{Code: api.CodeError, Message: done.Reason}
	}
	f.post(done) // the DC's controller can now recover the target's resources
	return api.FenceEvent{
		Target: r.Target, Action: r.Action, State: fencing.Success, Delegate: delegate,
		Client: user, Origin: f.name, Reason: r.Reason, Completed: time.Now(),
	}, nil
}

// ConfirmFence records an administrator's statement that a node is off, unless the node shows a sign of life. Both the
// node that receives the request and the DC probe the target, because a network fault may hide it from one of them.
func (f *fences) ConfirmFence(ctx context.Context, target string) error {
	if err := f.refuseIfAlive(ctx, target); err != nil { // this takes seconds, so the state is read only afterwards
		return err
	}
	event := fencing.Event{
		Target: target, Action: "off", Client: api.PeerFrom(ctx).User, Origin: f.name,
		Reason: command.ConfirmedByHand, Requested: time.Now(),
	}
	if f.isPairPeer(target) {
		return f.confirmPeer(ctx, event)
	}
	if err := f.refuseMistakenPeer(target); err != nil {
		return err
	}
	local := func() (struct{}, error) { return struct{}{}, f.confirmAsDC(ctx, event) }
	remote := func(ctx context.Context, dc *api.Client) (struct{}, error) {
		return struct{}{}, dc.ConfirmFence(ctx, target)
	}
	_, err := askDC(ctx, f.gateway, local, remote)
	return err
}

// refuseIfAlive returns an error if a node responds, or if the peer of a pair answers for a virtual IP.
func (f *fences) refuseIfAlive(ctx context.Context, target string) error {
	canProbe := target != f.name && f.gateway.fabric.Peer(target).Addr() != ""
	if canProbe && f.liveness.answersNow(ctx, target) {
		return errStillResponding(target)
	}
	if claim, inUse := f.proofs.PeersAddress(ctx, target); inUse {
		return apiErrorf(api.CodeUnsafe, "node %s is not down: %s still answers for the virtual IP %s; "+
			"power that machine off first, then confirm again", target, claim.MAC, claim.IP)
	}
	if ctx.Err() != nil { // the probe was cut short, so the target's silence proves nothing
		return asAPIError(context.Cause(ctx))
	}
	return nil
}

func errStillResponding(node string) error {
	return apiErrorf(api.CodeUnsafe,
		"node %s is still responding, so it is not down: power it off first, then confirm again", node)
}

// refuseMistakenPeer returns an error if the administrator of a pair has named this machine, or an unknown one.
func (f *fences) refuseMistakenPeer(target string) error {
	peer := f.mode().Needed // "" unless this is a pair that needs both votes
	if target == f.name && peer != "" {
		return apiErrorf(api.CodeUnsafe, "node %s is this machine; the node that does not respond is %s: "+
			"make sure that it is off, then confirm %[2]s", target, peer)
	}
	waiting := refuseWaiting(f.mode()) // not nil while the pair waits for the peer; it says what to do
	if waiting != nil && !slices.Contains(command.NodeNames(f.cib()), target) {
		return apiErrorf(api.CodeNoSuch, "node %s is not the other node of this pair. %v", target, waiting)
	}
	return nil
}

// confirmPeer accepts a confirmation as proof that the peer is off, and returns when this machine has taken over.
func (f *fences) confirmPeer(ctx context.Context, event fencing.Event) error {
	if _, heard := f.proofs.Heard(event.Target); heard {
		return errStillResponding(event.Target)
	}
	// The confirmation is handed in as a fencing that succeeds at once.
	submitProof := f.proofs.BeginFencing(event.Target, proofSourceOf(event.Client))
	submitProof(&command.Fencing{At: event.Requested, Cause: event.Reason, By: alerts.By(event)})
	err := f.proofs.AwaitAlone(ctx)
	f.recordConfirmation(ctx, event, err)
	return asAPIError(err)
}

// confirmAsDC hands a confirmation to the controller, which treats it like a successful fencing.
func (f *fences) confirmAsDC(ctx context.Context, event fencing.Event) error {
	target := event.Target
	if !slices.Contains(command.NodeNames(f.cib()), target) {
		return apiErrorf(api.CodeNoSuch, "node %s is not in this cluster", target)
	}
	if !f.heartbeater.isSilent(target) {
		return errStillResponding(target)
	}
	f.recordConfirmation(ctx, event, nil)
	f.heartbeater.noteFenced(target, f.lastIncarnationOfBoot(target))
	f.post(controller.FenceDone{Target: target, OK: true, Reason: event.Reason, By: alerts.By(event)})
	return nil
}

// recordConfirmation adds a confirmation to the fencing history and, unless it has failed, to the cluster's events.
func (f *fences) recordConfirmation(ctx context.Context, event fencing.Event, failure error) {
	f.addToHistory(event, "a human", failure)
	if failure == nil {
		f.recordOrDefer(userEvent(ctx, event.Target, fmt.Sprintf("confirmed that node %s is off", event.Target)))
	}
}

// addToHistory adds a finished fencing to the fencing history. delegate is who carried it out.
func (f *fences) addToHistory(event fencing.Event, delegate string, err error) {
	recordOutcome := f.history.Begin(event)
	recordOutcome(delegate, err, time.Now())
}

// userEvent makes an event that says what the user of a request did. target may be empty.
func userEvent(ctx context.Context, target, did string) command.Told {
	sender := api.PeerFrom(ctx)
	event := command.Told{
		Kind: string(api.EventFencing), Time: time.Now(), User: sender.User, Text: sender.Called() + " " + did,
	}
	if target != "" {
		event.Nodes = []string{target}
	}
	return event
}

// recordOrDefer records an event. While a pair has no DC to write it, it queues the event until there is one.
func (f *fences) recordOrDefer(event command.Told) {
	if waitsAlone(f.mode()) {
		f.deferredEvents.Post(event)
		return
	}
	f.recordEvent(event)
}

// FenceHistory lists the fencings of target, or of all nodes if target is "".
func (f *fences) FenceHistory(ctx context.Context, target string) ([]api.FenceEvent, error) {
	local := func() ([]api.FenceEvent, error) {
		return append([]api.FenceEvent{}, f.history.List(target)...), nil // never nil, so that the JSON is a list
	}
	if waitsAlone(f.mode()) { // a machine of a pair without its peer has no DC to ask
		return local()
	}
	remote := func(ctx context.Context, dc *api.Client) ([]api.FenceEvent, error) {
		return dc.FenceHistory(ctx, target)
	}
	return askDC(ctx, f.gateway, local, remote)
}

// ForgetFenceHistory deletes the fencings of target, or of all nodes if target is "".
func (f *fences) ForgetFenceHistory(ctx context.Context, target string) error {
	local := func() (struct{}, error) {
		f.history.Forget(target)
		f.recordOrDefer(userEvent(ctx, target, "deleted the fencing history of "+cmp.Or(target, "all nodes")))
		return struct{}{}, nil
	}
	remote := func(ctx context.Context, dc *api.Client) (struct{}, error) {
		return struct{}{}, dc.ForgetFenceHistory(ctx, target)
	}
	_, err := askDC(ctx, f.gateway, local, remote)
	return err
}

// FenceDevices lists the devices that may be able to fence target, or all devices if target is "".
func (f *fences) FenceDevices(_ context.Context, target string) ([]api.FenceDevice, error) {
	c := f.lastKnown()
	setup := f.deviceSetup(c, target)
	levelOf := map[string]int{} // by device; 0 if no fencing level names it
	for _, level := range setup.Levels {
		for _, id := range level.Devices {
			levelOf[id] = level.Index
		}
	}
	out := []api.FenceDevice{}
	for _, device := range setup.Devices {
		cannotFence := target != "" && device.Knows(target) == fencing.No
		isInLevel := levelOf[device.ID] != 0 // a fencing level names its devices explicitly
		if cannotFence && !isInLevel {
			continue
		}
		// A device whose parameters differ between nodes is in the setup several times in a row. It is listed once.
		if len(out) == 0 || out[len(out)-1].Name != device.ID {
			out = append(out, api.FenceDevice{
				Name: device.ID, Agent: "stonith:" + device.Agent, Level: levelOf[device.ID],
			})
		}
		listed := &out[len(out)-1]
		for _, name := range command.NodeNames(c) {
			if device.Knows(name) == fencing.Yes && !slices.Contains(listed.Targets, name) {
				listed.Targets = append(listed.Targets, name)
			}
		}
	}
	return out, nil
}
