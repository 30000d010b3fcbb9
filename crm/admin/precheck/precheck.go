// Package precheck finds what would make a move, a ban or a standby end in an outage, while the service still runs. The shell, and
// through it the console, and the templates call it before they commit.
package precheck

import (
	"context"
	"slices"

	"systole/crm/admin/source"
	"systole/crm/exit"
	"systole/crm/readiness"
	"systole/crm/readiness/standby"
	"systole/crm/service/inquiry"
)

// Blockers simulates a change, and has the nodes check their part in it. With intendsOutage, a service that would run nowhere is none.
func Blockers(ctx context.Context, src *source.Source, change inquiry.Case, intendsOutage bool, destinations ...readiness.Destination) []readiness.Blocker {
	predicted, err := source.Ask(ctx, src, inquiry.Move, change, struct{}{})
	switch {
	case exit.Of(err) == exit.InsufficientPriv: // the commit will say so
		return nil
	case err != nil:
		return []readiness.Blocker{{Weight: readiness.Unknown, Text: "the change was not checked: " + source.Message(err)}}
	}
	move, blockers := predicted.Move, predicted.Blockers
	if intendsOutage {
		blockers = nil
	}
	cluster := readiness.Read(change.Before, change.Now)
	for _, to := range destinations {
		blockers = append(blockers, cluster.AddSwitch(&move, to)...)
	}
	return slices.Concat(cluster.MirrorBlockers(move, destinations), blockers, AskNodes(ctx, src, move))
}

// AskNodes has the nodes on which a move starts or stops something check that now.
func AskNodes(ctx context.Context, src *source.Source, move readiness.Move) []readiness.Blocker {
	client, err := src.Client()
	if err != nil || len(move.Nodes()) == 0 {
		return nil
	}
	found, err := standby.Blockers(ctx, client, move)
	if err != nil {
		return []readiness.Blocker{{Weight: readiness.Unknown, Text: "the nodes were not checked: " + source.Message(err)}}
	}
	return found
}
