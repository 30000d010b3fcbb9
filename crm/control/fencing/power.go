package fencing

import (
	"context"
	"slices"

	"systole/resources"
)

// SeenOff reports whether the fence devices show a node as powered off: all devices of one topology level or, without levels, any
// device that can fence it. The caller may then fence the node without waiting, but must not skip the fencing.
func SeenOff(ctx context.Context, s Setup, target string, run Runner) bool {
	watching := func(ctx context.Context, c Call) (resources.Result, string) { return run(ctx, c.For(Watching)) }
	f := fencing{Request: Request{Target: target}, setup: s, run: watching}
	reportsOff := func(d Device) bool {
		if d.Knows(target) == No || d.isSBD() || s.misreports(d, target) {
			return false
		}
		res := f.query(ctx, "status", Call{Device: d, Target: target, Port: d.Port(target)}, onOrOff)
		return onOrOff(res) && !ok(res)
	}
	if s.Topology {
		maySupplyPower := func(device string) bool { return !slices.ContainsFunc(s.variants(device), reportsOff) }
		return slices.ContainsFunc(s.Levels, func(l Level) bool { return !slices.ContainsFunc(l.Devices, maySupplyPower) })
	}
	return slices.ContainsFunc(s.Devices, func(d Device) bool {
		able, _ := f.canFence(ctx, d)
		return able && reportsOff(d)
	})
}

// SeenOn reports whether a device reports that a node has power, and [SeenOff] does not contradict it.
func SeenOn(ctx context.Context, s Setup, target string, run Runner) bool {
	on := false
	noting := func(ctx context.Context, c Call) (resources.Result, string) {
		res, node := run(ctx, c)
		on = on || (c.Action == "status" && ok(res))
		return res, node
	}
	off := SeenOff(ctx, s, target, noting)
	return on && !off
}
