package systemd

import (
	"context"
	"fmt"
	"iter"
	"time"

	"systole/agents/internal/retry"
)

// This file queues systemd jobs and waits for them. It must never wait for a job that in turn waits for the cluster daemon.
//
// When the daemon's unit is stopped, the daemon first stops its resources. Meanwhile systemd holds back the stop of
// every unit that is ordered before the daemon, by the drop-in or through other units, which would be a deadlock. The
// cluster has its own order, so such a job is queued again with ignore-dependencies.

// Verb is the type of a job.
type Verb string

// The jobs that the agent asks for.
const (
	Start  Verb = "start"
	Stop   Verb = "stop"
	Reload Verb = "reload"
)

// Order says whether a job waits for the jobs that are ordered before it. The values are job modes of systemctl(1).
type Order string

// A job that is queued again with OutOfTurn stays the same job; the jobs that it has pulled in stay too.
const (
	InTurn    Order = "replace"
	OutOfTurn Order = "ignore-dependencies"
)

// Job is a job in systemd's queue.
type Job struct {
	ID   uint32
	Unit string
}

// runJob queues a job, waits for it, and returns the unit's state afterwards.
func (a *Agent) runJob(ctx context.Context, bus Bus, verb Verb) (st State, err error) {
	a.awaitOtherJob(ctx, bus)
	if err := bus.Queue(ctx, verb, a.unit, InTurn); err != nil {
		return st, err
	}
	var ahead []Job
	for range polls(ctx) {
		now, err := bus.State(ctx, a.unit)
		if err == nil && now.Job == 0 && now.phase() != changing {
			return now, nil
		}
		if err == nil {
			st = now
			st.reportExtension(ctx)
			ahead, err = a.unblock(ctx, bus, verb, st.Job)
		}
		// After a timeout, the messages below say more than err, provided that the unit's state was read at least once.
		if err != nil && (ctx.Err() == nil || st.Active == "") {
			return st, err
		}
	}
	if len(ahead) > 0 {
		return st, fmt.Errorf("the %s job for unit %s is waiting for unit %s", verb, a.unit, ahead[0].Unit)
	}
	return st, fmt.Errorf("unit %s is still %s", a.unit, st)
}

// unblock queues a job again with ignore-dependencies if all jobs ahead of it wait for the cluster daemon. It returns the jobs
// that the job is waiting for, for use in an error message.
func (a *Agent) unblock(ctx context.Context, bus Bus, verb Verb, job uint32) ([]Job, error) {
	if job == 0 {
		return nil, nil
	}
	ahead, err := bus.Ahead(ctx, job)
	if err != nil || len(ahead) == 0 {
		return nil, err
	}
	for _, j := range ahead {
		if held, err := a.heldByDaemon(ctx, bus, j, map[Job]bool{}); err != nil || !held {
			return []Job{j}, err
		}
	}
	return ahead, bus.Queue(ctx, verb, a.unit, OutOfTurn)
}

// heldByDaemon reports whether a job is the daemon's, or waits for it through any number of others.
func (a *Agent) heldByDaemon(ctx context.Context, bus Bus, job Job, seen map[Job]bool) (bool, error) {
	if job.Unit == a.cfg.daemon() {
		return true, nil
	}
	if seen[job] {
		return false, nil
	}
	seen[job] = true
	ahead, err := bus.Ahead(ctx, job.ID)
	for _, j := range ahead {
		if held, err := a.heldByDaemon(ctx, bus, j, seen); err != nil || held {
			return held, err
		}
	}
	return false, err
}

// Most jobs take milliseconds and some take minutes, so the pause between two polls grows.
const (
	firstPause   = 2 * time.Millisecond
	longestPause = 100 * time.Millisecond
)

// polls yields at once, and then after each pause until ctx ends.
func polls(ctx context.Context) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		for pause := firstPause; yield(struct{}{}); pause = min(pause*3/2, longestPause) {
			if !retry.Sleep(ctx, pause) {
				return
			}
		}
	}
}
