package role

import (
	"cmp"
	"context"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// This file demotes a primary: it stops all writes first, and then records the final position.

// demote makes the server read-only, which must succeed even if the cluster cannot be reached. It then tries to record
// the demotion. If that fails, this node stays the last primary on record, which is safe.
func (o *Operation) demote(ctx context.Context) (err error) {
	if o.Starting() { // a starting server is read-only
		return nil
	}
	if o.server.Dialect, err = o.server.Ping(ctx); err != nil {
		return err
	}
	c := o.server.Connect()
	defer c.Close()
	self, err := c.Instance(ctx, o.op.Node)
	if err == nil && !self.ReadOnly && !lineage.IsCopy(self) {
		o.events.Record(ctx)
	}
	if err := o.closeWrites(ctx, c, self); err != nil {
		return err
	}
	o.peers.RefreshAccounts(ctx)
	if err := o.recordDemotion(ctx, c); err != nil {
		o.log.Warn("the instance was demoted, but the demotion could not be recorded, so the cluster still regards this node as the last primary", "err", err)
	}
	return nil
}

// recordDemotion waits for a replica to receive everything, and records the final position. Semi-synchronous
// replication stays on until the instance follows or is promoted, because MySQL takes a second to turn it off.
func (o *Operation) recordDemotion(ctx context.Context, c *session.Session) error {
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	if err != nil {
		return err
	}
	self, err := c.Instance(ctx, o.op.Node)
	if err != nil {
		return err
	}
	if own := notes[o.op.Node]; isPromoted(self, notes) { // otherwise it was never promoted, and there is no demotion to record
		successor := o.peers.AwaitSuccessor(ctx, self.Applied, nodeAttrs)
		o.log.Info("demoted", "position", self.Applied.String(), "peer", successor)
		if err := o.attrs.WriteNote(ctx, lineage.Note{Role: lineage.RoleDemoted, Term: own.Term, Nonce: own.Nonce,
			At: self.Applied, State: own.State}); err != nil {
			return err
		}
		return o.attrs.ScoreLater(ctx, attrs.ScoreIn, scoreDelay) // the last primary has every write
	}
	return o.updateScore(ctx)
}

// closeWrites makes the server read-only and disconnects its clients. Their locks can block the switch, and accounts with READ
// ONLY ADMIN (part of GRANT ALL, and before 10.11 of SUPER) could go on writing. A commit that waits for a replica blocks the
// switch too, but disconnecting its client would complete it without any replica having it. So if no replica acknowledges a test
// write, the server is killed instead.
func (o *Operation) closeWrites(ctx context.Context, c *session.Session, self lineage.Instance) error {
	if err := c.LimitLockWait(ctx); err != nil {
		return err
	}
	for {
		blocked := o.events.Park(ctx, c)
		if blocked == nil {
			blocked = c.RefuseWrites(ctx)
		}
		if blocked == nil {
			return c.EndClients(ctx)
		}
		if !session.IsLockTimeout(blocked) || ctx.Err() != nil {
			return blocked
		}
		if !lineage.IsCopy(self) { // on a replica, a write would make it diverge
			if err := c.TestWrite(ctx); err != nil && !session.IsLockTimeout(err) {
				return cmp.Or(o.server.Stop(ctx, 0),
					ocferr.Errorf(resources.NotRunning,
						"the server could not be demoted and was killed, because its commits were waiting for an acknowledgement that no replica sent: %w", err))
			}
		}
		if err := c.EndClients(ctx); err != nil {
			return err
		}
	}
}
