package mysql

import (
	"context"
	"time"

	"systole/agents/internal/proc"
	"systole/agents/internal/retry"
	"systole/agents/nofollow"
	"systole/resources"
)

// sampleInterval is how often the replication of an instance is looked at between monitors.
const sampleInterval = time.Second

// Watch notices the end of the server, and in a promotable clone what a monitor should see at once, whatever its interval.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := read(op)
	if err != nil {
		<-ctx.Done()
		return false
	}
	if a.replica(s, op).starting() {
		return retry.Sleep(ctx, briefly)
	}
	p, running := s.running()
	if !running {
		return ctx.Err() == nil
	}
	h, err := proc.Open(p.PID)
	if err != nil {
		return ctx.Err() == nil
	}
	defer h.Close()
	if !promotable(op) {
		return h.Wait(ctx)
	}
	alive, release := while(ctx, h)
	defer release()
	a.replica(s, op).awaitNews(alive, p)
	return ctx.Err() == nil
}

// while is a context that also ends with a process.
func while(ctx context.Context, h *proc.Handle) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cancel()
		h.Wait(ctx)
	}()
	return ctx, func() { cancel(); <-done }
}

// sample is how replication is at one moment.
type sample struct {
	links
	commits
	notes map[string]Note // nil if they were not read
}

// links are the part of a sample that stays the same while all is well.
type links struct {
	source, mark, events, seeding, threads    string
	strays                                    uint64
	replicas, delay                           int
	connected, applying, confirming, readOnly bool
}

// news tells whether something has changed since an earlier sample, or somebody waits for a monitor: clients of a primary for their
// commits, or the primary for a member that has lost it.
func (s sample) news(before sample) bool {
	return s.links != before.links || s.confirmers != before.confirmers || s.unconfirmed != before.unconfirmed ||
		s.stuck(before.commits) || s.confirming && !s.connected
}

// joining tells whether a node has a step to take, or to report, on a replica's way to membership.
func (s sample) joining(node string, before sample) bool {
	primary, last, _ := Latest(s.notes)
	if primary != node {
		return s.connected && ReplicaDuty(node, last, s.notes[node]) != DutyNone
	}
	exposed := func(s sample) bool { return Plan{Note: s.notes[node]}.Exposure(Sight{Notes: s.notes}) != nil }
	return s.replicas > 0 && (exposed(s) || exposed(before))
}

// settling is for how many samples after the last news the notes are read too.
const settling = 20

// awaitNews returns when there is news or ctx is done. A server that does not answer is left to the regular monitor.
func (r *replica) awaitNews(ctx context.Context, p proc.Process) {
	err := retry.Until(ctx, sampleInterval, func(ctx context.Context) (err error) {
		r.dialect, err = r.identify(ctx, p)
		return err
	})
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	var before *sample
	for n := 0; err == nil; n++ {
		if nofollow.Remove(r.newsFile()) == nil {
			return
		}
		if now, err := r.sample(ctx); err == nil {
			if n < settling && r.semiSync {
				now.notes, _, _ = r.notes(ctx) // without them there is no step
			}
			if before != nil && (now.news(*before) || now.joining(r.op.Node, *before)) {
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

// sample keeps no connection: a crowded server has only one for the agent.
func (r *replica) sample(ctx context.Context) (s sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	c := r.local()
	defer c.Close()
	if s.commits, err = c.commits(ctx); err != nil {
		return s, err
	}
	hosts, err := c.rows(ctx, showReplicas[c.dialect])
	if err != nil {
		return s, err
	}
	now, err := c.replication(ctx)
	if err != nil {
		return s, err
	}
	var events string
	var stray strays
	var threads threadSet
	replica, _ := c.isOn(ctx, readOnly)
	if replica {
		_ = r.mark(now.filter) // it may be gone when the monitor comes, which reports what fails here
		stray, _ = r.findStrays(ctx, c)
		threads, _ = r.replicationThreads(ctx, c)
	} else {
		events = c.eventsDigest(ctx)
	}
	confirming, err := c.isOn(ctx, confirms)
	seeding, _ := r.seeding()
	s.links = links{now.source, r.marked(), events, seeding.String(), threads.String(), stray.count, len(hosts), now.delay, now.connected, now.applying, confirming, replica}
	return s, err
}
