// Package precheck finds what would make a move, a ban or a standby end in an outage, while the service still runs.
// Each such reason is a blocker. The shell (also on behalf of the console) and the templates call it before they
// commit.
//
// There are two steps: [Predict] simulates the change, and [Check] asks the nodes. [Blockers] takes both.
package precheck

import (
	"context"
	"slices"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
	"systole/crm/service/inquiry"
	"systole/crm/service/standby"
)

// Blockers simulates a change, and has the nodes check their part in it. For the parameters, see [Predict].
func Blockers(
	ctx context.Context, src *source.Source, change inquiry.Case,
	intendsOutage bool, destinations ...readiness.Destination,
) []readiness.Blocker {
	return Check(ctx, src, Predict(ctx, src, change, intendsOutage, destinations...))
}

// Predict returns what a change would start and stop, and the blockers that follow from the CIB alone.
//
// If intendsOutage is true, a service that would run nowhere is not a blocker. destinations are the nodes to which the
// user has asked resources to go, if any.
func Predict(
	ctx context.Context, src *source.Source, change inquiry.Case,
	intendsOutage bool, destinations ...readiness.Destination,
) inquiry.Prediction {
	predicted, err := source.Ask(ctx, src, inquiry.Move, change, struct{}{})
	switch {
	case exit.Of(err) == exit.InsufficientPriv: // the commit will say so
		return inquiry.Prediction{}
	case err != nil:
		unchecked := readiness.Blocker{Weight: readiness.Unknown, Text: "the change was not checked: " + source.Message(err)}
		return inquiry.Prediction{Blockers: []readiness.Blocker{unchecked}}
	}
	move, blockers := predicted.Move, predicted.Blockers
	if intendsOutage {
		blockers = nil
	}
	cluster := readiness.Read(change.Before, change.Now)
	for _, to := range destinations {
		blockers = append(blockers, cluster.AddSwitch(&move, to)...)
	}
	for _, byNode := range []map[string][]string{move.Starts, move.Stops} {
		for _, primitives := range byNode {
			slices.Sort(primitives) // so that predictions can be compared
		}
	}
	return inquiry.Prediction{Move: move, Blockers: slices.Concat(cluster.MirrorBlockers(move, destinations), blockers)}
}

// Check adds what the nodes find to the blockers of a prediction.
func Check(ctx context.Context, src *source.Source, p inquiry.Prediction) []readiness.Blocker {
	return slices.Concat(p.Blockers, AskNodes(ctx, src, p.Move))
}

const (
	// resultTimeout is how long [AwaitResults] waits. It is enough for the first round of checks on a busy machine.
	resultTimeout = 2 * time.Minute
	// askPause leaves a target's own round of checks the time to run.
	askPause = 3 * time.Second
)

// AwaitResults calls check until each target has a result, a blocker is fatal, or two minutes have passed. It returns the
// last blockers. It calls say once if it has to wait.
func AwaitResults(ctx context.Context, check func() []readiness.Blocker, say func(string)) []readiness.Blocker {
	isFatal := func(b readiness.Blocker) bool { return b.Weight == readiness.Fatal }
	for deadline, isFirst := time.Now().Add(resultTimeout), true; ; isFirst = false {
		found := check()
		awaited := slices.IndexFunc(found, func(b readiness.Blocker) bool { return b.AwaitsResult })
		if awaited < 0 || slices.ContainsFunc(found, isFatal) || time.Now().After(deadline) {
			return found
		}
		if isFirst {
			say(found[awaited].Text + "; waiting up to two minutes for its result")
		}
		if !wake.Sleep(ctx, askPause) {
			return found
		}
	}
}

// AskNodes has the nodes on which a move starts or stops something check that now.
func AskNodes(ctx context.Context, src *source.Source, move readiness.Move) []readiness.Blocker {
	client, err := src.Client()
	if err != nil || len(move.Nodes()) == 0 { // there is no running cluster, or no node to ask
		return nil
	}
	found, err := standby.Blockers(ctx, client, move)
	if err != nil {
		return []readiness.Blocker{{Weight: readiness.Unknown, Text: "the nodes were not checked: " + source.Message(err)}}
	}
	return found
}

// UnprovenReleases returns the servers of a move whose data the old node may be unable to read afterwards. Call it after
// [Check], which compares the programs, and before the commit.
func UnprovenReleases(ctx context.Context, src *source.Source, change inquiry.Case, move readiness.Move) []readiness.Unproven {
	cluster := readiness.Read(change.Before, change.Now)
	var evidence []readiness.Release
	if client, err := src.Client(); err == nil && cluster.UnprovenReleases(move, nil) != nil {
		evidence, _ = standby.Releases(ctx, client, move) // without evidence, all of them stay unproven
	}
	return cluster.UnprovenReleases(move, evidence)
}
