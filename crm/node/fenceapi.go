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

// This file answers the API's requests about fencing. Normally the DC answers them, and other nodes forward them to it. A
// two-node cluster (a pair) has no DC after losing a node, so the surviving machine answers itself. A successful fencing is its
// proof that the peer is off, and it then takes over: it continues as the only raft voter.

// Fence fences a node and returns when that is done or has failed.
func (f *fences) Fence(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	r.Action = cmp.Or(r.Action, "reboot")
	switch {
	case r.Action != "on" && f.awaitsProof(r.Target):
		return f.fencePeer(ctx, r)
	case r.Correction != nil:
		return api.FenceEvent{}, &api.Error{Code: api.CodeUsage,
			Message: "a device can be corrected for one fencing only while a pair waits for that node: change the device's configuration instead"}
	}
	return askDC(ctx, f.gateway, func() (api.FenceEvent, error) {
		if e, ok := f.recentFencing(r); ok {
			return e, nil
		}
		return f.fenceOnRequest(ctx, r, fencing.Correction{})
	}, func(ctx context.Context, dc *api.Client) (api.FenceEvent, error) { return dc.Fence(ctx, r) })
}

// awaitsProof reports whether node is the lost peer of this machine, which cannot take over until the peer is proven off.
func (f *fences) awaitsProof(node string) bool {
	mode := f.mode()
	_, heard := f.proofs.Heard(node)
	runsWithoutPeer := mode.Scope != nil
	return mode.Waits && mode.Needs(node) && (runsWithoutPeer || !heard)
}

// fencePeer fences the lost peer of a pair, and returns when this machine has taken over.
func (f *fences) fencePeer(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	if e, ok := f.recentFencing(r); ok {
		return e, nil
	}
	correction, err := f.correction(ctx, r)
	if err != nil {
		return api.FenceEvent{}, err
	}
	e, err := f.fenceOnRequest(ctx, r, correction)
	if err != nil {
		return e, err
	}
	return e, asAPIError(f.proofs.AwaitAlone(ctx))
}

// correction validates a request's one-time override of device parameters. Only root may make one, because a changed
// address would get the device's secrets.
func (f *fences) correction(ctx context.Context, r api.FenceRequest) (c fencing.Correction, err error) {
	if r.Correction == nil {
		return c, nil
	}
	caller := api.PeerFrom(ctx)
	if !caller.LocalRoot() {
		return c, &api.Error{Code: api.CodePrivilege, Message: fmt.Sprintf("user %s may not correct a fence device: run as root", caller.User)}
	}
	c = fencing.Correction(*r.Correction)
	if c.Device, err = c.DeviceIn(f.deviceSetup(f.lastKnown(), r.Target), r.Target); err != nil {
		return c, &api.Error{Code: api.CodeUsage, Message: err.Error()}
	}
	f.recordUserEvent(ctx, r.Target, false, fmt.Sprintf("replaced %s of fence device %s for one fencing", strings.Join(c.Names(), ", "), c.Device))
	return c, nil
}

// recentFencing implements stonith_admin --tolerance: it finds a successful fencing that is recent enough to skip the request.
func (f *fences) recentFencing(r api.FenceRequest) (api.FenceEvent, bool) {
	for _, e := range f.history.List(r.Target) {
		if r.Tolerance > 0 && e.State == fencing.Success && e.Action == r.Action && time.Since(e.Completed) <= r.Tolerance.Duration() {
			return e, true
		}
	}
	return api.FenceEvent{}, false
}

// fenceOnRequest fences a node for a user, and records the request and any failure as events.
func (f *fences) fenceOnRequest(ctx context.Context, r api.FenceRequest, correction fencing.Correction) (api.FenceEvent, error) {
	user := api.PeerFrom(ctx).User
	f.recordUserEvent(ctx, r.Target, false, fmt.Sprintf("asked for node %s to be fenced (%s)", r.Target, r.Action))
	lasting, release := f.proofs.Outlast(ctx, r.Target)
	defer release()
	request := fencing.Request{Target: r.Target, Action: r.Action, Timeout: r.Timeout.Duration(), Delay: r.Delay.Duration(), Correction: correction}
	done, delegate := f.fenceNode(lasting, request, user, r.Reason)
	if !done.OK {
		f.recordUserEvent(ctx, r.Target, true, fmt.Sprintf("asked for node %s to be fenced (%s), but fencing failed: %s", r.Target, r.Action, done.Reason))
		return api.FenceEvent{}, &api.Error{Code: api.CodeError, Message: done.Reason}
	}
	f.post(done)
	return api.FenceEvent{Target: r.Target, Action: r.Action, State: fencing.Success, Delegate: delegate,
		Client: user, Origin: f.name, Reason: r.Reason, Completed: time.Now()}, nil
}

