package role

import (
	"context"
	"time"

	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/errant"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/scheduledevents"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
)

// This file samples the replication between monitors, so that a change triggers a monitor at once.

type sample struct {
	steadyState
	session.Commits
	notes map[string]lineage.Note // nil if they were not read
}

// steadyState is the part of a sample that stays the same while all is well. It is only ever compared as a whole.
type steadyState struct {
	source, mark, events, seeding, threads    string // mark is from Server.Flaw; events is a digest
	strays                                    uint64 // transactions run on the replica itself
	replicas, delay                           int
	connected, applying, confirming, readOnly bool
}

// needsMonitor reports whether the state has changed since an earlier sample, or only a monitor can unblock somebody:
// commits are stuck, or a member has lost its connection.
func (s sample) needsMonitor(before sample) bool {
	changed := s.steadyState != before.steadyState || s.Confirmers != before.Confirmers || s.Unconfirmed != before.Unconfirmed
	return changed || s.Stuck(before.Commits) || s.confirming && !s.connected
}

// joining reports whether a replica is on its way to acknowledging commits, and node's monitor must take or report the next step.
func (s sample) joining(node string, before sample) bool {
	primary, last, _ := lineage.Latest(s.notes)
	if primary != node {
		return s.connected && lineage.ReplicaDuty(node, last, s.notes[node]) != lineage.DutyNone
	}
	exposed := func(s sample) bool { // no replica could take over
		return lineage.Plan{Note: s.notes[node]}.Exposure(lineage.Sight{Notes: s.notes}) != nil
	}
	return s.replicas > 0 && (exposed(s) || exposed(before))
}

// samplesWithNotes is how many samples of one AwaitChange also read the notes, the replication records in the CIB.
const samplesWithNotes = 20

// AwaitChange returns when a monitor is needed or ctx is done. A server that does not answer is left to the regular monitor.
func (o *Operation) AwaitChange(ctx context.Context, p proc.Process) {
	err := retry.Until(ctx, timing.SampleInterval, func(ctx context.Context) (err error) {
		o.server.Dialect, err = o.server.Identify(ctx, p)
		return err
	})
	tick := time.NewTicker(timing.SampleInterval)
	defer tick.Stop()
	var before *sample
	for n := 0; err == nil; n++ {
		if nofollow.Remove(o.files.monitorRequestFile()) == nil {
			return
		}
		if now, err := o.sample(ctx); err == nil {
			if n < samplesWithNotes && o.cfg.SemiSync {
				now.notes, _, _ = o.attrs.Notes(ctx) // on error, joining finds nothing to do
			}
			if before != nil && (now.needsMonitor(*before) || now.joining(o.op.Node, *before)) {
				return
			}
			before = &now
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// sample takes one sample. It keeps no connection open, because a server at max_connections has only one for the agent.
func (o *Operation) sample(ctx context.Context) (s sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	c := o.server.Connect()
	defer c.Close()
	if s.Commits, err = c.Commits(ctx); err != nil {
		return s, err
	}
	hosts, err := c.Rows(ctx, dialect.ShowReplicas[c.Dialect])
	if err != nil {
		return s, err
	}
	now, err := c.Replication(ctx)
	if err != nil {
		return s, err
	}
	var events string
	var stray errant.Found
	var threads threadSet
	replica, _ := c.IsOn(ctx, dialect.ReadOnly)
	if replica {
		_ = o.server.AddFlaw(now.Filter) // record a filter now: it may be removed before the next monitor
		stray, _ = o.strays.Find(ctx, c)
		threads, _ = o.files.replicationThreads(ctx, c)
	} else {
		events = scheduledevents.Digest(ctx, c)
	}
	confirming, err := c.IsOn(ctx, dialect.SemiSyncReplica)
	seeding, _ := o.seeder.Progress()
	s.steadyState = steadyState{
		source: now.Source, mark: o.server.Flaw(), events: events, seeding: seeding.String(), threads: threads.String(),
		strays: stray.Count, replicas: len(hosts), delay: now.Delay,
		connected: now.Connected, applying: now.Applying, confirming: confirming, readOnly: replica,
	}
	return s, err
}
