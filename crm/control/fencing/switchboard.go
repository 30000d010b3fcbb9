package fencing

import (
	"context"
	"time"

	"systole/resources"
)

// This file splits a reboot into an "off", which completes the fencing, and an "on" that runs in the background. The node that
// runs the device does this, not the coordinator (DC), because the coordinator may be the target.

// Switchboard runs the fence agents of one node. Make it with [NewSwitchboard], keep its Run going, and pass each call
// to [Switchboard.Use]. Problems lists the machines that have stayed off. It is safe for concurrent use.
type Switchboard struct {
	agent     func(context.Context, Call) resources.Result
	isRunning func(context.Context, Call) bool
	*restorer
}

// NewSwitchboard returns a Switchboard. agent runs a fence agent once, within the call's timeout. isRunning checks
// whether the target is in fact running when a device reports it as off.
func NewSwitchboard(agent func(context.Context, Call) resources.Result, isRunning func(context.Context, Call) bool) *Switchboard {
	return &Switchboard{agent, isRunning, newRestorer(agent)}
}

// Use carries out a call. A reboot has succeeded as soon as the target is off.
func (s *Switchboard) Use(ctx context.Context, c Call) resources.Result {
	if c.Purpose() == Restoring {
		s.restore(c)
		return resources.Result{}
	}
	if !c.isFencing() {
		return s.agent(ctx, c)
	}
	release := s.reserveDevice(c)
	defer release()
	isPlainReboot := c.Action == "reboot" && c.Device.Params["pcmk_reboot_action"] == ""
	if isPlainReboot && c.Device.switchesPower() {
		return s.reboot(ctx, c)
	}
	res := s.runInTurn(ctx, c)
	if ok(res) {
		s.forget(c)
	}
	return res
}

// isFencing reports whether the call is meant to fence its target.
func (c Call) isFencing() bool {
	return c.Target != "" && (c.Action == c.Device.Action("off") || c.Action == c.Device.Action("reboot"))
}

// reboot splits a reboot into an "off" and a queued "on", unless the agent reboots in another way.
func (s *Switchboard) reboot(ctx context.Context, c Call) resources.Result {
	res := s.agent(ctx, Call{Device: c.Device, Action: actionMetadata, Timeout: c.Timeout})
	if !ok(res) {
		return res
	}
	agent, err := resources.ParseMetadata(res.Stdout)
	if err != nil {
		return s.runInTurn(ctx, c)
	}
	found := guestState(ctx, c, s.agent)
	switch {
	case found == guestOff && s.isRunning(ctx, c):
		return resources.Result{Code: resources.ErrGeneric, Reason: Misreport{c.Target}.Error()}
	case found == guestOff && !found.mayStart(c):
		s.leaveOff(c, "The virtual machine was already off, so the cluster did not start it.")
		return resources.Result{}
	}
	off, on := c, c.as("on")
	var divisible bool
	off.Action, on.Action, divisible = c.Device.rebootSteps(agent)
	if !divisible {
		return s.runInTurn(ctx, c)
	}
	off.partOf = c.Action
	res = s.runInTurn(ctx, off)
	switch {
	case !ok(res):
	case found.mayStart(c):
		s.restore(on)
	default:
		s.leaveOff(c, "The device did not report whether the virtual machine had been running, so the cluster did not start it.")
	}
	return res
}

// guest is the state in which a fencing has found a virtual machine.
type guest uint8

const (
	noGuest guest = iota // the machine is physical
	guestOn
	guestOff
	guestUnknown
)

// guestStateWithin bounds the delay of a fencing by a status that hangs.
const guestStateWithin = 20 * time.Second

// guestState returns the power state of a virtual machine. It asks only once, because a pair has little time to fence.
func guestState(ctx context.Context, c Call, agent func(context.Context, Call) resources.Result) guest {
	if !c.Device.isVirtual() {
		return noGuest
	}
	c.Timeout = min(c.Timeout, guestStateWithin)
	switch res := agent(ctx, c.as("status")); {
	case ok(res):
		return guestOn
	case onOrOff(res):
		return guestOff
	}
	return guestUnknown
}

// mayStart reports whether a reboot may end with "on". For a guest that was not running, "on" could resume it from
// hibernation, or start a second copy after a migration, so that takes a user's request.
func (g guest) mayStart(c Call) bool { return g == noGuest || g == guestOn || c.Purpose() == Requested }
