package mysql

import (
	"context"
	"time"

	"systole/agents/internal/proc"
	"systole/resources"
)

// pulseInterval is how often the replication of an instance is looked at between monitors.
const pulseInterval = time.Second

// Watch notices the end of the server, and in a promotable clone what a monitor should see at once, whatever its interval.
func (a Agent) Watch(ctx context.Context, op resources.Op) bool {
	s, err := read(op)
	if err != nil {
		<-ctx.Done()
		return false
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
	s.awaitNews(alive, p)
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

// pulse is how replication is at one moment.
type pulse struct {
	links
	commits
}

// links are the part of a pulse that stays the same while all is well.
type links struct {
	replicas                        int
	connected, applying, confirming bool
}

// news tells whether something has changed since an earlier pulse, or somebody waits for a monitor: clients of a primary for their
// commits, or the primary for a member that has lost it.
func (p pulse) news(before pulse) bool {
	return p.links != before.links || p.confirmers != before.confirmers || p.unconfirmed != before.unconfirmed ||
		p.stuck(before.commits) || p.confirming && !p.connected
}

// awaitNews returns when there is news or ctx is done. A server that does not answer is left to the regular monitor.
func (s server) awaitNews(ctx context.Context, p proc.Process) {
	tick := time.NewTicker(pulseInterval)
	defer tick.Stop()
	var before *pulse
	for {
		var err error
		if before == nil {
			s.dialect, err = s.identify(ctx, p)
		}
		if err == nil {
			if now, err := s.pulse(ctx); err == nil {
				if before != nil && now.news(*before) {
					return
				}
				before = &now
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// pulse keeps no connection: a crowded server has only one for the agent.
func (s server) pulse(ctx context.Context) (p pulse, err error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	c := s.local()
	defer c.Close()
	if p.commits, err = c.commits(ctx); err != nil {
		return p, err
	}
	hosts, err := c.rows(ctx, showReplicas[c.dialect])
	if err != nil {
		return p, err
	}
	now, err := c.replication(ctx)
	if err != nil {
		return p, err
	}
	confirming, err := c.isOn(ctx, confirms)
	p.links = links{len(hosts), now.connected, now.applying, confirming}
	return p, err
}
