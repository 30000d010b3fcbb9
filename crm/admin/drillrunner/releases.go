package drillrunner

import (
	"context"
	"slices"
	"time"

	"systole/crm/admin/precheck"
	"systole/crm/admin/source"
	"systole/crm/config/cib"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/drillserver"
	"systole/crm/service/standby"
)

// This file gets the plan of a drill, and checks its moves as a planned move is checked. A drill always comes back, so it
// needs the evidence that the old node can still read the data before it begins.

// Plan has the daemon check the cluster, and plan a drill. It also returns what the nodes have against its moves.
func Plan(ctx context.Context, src *source.Source, r drillserver.Request) (plan drill.Plan, blockers []readiness.Blocker, _ error) {
	client, err := src.Client()
	if err != nil {
		return plan, nil, err
	}
	if plan, err = drillserver.Ask[drill.Plan](ctx, client, "plan", r); err != nil {
		return plan, nil, err
	}
	doc, err := src.Read(ctx)
	if err != nil {
		return plan, nil, err
	}
	cluster := readiness.Read(doc.Root(), time.Now())
	for _, round := range plan.Rounds {
		move := predict(doc.Root(), round.Away)
		blockers = append(blockers, precheck.AskNodes(ctx, src, move)...) // this also compares the programs
		evidence, _ := standby.Releases(ctx, client, move)                // without evidence, every release is unproven
		if err := refuseOtherRelease(evidence, cluster.UnprovenReleases(move, evidence), r.Force); err != nil {
			return plan, nil, err
		}
	}
	return plan, blockers, nil
}

// predict returns what the cluster will start and stop if services are pinned to their nodes.
func predict(root *cib.Element, to drill.Services) readiness.Move {
	move, _ := readiness.PredictMove(root, drill.Moved(status.Unpack(root, time.Now()), to), time.Now())
	return move
}

// refuseOtherRelease returns an error unless both nodes are shown to have the same release of each server with data. Either
// way, one of the two moves would start the older one. With force, the owner vouches for those that cannot be compared.
func refuseOtherRelease(evidence []readiness.Release, unproven []readiness.Unproven, force bool) error {
	differs := func(r readiness.Release) bool { return r.Relation.MayConvert() || r.Relation == readiness.OlderRelease }
	if i := slices.IndexFunc(evidence, differs); i >= 0 {
		return drillserver.Refusal("it would start an older release of %s on data that a newer one has used: %s; make the machines equal first",
			evidence[i].Resource, evidence[i].Why)
	}
	if unproven != nil && !force {
		return drillserver.Refusal("%s may convert its data on %s, and could then not come back: %s; if the releases are the same, add --force",
			unproven[0].Resource, unproven[0].Node, unproven[0].Why)
	}
	return nil
}
