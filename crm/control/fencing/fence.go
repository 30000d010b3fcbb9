package fencing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/resources"
)

// This file runs one fencing request: it picks the devices that can fence the target, and tries them in order.

// Call is one use of one device.
type Call struct {
	Device Device
	Action string // the agent's action: reboot, off, on, status, list or monitor
	// Target is the node, Port the device's name for it; empty for list and monitor.
	Target, Port string
	Timeout      time.Duration
	// Reason is why the fencing was requested.
	Reason string `json:",omitempty"`
	// PlainPurpose and PlainBoot are set only by the next release (crm/service/previous/DESIGN.md). Use [Call.Purpose]
	// and [Call.Boot], which read both forms.
	PlainPurpose Purpose `json:"Purpose,omitempty"`
	PlainBoot    uint64  `json:"Boot,omitempty"`

	partOf string   // the action whose timeout applies, if that is not Action
	turn   PairTurn // see [Request.Turn]
}

// TimeoutParam names the device's parameter that sets the call's timeout.
func (c Call) TimeoutParam() string { return "pcmk_" + cmp.Or(c.partOf, c.Action) + "_timeout" }

// Runner runs a call on one of its device's Nodes, and returns the result and that node.
type Runner func(ctx context.Context, c Call) (r resources.Result, node string)

const actionMetadata = "metadata"

// Request asks for one fencing.
type Request struct {
	Target, Action string // "reboot", "off" or "on"
	// Timeout bounds each use of a device; 0 means DefaultTimeout.
	Timeout time.Duration
	// Delay is added before the first device.
	Delay time.Duration
	// Share is a random fraction in [0, 1) that selects the random part of the delay; see [Device.Delay].
	Share float64
	// Correction must name its device, if it has any parameters.
	Correction Correction
	// Reason is for the records of the node that runs a device.
	Reason string
	// Purpose is Requested, or zero for an automatic fencing.
	Purpose Purpose
	// Turn waits for this node's time slot in a two-node cluster. It is nil unless the target may be fencing this node too.
	Turn PairTurn
	// Recheck, if set, is called after each delay until a device has succeeded. It may block. An error cancels the fencing.
	Recheck func(context.Context) error
}

// ErrNoDevice means that nothing is configured that can fence the target.
var ErrNoDevice = errors.New("no fence device can fence the node; configure a device for it, or check that the node is off and then run stonith_admin --confirm NODE")

// Fence carries out one request, and blocks through all delays and retries. It returns nil if the devices report that
// the target is off (or, for "on", unfenced). delegate is the node that ran the last successful device.
func Fence(ctx context.Context, s Setup, r Request, run Runner) (delegate string, err error) {
	s = r.Correction.apply(s)
	f := fencing{Request: r, setup: s, run: r.Correction.redacting(run), wait: r.Delay}
	if r.Action == "on" {
		switch used, err := f.unfence(ctx); {
		case err != nil:
			return "", fmt.Errorf("cannot unfence %s: %w", r.Target, err)
		case used:
			return f.delegate, nil
		}
	}
	var failures, queryErrors []error
	for _, l := range s.Levels {
		if err = f.useLevel(ctx, l); err == nil {
			return f.delegate, nil
		}
		failures = append(failures, err)
	}
	for _, d := range s.Devices {
		if s.Topology || f.cancelled != nil {
			break
		}
		able, err := f.canFence(ctx, d)
		if err != nil {
			queryErrors = append(queryErrors, fmt.Errorf("device %s: %w", d.ID, err))
		}
		if !able {
			continue
		}
		if f.Action != "on" && s.misreports(d, f.Target) {
			failures = append(failures, f.refuse(ctx, d.ID))
			continue
		}
		if err = f.useDevice(ctx, d, f.Action); err == nil {
			return f.delegate, nil
		}
		failures = append(failures, err)
	}
	if f.cancelled != nil {
		return "", f.cancelled
	}
	if failures == nil {
		failures = append(queryErrors, ErrNoDevice)
	}
	return "", fmt.Errorf("cannot fence %s: %w", r.Target, errors.Join(failures...))
}

// fencing is one request under way.
type fencing struct {
	Request
	run       Runner
	setup     Setup
	wait      time.Duration // the delay before the next device
	delegate  string        // the node that ran the last successful device
	cancelled error         // the error of Recheck
	toRestore []Device      // the devices of the current level that must switch the target on again
}

