package goal

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/agents/drbd"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/consensus/wake"
	"systole/crm/readiness"
)

// This file waits until a node's copies of the data (DRBD mirrors and database replicas) have caught up, so that
// services can move there. A [readiness.Backlog] describes one copy that has not.

const (
	// stallTimeout ends a wait in which nothing is being copied, and nothing changes.
	stallTimeout = 2 * time.Minute
	// progressInterval is the least time between two lines of progress, and remindInterval the longest.
	progressInterval = 5 * time.Second
	remindInterval   = time.Minute
)

// AwaitData waits until a node is online, and its mirrors and replicas could take over. It passes lines of progress
// to report. The error has exit status 113 if waiting does not help.
func AwaitData(ctx context.Context, src *source.Source, node string, report func(string)) error {
	var state, reported string // the current description of the backlog, and the last line of progress
	var progressedAt, reportedAt time.Time
	for {
		backlog, isBehind, err := worstBacklog(ctx, src, node)
		if err != nil {
			return err
		}
		if !isBehind {
			if reported != "" {
				report(node + " has caught up")
			}
			return nil
		}
		current := describe(backlog, node)
		isProgressing := current != state || backlog.Prospect == readiness.Copying
		if isProgressing {
			state, progressedAt = current, time.Now()
		}
		if backlog.Prospect == readiness.Hopeless || time.Since(progressedAt) > stallTimeout {
			return exit.Errorf(exit.Unsatisfied, `%s is not ready to take over: %s; see "crm health"`, node, state)
		}
		if time.Since(reportedAt) >= progressInterval {
			line := state + amountLeft(ctx, backlog)
			if line != reported || time.Since(reportedAt) >= remindInterval {
				report("waiting for " + line)
				reported, reportedAt = line, time.Now()
			}
		}
		if !wake.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
}

// worstBacklog returns the node's backlog that is least likely to end. For an offline node, it has no Resource.
func worstBacklog(ctx context.Context, src *source.Source, node string) (_ readiness.Backlog, found bool, _ error) {
	s, err := idleStatus(ctx, src)
	if err != nil {
		return readiness.Backlog{}, false, err
	}
	if n, known := s.Node(node); known && !n.Online {
		return readiness.Backlog{Reason: "it is offline"}, true, nil
	}
	all := readiness.Read(s.Source, s.Now).Backlogs(node)
	if all == nil {
		return readiness.Backlog{}, false, nil
	}
	return slices.MaxFunc(all, func(a, b readiness.Backlog) int { return int(a.Prospect - b.Prospect) }), true, nil
}

func describe(b readiness.Backlog, node string) string {
	if b.Resource == "" {
		return node + ": " + b.Reason
	}
	return fmt.Sprintf("%s on %s: %s", b.Resource, node, b.Reason)
}

// amountLeft asks this machine's DRBD how much it has yet to copy. It is "" on a machine without that mirror.
func amountLeft(ctx context.Context, b readiness.Backlog) string {
	if b.Mirror == "" {
		return ""
	}
	s, err := drbd.Tools{}.State(ctx, b.Mirror)
	if err != nil || s.OutOfSync == 0 {
		return ""
	}
	const kibPerMiB = 1024
	return fmt.Sprintf(" (%d MiB to go)", (s.OutOfSync+kibPerMiB-1)/kibPerMiB)
}
