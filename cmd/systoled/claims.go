package main

import (
	"context"
	"maps"
	"slices"
	"time"

	"systole/agents/vip"
	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/consensus/transport"
	"systole/crm/control/pair"
	"systole/crm/service/secret"
	"systole/crm/service/vipclaim"
	"systole/resources"
	"systole/resources/executor"
)

// This file connects package vipclaim to the daemon. At a hosting provider, a virtual IP reaches a machine only after a
// "claim": a command that tells the provider's API to route the address there. The claimer repeats that command
// whenever another node may have claimed the address in the meantime.

func (d *daemon) newClaimer() *vipclaim.Claimer {
	return vipclaim.New(vipclaim.Config{
		Name: d.id.Node, Node: claimingNode{d}, RunCommand: d.runClaimCommand, Log: d.log.With("part", "claim"),
	})
}

// runClaimCommand runs a virtual IP's claim command. If the vault has a claim secret for the resource, the command gets
// it even though no parameter refers to it, which is the case for resources created from a template.
func (d *daemon) runClaimCommand(ctx context.Context, op resources.Op) resources.Result {
	_, stored := d.vault.Get(secret.Key{Resource: op.Instance, Parameter: vip.ClaimSecretParam})
	if stored && op.Params[vip.ClaimSecretParam] == "" {
		op.Params = maps.Clone(op.Params)
		op.Params[vip.ClaimSecretParam] = secret.Reference
	}
	run := func(params map[string]string, missing []string) resources.Result {
		if len(missing) > 0 {
			reason := "secret " + missing[0] + " is not known here"
			return resources.Result{Code: resources.ErrConfigured, Reason: reason}
		}
		op.Params = params
		return vip.TellProvider(ctx, op)
	}
	return d.secrets.WithSecrets(ctx, op.Resource, op.Params, run)
}

// claimingNode implements vipclaim.Node. It goes through the daemon, because the claimer is created before the node.
type claimingNode struct{ d *daemon }

// Remaining returns how long the node's lease, its permission to run resources, is still valid.
func (n claimingNode) Remaining() time.Duration { return n.d.node.LeaseRemaining() }

func (n claimingNode) Manages(instance string) bool    { return n.d.node.Manages(instance) }
func (n claimingNode) Active() []*executor.Active      { return n.d.node.Executor().Active() }
func (n claimingNode) OpenProblems() []problem.Problem { return n.d.node.AnnouncedProblems() }

// Remind runs the notify scripts of a promoted instance again, after a split in which both nodes may have run them.
func (n claimingNode) Remind(ctx context.Context, instance string) (resources.Result, error) {
	return n.d.node.Executor().Remind(ctx, instance)
}

// PeerMayHoldAddresses reports whether this node is cut off from the other one of a two-node cluster, and the setting
// two-node-takeover lets both of them start the virtual IPs.
func (n claimingNode) PeerMayHoldAddresses() bool {
	report, paired := n.d.node.Pair()
	takesOverWithoutProof := report.Facts.Takeover > pair.Nothing
	return paired && report.State.Disconnected() && takesOverWithoutProof
}

// View returns the facts from which the claimer sees that contact with another node was lost, and is back.
func (n claimingNode) View() vipclaim.View {
	d := n.d
	view := vipclaim.View{
		LeaseLapses: d.node.LeaseLapses(), Reunions: d.node.Reunions(),
		Others: map[string]vipclaim.Presence{},
	}
	if report, paired := d.node.Pair(); paired {
		view.Peer = report.Peer
	}
	isUp := func(l transport.Link) bool { return l.State != transport.LinkDown }
	for r := range command.Records(d.node.CIB()) {
		if r.Name != d.id.Node {
			reachable := slices.ContainsFunc(d.fabric.Peer(r.Name).Links, isUp)
			view.Others[r.Name] = vipclaim.Presence{Reachable: reachable, Online: r.Online, Incarnation: r.Incarnation}
		}
	}
	return view
}