// unfence gives the target access to its disks again. It uses every storage device that can cut the target off,
// whatever the topology says. used is true if there is one.
func (f *fencing) unfence(ctx context.Context) (used bool, _ error) {
	for _, own := range f.setup.storage {
		ways := f.setup.variants(own.ID)
		servesTarget := func(d Device) bool {
			if f.setup.Topology {
				return d.Knows(f.Target) != No
			}
			able, _ := f.canFence(ctx, d)
			return able
		}
		if !slices.ContainsFunc(ways, servesTarget) {
			continue
		}
		anywhere := own
		anywhere.Nodes = slices.Concat(own.Nodes, ways[0].Nodes)
		agent, err := f.metadata(ctx, anywhere)
		switch {
		case err != nil:
			err = fmt.Errorf("device %s: %w", own.ID, err)
		case slices.ContainsFunc(agent.Actions, func(a resources.ActionSpec) bool { return a.Name == "on" && a.OnTarget }):
			err = f.useDevice(ctx, own, "on") // a SCSI key belongs to the node that registers it
		default:
			err = f.useNamedDevice(ctx, own.ID, "on")
		}
		if err != nil {
			return true, err
		}
		used = true
	}
	return used, nil
}

func (f *fencing) metadata(ctx context.Context, d Device) (*resources.Metadata, error) {
	res, _ := f.run(ctx, Call{Device: d, Action: actionMetadata, Timeout: d.Timeout(actionMetadata, f.Timeout)})
	if !ok(res) {
		return nil, errors.New(res.Reason)
	}
	return resources.ParseMetadata(res.Stdout)
}

// canFence reports whether a device can fence the target. If that cannot be determined, the error says what to configure.
func (f *fencing) canFence(ctx context.Context, d Device) (bool, error) {
	switch d.Knows(f.Target) {
	case Yes:
		return true, nil
	case AskList:
		return f.listsTarget(ctx, d), nil
	case AskStatus:
		return f.reportsStatus(ctx, d, f.Target, d.Port(f.Target)), nil
	case AskAgent:
		return f.canFenceByAgent(ctx, d)
	}
	return false, nil
}

// canFenceByAgent is canFence for a device without pcmk_host_list, pcmk_host_map and pcmk_host_check. The agent's "list"
// decides, or else its "status" (pacemaker-fenced(7)). But an agent without "list" is usually one machine's BMC, which
// ignores the target's name: it would switch off one node while another counted as fenced. So it needs more evidence.
func (f *fencing) canFenceByAgent(ctx context.Context, d Device) (bool, error) {
	agent, err := f.metadata(ctx, d)
	if err != nil {
		return false, err
	}
	if agent.Offers("list") {
		return f.listsTarget(ctx, d), nil
	}
	status := agent.Offers("status")
	if status && !f.reportsStatus(ctx, d, f.Target, d.Port(f.Target)) {
		return false, nil
	}
	switch {
	case slices.Equal(d.BannedFrom, []string{f.Target}): // a node is usually banned from its own device
		return true, nil
	case len(d.BannedFrom) == 0 && f.setup.Nodes <= 2: // a wrong device would hit the node that runs it
		return true, nil
	case status && f.distinguishesTargets(ctx, d):
		return true, nil
	}
	return false, errors.New("the device cannot list the nodes that it can fence: name them in pcmk_host_list")
}

// distinguishesTargets reports whether a device has a status for the target, and none for an invented name. It asks
// twice, because a BMC may also fail to answer just once.
func (f *fencing) distinguishesTargets(ctx context.Context, d Device) bool {
	const nobody = "no-such-node"
	for range 2 {
		if f.reportsStatus(ctx, d, nobody, nobody) || !f.reportsStatus(ctx, d, f.Target, d.Port(f.Target)) {
			return false
		}
	}
	return true
}

func (f *fencing) listsTarget(ctx context.Context, d Device) bool {
	res := f.query(ctx, "list", Call{Device: d}, ok)
	return ok(res) && slices.Contains(names(string(res.Stdout)), d.Port(f.Target))
}

// reportsStatus reports whether the device knows if a target is on or off.
func (f *fencing) reportsStatus(ctx context.Context, d Device, target, port string) bool {
	return onOrOff(f.query(ctx, "status", Call{Device: d, Target: target, Port: port}, onOrOff))
}

// query runs a read-only action, such as "status", and retries until isAnswer accepts the result. All tries share one timeout, so
// that a hanging device does not delay the next device by several timeouts.
func (f *fencing) query(ctx context.Context, question string, c Call, isAnswer func(resources.Result) bool) (res resources.Result) {
	c.Action, c.Timeout = c.Device.Action(question), c.Device.Timeout(question, f.Timeout)
	for range c.Device.Tries(question) {
		began := time.Now()
		res, _ = f.run(ctx, c)
		c.Timeout -= time.Since(began)
		if isAnswer(res) || c.Timeout <= 0 || ctx.Err() != nil {
			break
		}
	}
	return res
}

