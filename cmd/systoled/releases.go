package main

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"systole/crm/api/problem"
	"systole/crm/control/fencing"
	"systole/resources"
)

// This file connects the daemon to the gate that keeps nodes of old releases out (crm/consensus/releasegate).

// askRelease asks a node which release of Systole it runs.
func (d *daemon) askRelease(ctx context.Context, node string) (string, error) {
	return d.gossip.AskVersion(ctx, node, d.fabric.Peer(node).Addr())
}

// fenceUnlessRefused runs a fence device, but not against a node that is silent only because the gate keeps it out.
func (d *daemon) fenceUnlessRefused(ctx context.Context, c fencing.Call) resources.Result {
	cutsPower := c.Action == "reboot" || c.Action == "off"
	if refusal := d.gated.Refusals()[c.Target]; refusal != nil && cutsPower {
		return resources.Result{Code: resources.ErrGeneric, Reason: fmt.Sprintf("the node is not fenced: %v", refusal)}
	}
	return fencer{d.agents, d.secrets, d.log}.Fence(ctx, c)
}

// refusedNodes returns a problem for each node that the gate keeps out.
func (d *daemon) refusedNodes() (all []problem.Problem) {
	refusals := d.gated.Refusals()
	for _, node := range slices.Sorted(maps.Keys(refusals)) {
		all = append(all, problem.Problem{
			Kind: problem.Machine, Subject: "release of " + node, SeenBy: d.id.Node, Nodes: []string{node},
			Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: "Nodes " + d.id.Node + " and " + node + " cannot work together", Cause: fmt.Sprintf("Node %v.", refusals[node]),
		})
	}
	return all
}
