package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/command"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/service/alerts"
)

// This file answers the API's requests about fencing. The DC answers them; other nodes pass them on.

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
	return ask(ctx, f.gateway, func() (api.FenceEvent, error) {
		if e, ok := f.tolerated(r); ok {
			return e, nil
		}
		return f.fenceOnRequest(ctx, r, fencing.Correction{})
	}, func(ctx context.Context, dc *api.Client) (api.FenceEvent, error) { return dc.Fence(ctx, r) })
}

// awaitsProof reports whether a node is the peer of a pair that waits, so there is no other DC to ask.
func (f *fences) awaitsProof(node string) bool {
	r := f.mode()
	_, heard := f.proofs.Heard(node)
	return r.Waits && r.Needs(node) && (r.Scope != nil || !heard)
}

// fencePeer returns when this machine has gone alone.
func (f *fences) fencePeer(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	if e, ok := f.tolerated(r); ok {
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
	return e, failed(f.proofs.AwaitAlone(ctx))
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
	if c.Device, err = c.DeviceIn(f.setup(f.lastKnown(), r.Target), r.Target); err != nil {
		return c, &api.Error{Code: api.CodeUsage, Message: err.Error()}
	}
	f.note(ctx, r.Target, false, fmt.Sprintf("replaced %s of fence device %s for one fencing", strings.Join(c.Names(), ", "), c.Device))
	return c, nil
}

// tolerated finds a fencing that is recent enough for stonith_admin --tolerance. The target may be running again since.
func (f *fences) tolerated(r api.FenceRequest) (api.FenceEvent, bool) {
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
	f.note(ctx, r.Target, false, fmt.Sprintf("asked for node %s to be fenced (%s)", r.Target, r.Action))
	lasting, release := f.proofs.Outlast(ctx, r.Target)
	defer release()
	request := fencing.Request{Target: r.Target, Action: r.Action, Timeout: r.Timeout.Duration(), Delay: r.Delay.Duration(), Correction: correction}
	done, delegate := f.fenceNode(lasting, request, user, r.Reason)
	if !done.OK {
		f.note(ctx, r.Target, true, fmt.Sprintf("asked for node %s to be fenced (%s), but fencing failed: %s", r.Target, r.Action, done.Reason))
		return api.FenceEvent{}, &api.Error{Code: api.CodeError, Message: done.Reason}
	}
	f.post(done)
	return api.FenceEvent{Target: r.Target, Action: r.Action, State: fencing.Success, Delegate: delegate,
		Client: user, Origin: f.name, Reason: r.Reason, Completed: time.Now()}, nil
}

// ConfirmFence notes that, according to an administrator, a node is off. This is the only way to prove it without a
// fence device. Both the node that is asked and the DC try the target, because only one of them may reach it.
func (f *fences) ConfirmFence(ctx context.Context, target string) error {
	answers := &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s is still responding, so it is not down: power it off first, then confirm again", target)}
	isOther := target != f.name && f.gateway.fabric.Peer(target).Addr() != ""
	if isOther && f.liveness.answersNow(ctx, target) { // first, because the node may come back in that time
		return answers
	}
	if ctx.Err() != nil { // the node was not tried for long enough
		return failed(context.Cause(ctx))
	}
	e := fencing.Event{Target: target, Action: "off", Client: api.PeerFrom(ctx).User, Origin: f.name, Reason: command.ConfirmedByHand, Requested: time.Now()}
	confirmed := fmt.Sprintf("confirmed that node %s is off", target)
	if f.mode().Needs(target) { // there is no DC to ask
		if _, heard := f.proofs.Heard(target); heard {
			return answers
		}
		f.proofs.BeginFencing(target, sourceOf(e.Client))(&command.Fencing{At: e.Requested, Cause: e.Reason, By: alerts.By(e)})
		err := f.proofs.AwaitAlone(ctx)
		f.history.Begin(e)("a human", err, time.Now())
		if err == nil {
			f.note(ctx, target, false, confirmed)
		}
		return failed(err)
	}
	if r := f.mode(); target == f.name && r.Needed != "" {
		return &api.Error{Code: api.CodeUnsafe, Message: fmt.Sprintf("node %s is this machine; the node that does not respond is %s: make sure that it is off, then confirm %[2]s", target, r.Needed)}
	}
	if waiting := refuseWaiting(f.mode()); waiting != nil && !slices.Contains(command.NodeNames(f.cib()), target) {
		return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("node %s is not the other node of this pair. %v", target, waiting)}
	}
	_, err := ask(ctx, f.gateway, func() (struct{}, error) {
		if !slices.Contains(command.NodeNames(f.cib()), target) {
			return struct{}{}, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("node %s is not in this cluster", target)}
		}
		if !f.heartbeater.misses(target) {
			return struct{}{}, answers
		}
		f.history.Begin(e)("a human", nil, time.Now())
		f.note(ctx, target, false, confirmed)
		f.heartbeater.fenced(target, f.lastRun(target))
		f.post(controller.FenceDone{Target: target, OK: true, Reason: e.Reason, By: alerts.By(e)})
		return struct{}{}, nil
	}, func(ctx context.Context, dc *api.Client) (struct{}, error) {
		return struct{}{}, dc.ConfirmFence(ctx, target)
	})
	return err
}

// note writes into the cluster's history what the user of a request did. target may be empty.
func (f *fences) note(ctx context.Context, target string, warning bool, did string) {
	p := api.PeerFrom(ctx)
	t := command.Told{Kind: string(api.EventFencing), Time: time.Now(), Warning: warning, User: p.User, Text: p.Called() + " " + did}
	if target != "" {
		t.Nodes = []string{target}
	}
	if waitsAlone(f.mode()) { // this queue waits for a DC, or else logs the event
		f.deferredEvents.Post(t)
		return
	}
	f.recordEvent(t)
}

func (f *fences) FenceHistory(ctx context.Context, target string) ([]api.FenceEvent, error) {
	if waitsAlone(f.mode()) {
		return append([]api.FenceEvent{}, f.history.List(target)...), nil
	}
	return ask(ctx, f.gateway, func() ([]api.FenceEvent, error) {
		return append([]api.FenceEvent{}, f.history.List(target)...), nil
	}, func(ctx context.Context, dc *api.Client) ([]api.FenceEvent, error) {
		return dc.FenceHistory(ctx, target)
	})
}

func (f *fences) ForgetFenceHistory(ctx context.Context, target string) error {
	_, err := ask(ctx, f.gateway, func() (struct{}, error) {
		f.history.Forget(target)
		f.note(ctx, target, false, "deleted the fencing history of "+cmp.Or(target, "all nodes"))
		return struct{}{}, nil
	}, func(ctx context.Context, dc *api.Client) (struct{}, error) {
		return struct{}{}, dc.ForgetFenceHistory(ctx, target)
	})
	return err
}

// FenceDevices lists the devices that may be able to fence a target; all without one.
func (f *fences) FenceDevices(_ context.Context, target string) ([]api.FenceDevice, error) {
	c := f.lastKnown()
	setup := f.setup(c, target)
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
