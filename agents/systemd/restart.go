package systemd

import (
	"context"
	"fmt"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// This file waits while somebody else restarts a unit: the administrator, a hook, or the package manager.

const (
	// restartGap covers "systemctl stop; systemctl start". It delays the recovery from a clean exit, but not from a crash.
	restartGap = time.Second
	// otherJobTimeout bounds the wait for somebody else's job, which queueing our job would cancel. The other job may hang, and
	// ours must still have time to succeed.
	otherJobTimeout = 15 * time.Second
)

// waitDeadline returns when a wait ends: after limit, or after a third of the operation's remaining time if that is less.
func waitDeadline(ctx context.Context, limit time.Duration) time.Time {
	limit = min(limit, retry.TimeLeft(ctx)/3)
	return time.Now().Add(limit)
}

// expectsRunning reports whether op is a monitor for which a stopped unit is a failure.
func expectsRunning(op resources.Op) bool { return op.Interval > 0 && op.Meta["role"] != "Stopped" }

// settled waits while the unit is between two states, or has been stopped by somebody who is likely to start it again.
func (a *Agent) settled(ctx context.Context, bus Bus, op resources.Op) (st State, err error) {
	var startBy time.Time // set when the unit is first found inactive: until when to wait for somebody to start it
	for range polls(ctx) {
		st, err = bus.State(ctx, a.unit)
		switch {
		case err != nil:
			return st, err
		case st.down() && expectsRunning(op) && a.waitsForDaemon(ctx, bus, st):
			st.Job = 0 // report the unit as stopped: its job cannot run before the cluster daemon has stopped this resource
			return st, nil
		case st.phase() == changing:
			continue
		case st.Active != "inactive" || !expectsRunning(op):
			return st, nil
		case startBy.IsZero():
			startBy = waitDeadline(ctx, restartGap)
		}
		if time.Now().After(startBy) {
			return st, nil
		}
	}
	return st, fmt.Errorf("unit %s is still %s", a.unit, st)
}

func (a *Agent) waitsForDaemon(ctx context.Context, bus Bus, st State) bool {
	if st.Job == 0 {
		return false
	}
	held, _ := a.heldByDaemon(ctx, bus, Job{st.Job, a.unit}, map[Job]bool{})
	return held
}

// awaitOtherJob waits a while for a job that the unit already has. Errors are left to the caller's next request.
func (a *Agent) awaitOtherJob(ctx context.Context, bus Bus) {
	end := waitDeadline(ctx, otherJobTimeout)
	for range polls(ctx) {
		st, err := bus.State(ctx, a.unit)
		if err != nil || st.Job == 0 || time.Now().After(end) || a.waitsForDaemon(ctx, bus, st) {
			return
		}
	}
}

// AwaitJob waits a while for the job of a unit, if there is systemd, such a unit and a job.
func (c Config) AwaitJob(ctx context.Context, name string) {
	bus, err := c.dial(ctx)
	if err != nil {
		return
	}
	defer bus.Close()
	(&Agent{c, unitName(name)}).awaitOtherJob(ctx, bus)
}
