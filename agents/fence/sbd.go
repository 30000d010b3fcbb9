package fence

import (
	"context"
	"strconv"
	"time"

	"systole/agents/fence/sbd"
	"systole/agents/internal/retry"
	"systole/resources"
)

// This file carries out the actions of fence_sbd that have a target, in place of that agent. The agent's success would not
// prove that the target is down: package sbd also checks that the target watches the disks.

// bySBD carries out a call that has a target. A successful status prints how long a fencing takes.
func bySBD(ctx context.Context, m sbd.Machine, c Call) (res resources.Result) {
	paths, err := sbd.Paths(c.Params["devices"])
	if err != nil {
		return resources.Result{Code: resources.ErrConfigured, Reason: err.Error()}
	}
	device := sbd.Device{Machine: m, Paths: paths}
	target := sbd.Target{Node: c.Target, Boot: c.Boot}
	switch c.Action {
	case "reboot":
		err = fenceAfter(ctx, c.Params["delay"], device, target, sbd.Reset)
	case "off":
		err = fenceAfter(ctx, c.Params["delay"], device, target, sbd.Off)
	case "on": // leave the message for a paused machine to find; the target's sbd clears its slot when it starts
	case "status":
		var takes time.Duration
		takes, err = device.Check(ctx, target)
		res.Stdout = []byte(takes.String())
	default:
		return resources.Result{Code: resources.ErrUnimplemented, Reason: "sbd cannot fence with the action " + c.Action + "; use reboot or off"}
	}
	if err != nil {
		return resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
	}
	return res
}

func fenceAfter(ctx context.Context, delay string, d sbd.Device, t sbd.Target, m sbd.Message) error {
	seconds, _ := strconv.Atoi(delay) // it is rarely set
	if !retry.Sleep(ctx, time.Duration(seconds)*time.Second) {
		return context.Cause(ctx)
	}
	return d.Fence(ctx, t, m)
}
