package role

import (
	"context"
	"time"

	"systole/agents/mysql/internal/timing"
)

// This file stops an instance without losing a backlog or completing an unconfirmed commit.

// scoreWithin bounds what a stop says to the cluster, which may have no DC.
const scoreWithin = 2 * time.Second

// soon is the delay of scores for which nobody should wait: the cluster has the next step of a move to do.
const soon = 100 * time.Millisecond

// stop stops the server. The stop does not fail when the cluster cannot be told to remove the promotion score.
func (o *Operation) stop(ctx context.Context) error {
	o.seeder.Abandon("the instance was stopped")
	if err := o.server.Stop(ctx, o.prepareStop(ctx)); err != nil {
		return err
	}
	if err := o.forgetStart(); err != nil {
		return err
	}
	if o.attrs.InCluster() {
		ctx, cancel := context.WithTimeout(ctx, scoreWithin)
		defer cancel()
		if err := o.attrs.ScoreLater(ctx, -1, soon); err != nil {
			o.log.Info("cannot remove the promotion score", "err", err)
		}
	}
	return nil
}

// prepareStop prepares a stop, and says how long the server then has to end in order. It has no time if a commit may still wait
// for a replica: it would let that through, and have what the next primary lacks. As after a power cut, the log then has it and the tables have not.
func (o *Operation) prepareStop(ctx context.Context) (grace time.Duration) {
	if o.server.DiskFull() && o.isDispensable(ctx) {
		return 0
	}
	until := time.Now().Add(timing.StopGrace(o.op))
	quick, cancel := context.WithTimeout(ctx, time.Until(until)/4)
	defer cancel()
	var err error
	if o.server.Dialect, err = o.server.Ping(quick); err != nil { // with too many waiting clients it answers nobody
		return 0
	}
	c := o.server.Connect()
	defer c.Close()
	if err := o.saveBacklog(ctx, c, time.Until(until)*3/4); err != nil {
		o.log.Warn("cannot confirm that this replica has applied all the transactions that it received; stopping it anyway, which may lose transactions that no other replica has received", "err", err)
	}
	quick, cancel = context.WithTimeout(ctx, time.Second)
	defer cancel()
	if now, err := c.Commits(quick); err != nil || now.Waiting > 0 || o.server.DiskFull() { // a shutdown would wait for room
		return 0
	}
	return time.Until(until)
}

// isDispensable tells whether the server is known to have no backlog that only it has.
func (o *Operation) isDispensable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, scoreWithin)
	defer cancel()
	return o.server.LearnDialect(ctx) == nil && !o.peers.MayHaveOnlyCopy(ctx)
}