// ConfirmFence records an administrator's statement that a node is off. It refuses if the node still responds, or if the peer
// in a pair answers for a virtual IP. Both the node that receives the request and the DC probe the target, because a network fault
// may hide the target from one of them.
func (f *fences) ConfirmFence(ctx context.Context, target string) error {
	stillUp := &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s is still responding, so it is not down: power it off first, then confirm again", target)}
	isOther := target != f.name && f.gateway.fabric.Peer(target).Addr() != ""
	if isOther && f.liveness.answersNow(ctx, target) { // this takes seconds, so the state is read only afterwards
		return stillUp
	}
	if claim, inUse := f.proofs.PeersAddress(ctx, target); inUse {
		return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s is not down: %s still answers for the virtual IP %s; "+
			"power that machine off first, then confirm again", target, claim.MAC, claim.IP)}
	}
	if ctx.Err() != nil { // the probe was cut short, so the target's silence proves nothing
		return asAPIError(context.Cause(ctx))
	}
	e := fencing.Event{Target: target, Action: "off", Client: api.PeerFrom(ctx).User, Origin: f.name, Reason: command.ConfirmedByHand, Requested: time.Now()}
	confirmed := fmt.Sprintf("confirmed that node %s is off", target)
	if f.mode().Needs(target) { // the target is the peer in a pair: there is no DC, so this machine takes over
		if _, heard := f.proofs.Heard(target); heard {
			return stillUp
		}
		submitProof := f.proofs.BeginFencing(target, proofSourceOf(e.Client))
		submitProof(&command.Fencing{At: e.Requested, Cause: e.Reason, By: alerts.By(e)})
		err := f.proofs.AwaitAlone(ctx)
		f.addToHistory(e, "a human", err)
		if err == nil {
			f.recordUserEvent(ctx, target, false, confirmed)
		}
		return asAPIError(err)
	}
	if peer := f.mode().Needed; target == f.name && peer != "" {
		return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s is this machine; the node that does not respond is %s: make sure that it is off, then confirm %[2]s", target, peer)}
	}
	if waiting := refuseWaiting(f.mode()); waiting != nil && !slices.Contains(command.NodeNames(f.cib()), target) {
		return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("node %s is not the other node of this pair. %v", target, waiting)}
	}
	_, err := askDC(ctx, f.gateway, func() (struct{}, error) {
		if !slices.Contains(command.NodeNames(f.cib()), target) {
			return struct{}{}, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("node %s is not in this cluster", target)}
		}
		if !f.heartbeater.isSilent(target) {
			return struct{}{}, stillUp
		}
		f.addToHistory(e, "a human", nil)
		f.recordUserEvent(ctx, target, false, confirmed)
		f.heartbeater.noteFenced(target, f.lastIncarnationOfBoot(target))
		f.post(controller.FenceDone{Target: target, OK: true, Reason: e.Reason, By: alerts.By(e)})
		return struct{}{}, nil
	}, func(ctx context.Context, dc *api.Client) (struct{}, error) {
		return struct{}{}, dc.ConfirmFence(ctx, target)
	})
	return err
}

// addToHistory adds a finished fencing to the fencing history. delegate is who carried it out.
func (f *fences) addToHistory(e fencing.Event, delegate string, err error) {
	end := f.history.Begin(e)
	end(delegate, err, time.Now())
}

// recordUserEvent records an event that says what the user of a request did. target may be empty.
func (f *fences) recordUserEvent(ctx context.Context, target string, warning bool, did string) {
	p := api.PeerFrom(ctx)
	t := command.Told{Kind: string(api.EventFencing), Time: time.Now(), Warning: warning, User: p.User, Text: p.Called() + " " + did}
	if target != "" {
		t.Nodes = []string{target}
	}
	if waitsAlone(f.mode()) { // there is no DC to write the event, so queue it until there is one
		f.deferredEvents.Post(t)
		return
	}
	f.recordEvent(t)
}

func (f *fences) FenceHistory(ctx context.Context, target string) ([]api.FenceEvent, error) {
	if waitsAlone(f.mode()) {
		return append([]api.FenceEvent{}, f.history.List(target)...), nil
	}
	return askDC(ctx, f.gateway, func() ([]api.FenceEvent, error) {
		return append([]api.FenceEvent{}, f.history.List(target)...), nil
	}, func(ctx context.Context, dc *api.Client) ([]api.FenceEvent, error) {
		return dc.FenceHistory(ctx, target)
	})
}

func (f *fences) ForgetFenceHistory(ctx context.Context, target string) error {
	_, err := askDC(ctx, f.gateway, func() (struct{}, error) {
		f.history.Forget(target)
		f.recordUserEvent(ctx, target, false, "deleted the fencing history of "+cmp.Or(target, "all nodes"))
		return struct{}{}, nil
	}, func(ctx context.Context, dc *api.Client) (struct{}, error) {
		return struct{}{}, dc.ForgetFenceHistory(ctx, target)
	})
	return err
}

// FenceDevices lists the devices that may be able to fence target, or all devices if target is "".
func (f *fences) FenceDevices(_ context.Context, target string) ([]api.FenceDevice, error) {
	c := f.lastKnown()
	setup := f.deviceSetup(c, target)
	level := map[string]int{}
	for _, l := range setup.Levels {
		for _, id := range l.Devices {
			level[id] = l.Index
		}
	}
	out := []api.FenceDevice{}
	for _, d := range setup.Devices {
		if target != "" && d.Knows(target) == fencing.No && level[d.ID] == 0 {
			continue
		}
		if len(out) == 0 || out[len(out)-1].Name != d.ID {
			out = append(out, api.FenceDevice{Name: d.ID, Agent: "stonith:" + d.Agent, Level: level[d.ID]})
		}
		listed := &out[len(out)-1]
		for _, name := range command.NodeNames(c) {
			if d.Knows(name) == fencing.Yes && !slices.Contains(listed.Targets, name) {
				listed.Targets = append(listed.Targets, name)
			}
		}
	}
	return out, nil
}
