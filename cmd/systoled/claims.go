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

// This file wires up package vipclaim, which runs the command that makes a hosting provider route a virtual IP to this node.

func (d *daemon) newClaimer() *vipclaim.Claimer {
	return vipclaim.New(vipclaim.Config{
		Name: d.id.Node, Node: claimingNode{d}, RunCommand: d.runClaimCommand, Log: d.log.With("part", "claim"),
	})
}

// runClaimCommand runs a virtual IP's claim command. If the vault has a claim secret for the resource, the command gets it even
// though no parameter refers to it, which is the case for resources created from a template.
func (d *daemon) runClaimCommand(ctx context.Context, op resources.Op) resources.Result {
	_, stored := d.vault.Get(secret.Key{Resource: op.Instance, Parameter: vip.ClaimSecretParam})
	if stored && op.Params[vip.ClaimSecretParam] == "" {
		op.Params = maps.Clone(op.Params)
		op.Params[vip.ClaimSecretParam] = secret.Reference
	}
	run := func(params map[string]string, missing []string) resources.Result {
		if len(missing) > 0 {
			return resources.Result{Code: resources.ErrConfigured, Reason: "secret " + missing[0] + " is not known here"}
		}
		op.Params = params
		return vip.TellProvider(ctx, op)
	}
	return d.secrets.WithSecrets(ctx, op.Resource, op.Params, run)
}

// claimingNode implements vipclaim.Node. It goes through the daemon, because the claimer is created before the node.
type claimingNode struct{ d *daemon }

func (n claimingNode) Remaining() time.Duration     { return n.d.node.LeaseRemaining() }
func (n claimingNode) Manages(instance string) bool { return n.d.node.Manages(instance) }
func (n claimingNode) Active() []*executor.Active   { return n.d.node.Executor().Active() }
func (n claimingNode) Announced() []problem.Problem { return n.d.node.AnnouncedProblems() }

func (n claimingNode) Remind(ctx context.Context, instance string) (resources.Result, error) {
	return n.d.node.Executor().Remind(ctx, instance)
}

func (n claimingNode) Apart() bool {
	report, paired := n.d.node.Pair()
	return paired && report.State.Disconnected() && report.Facts.Takeover > pair.Nothing
}

func (n claimingNode) View() vipclaim.View {
	d := n.d
	s := vipclaim.View{Lapses: d.node.LeaseLapses(), Reunions: d.node.Reunions(), Others: map[string]vipclaim.Presence{}}
	if report, paired := d.node.Pair(); paired {
		s.Peer = report.Peer
	}
	works := func(l transport.Link) bool { return l.State != transport.LinkDown }
	for r := range command.Records(d.node.CIB()) {
		if r.Name != d.id.Node {
			reachable := slices.ContainsFunc(d.fabric.Peer(r.Name).Links, works)
			s.Others[r.Name] = vipclaim.Presence{Reachable: reachable, Online: r.Online, Incarnation: r.Incarnation}
		}
	}
	return s
}
