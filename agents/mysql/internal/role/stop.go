package role

import (
	"context"
	"time"

	"systole/agents/mysql/internal/timing"
)

// This file stops an instance without losing its backlog (received but unapplied transactions) or completing an unacknowledged
// commit.

// scoreTimeout bounds a stop's requests to the cluster, which may have no DC.
const scoreTimeout = 2 * time.Second

// scoreDelay postpones a change of score that is not urgent, so that the cluster first takes the next step of a switchover.
const scoreDelay = 100 * time.Millisecond

// stop stops the server. It succeeds even if the promotion score cannot be removed.
func (o *Operation) stop(ctx context.Context) error {
	o.seeder.Abandon("the instance was stopped")
	if err := o.server.Stop(ctx, o.prepareStop(ctx)); err != nil {
		return err
	}
	if err := o.forgetStart(); err != nil {
		return err
	}
	if o.attrs.InCluster() {
		ctx, cancel := context.WithTimeout(ctx, scoreTimeout)
		defer cancel()
		if err := o.attrs.ScoreLater(ctx, -1, scoreDelay); err != nil { // -1 removes the score
			o.log.Info("cannot remove the promotion score", "err", err)
		}
	}
	return nil
}

// prepareStop applies the backlog, and returns the time for a clean shutdown. That is 0, which kills the server, if a
// commit may be waiting for a replica: a shutdown would complete it, although the next primary lacks it.
func (o *Operation) prepareStop(ctx context.Context) (grace time.Duration) {
	if o.server.DiskFull() && o.isDispensable(ctx) {
		return 0 // a clean shutdown would hang on the full disk
	}
	until := time.Now().Add(timing.StopGrace(o.op))
	quick, cancel := context.WithTimeout(ctx, time.Until(until)/4)
	defer cancel()
	var err error
	if o.server.Dialect, err = o.server.Ping(quick); err != nil { // waiting commits may hold all connections
		return 0
	}
	c := o.server.Connect()
	defer c.Close()
	if err := o.saveBacklog(ctx, c, time.Until(until)*3/4); err != nil {
		o.log.Warn("cannot confirm that this replica has applied all the transactions that it received; stopping it anyway, which may lose transactions that no other replica has received", "err", err)
	}
	quick, cancel = context.WithTimeout(ctx, time.Second)
	defer cancel()
	if now, err := c.Commits(quick); err != nil || now.Waiting > 0 || o.server.DiskFull() { // on a full disk, a shutdown hangs
		return 0
	}
	return time.Until(until)
}

// isDispensable reports whether the server is known to have no backlog that only it has.
func (o *Operation) isDispensable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, scoreTimeout)
	defer cancel()
	return o.server.LearnDialect(ctx) == nil && !o.peers.MayHaveOnlyCopy(ctx)
}