// useLevel runs all devices of a topology level. A reboot by several devices is "off" by all, then "on" by all, because
// a machine with two power supplies would otherwise never lose power. The result of "on" does not affect success.
func (f *fencing) useLevel(ctx context.Context, l Level) error {
	if id := f.setup.discredited(l, f.Target); id != "" && f.Action != "on" {
		return f.refuse(ctx, id)
	}
	f.toRestore = nil
	action := f.Action
	if action == "reboot" && len(l.Devices) > 1 {
		action = "off"
	}
	for _, id := range l.Devices {
		if err := f.useNamedDevice(ctx, id, action); err != nil {
			return err
		}
	}
	for _, d := range f.toRestore {
		f.run(ctx, f.call(d, "on").For(Restoring))
	}
	return nil
}

// refuse returns the error for a device that has misreported the target, unless the fencing is cancelled first.
func (f *fencing) refuse(ctx context.Context, device string) error {
	return cmp.Or(f.waitBeforeDevice(ctx, Device{}), errDiscredited(device, f.Target))
}

func (f *fencing) call(d Device, action string) Call {
	return Call{Device: d, Target: f.Target, Port: d.Port(f.Target), Timeout: f.Timeout, Reason: f.Reason, turn: f.Turn}.as(action).For(f.Purpose)
}

// mayRestore says, before a device of a level switches the target off, whether it may switch it on afterwards.
func (f *fencing) mayRestore(ctx context.Context, off Call) bool {
	found := guestState(ctx, off, func(ctx context.Context, c Call) resources.Result {
		res, _ := f.run(ctx, c)
		return res
	})
	// Even on request, only the host that had the guest starts it. Disks come back when the target has joined again.
	return found == guestOn || found == noGuest && !off.Device.storage
}

// useNamedDevice uses a device by its ID. If its parameters depend on the node, it prefers those that know the target.
func (f *fencing) useNamedDevice(ctx context.Context, id, action string) (err error) {
	ways := f.setup.variants(id)
	if suitable := slices.DeleteFunc(slices.Clone(ways), func(d Device) bool { return d.Knows(f.Target) == No }); len(suitable) > 0 {
		ways = suitable
	}
	err = fmt.Errorf("device %s is not configured", id)
	for _, d := range ways {
		if err = f.useDevice(ctx, d, action); err == nil {
			break
		}
	}
	return err
}

// waitBeforeDevice waits for the delays before a device, and makes sure that the fencing is still wanted.
func (f *fencing) waitBeforeDevice(ctx context.Context, d Device) error {
	if f.cancelled != nil {
		return f.cancelled
	}
	if !wake.Sleep(ctx, f.wait+d.Delay(f.Target, f.Share)) {
		return context.Cause(ctx)
	}
	f.wait = 0
	if f.Recheck != nil && f.delegate == "" {
		f.cancelled = f.Recheck(ctx)
	}
	return f.cancelled
}

// useDevice runs an action on one device, with its delays and retries.
func (f *fencing) useDevice(ctx context.Context, d Device, action string) error {
	if err := f.waitBeforeDevice(ctx, d); err != nil {
		return err
	}
	call := f.call(d, action)
	if d.storage && call.Action == "reboot" { // off and on again would give a running node its disks back
		call.Action = d.Action("off")
	}
	restores := f.Action == "reboot" && action == "off" && f.mayRestore(ctx, call)
	var res resources.Result
	for range d.Tries(action) {
		var node string
		res, node = f.run(ctx, call)
		if ok(res) && action == "off" && f.stillOn(ctx, d) {
			res = resources.Result{Code: resources.ErrGeneric, Reason: "the fence agent reported that it powered the node off, but now reports that the node is on"}
		}
		if ok(res) {
			f.delegate = node
			if restores {
				f.toRestore = append(f.toRestore, d)
			}
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	reason := cmp.Or(res.Reason, fmt.Sprintf("exit %d, status %d", res.Code, res.Status))
	return fmt.Errorf("device %s: %s: %s", d.ID, call.Action, reason)
}

// stillOn reports whether a device shows the target as on after it has switched it off. Only a clear "on" counts,
// because many devices have no status.
func (f *fencing) stillOn(ctx context.Context, d Device) bool {
	if d.isSBD() { // its status says nothing about power
		return false
	}
	return ok(f.query(ctx, "status", Call{Device: d, Target: f.Target, Port: d.Port(f.Target)}, onOrOff))
}

// ok reports whether an agent ran and succeeded. For "status", that means that the power is on.
func ok(r resources.Result) bool { return r.Status == resources.StatusDone && r.Code == resources.OK }

// onOrOff reports whether a status is an answer: 2 is "off" (fence agent API).
func onOrOff(r resources.Result) bool {
	return ok(r) || r.Status == resources.StatusDone && r.Code == 2
}
