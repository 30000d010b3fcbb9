package main

import (
	"context"
	"log/slog"

	"systole/agents"
	"systole/agents/fence"
	"systole/crm/control/fencing"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
	"systole/resources"
)

// This file gives fence agents their secrets, for fencing and for the standby checks.

// fencer runs fence devices with the installed fence agents.
type fencer struct {
	agents  *agents.Registry
	secrets *secret.Server
	log     *slog.Logger
}

// checks maps the purpose of a call to the agent's kind of check, which decides whether a failing login is tried again.
var checks = map[fencing.Purpose]fence.Check{
	fencing.Automatic:    fence.Fencing,
	fencing.RoutineCheck: fence.Routine,
	fencing.AskedCheck:   fence.Asked,
	fencing.Watching:     fence.Polling,
}

// fenceConfig gives the fence agents the number of nodes that log in to the devices, which excludes witnesses.
func fenceConfig(members func() []cluster.Member) fence.Config {
	nodes := func() (n int) {
		for _, m := range members() {
			if !m.Witness {
				n++
			}
		}
		return n
	}
	return fence.Config{Nodes: &nodes}
}

// Fence implements node.Fencer.
func (f fencer) Fence(ctx context.Context, c fencing.Call) resources.Result {
	// If the password is not known, the device is tried without it, because fencing must not wait.
	res := f.secrets.WithSecrets(ctx, c.Device.ID, c.Device.Params, func(params map[string]string, _ []string) resources.Result {
		return f.agents.Fence(ctx, c.Device.Agent, fence.Call{Params: params, Action: c.Action, Target: c.Target, Port: c.Port, Boot: c.Boot(), Check: checks[c.Purpose()]})
	})
	if res.Output != "" && (res.Code == resources.ErrGeneric || res.Status != resources.StatusDone) {
		f.log.Warn("last output of the fence agent", "device", c.Device.ID, "action", c.Action, "target", c.Target, "output", res.Output)
	}
	return res
}
