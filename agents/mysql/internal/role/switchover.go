package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/seed"
	"systole/agents/mysql/internal/session"
)

// switchLag is the longest that a switchover may have to wait for the replica to apply what it has received.
const switchLag = time.Second

// CheckSwitchover returns why a planned promotion of this replica would fail, or keep clients waiting.
func (o *Operation) CheckSwitchover(ctx context.Context) (err error) {
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	node, last, _ := lineage.Latest(notes)
	if !hasPrimary(o.op.Node, notes) { // there is nothing to interrupt
		return err
	}
	if copying, _ := o.seeder.Progress(); seed.IsRunning(copying) || copying.Stage == seed.StageReady {
		return retry.Final(fmt.Errorf("it is receiving a copy of the primary's data (%v)", copying))
	}
	if o.Starting() {
		return dbserver.ErrDetached
	}
	if o.server.Dialect, err = o.server.Ping(ctx); err != nil {
		return fmt.Errorf("its server does not answer: %w", err)
	}
	if flaw := o.explainFlaw(o.server.Flaw()); flaw != nil {
		return retry.Final(flaw)
	}
	c := o.server.Connect()
	defer c.Close()
	if found, err := o.strays.Find(ctx, c); err != nil || found.Count > 0 {
		return cmp.Or(err, errors.New(`statements were run on the replica that the primary does not have; see "crm health"`))
	}
	now, err := c.Replication(ctx)
	if err != nil {
		return err
	}
	if !now.Fetching || !now.Applying {
		return errors.New(`its replication has stopped; see "crm health"`)
	}
	if _, err := o.peers.PositionAt(ctx, o.peers.Address(o.op.Node, nodeAttrs)); err != nil {
		return fmt.Errorf("the other servers could not log in to replicate from it (%w); check its bind-address, or wait for a new password to take effect", err)
	}
	target, err := o.peers.PositionAt(ctx, o.peers.Address(node, nodeAttrs))
	switch {
	case lineage.Relies(last, o.op.Node, notes) && now.Connected && !session.IsDenied(err):
		target = now.Received // it has every acknowledged write, so tolerate a failing primary, which may be the reason to switch
	case err != nil:
		return fmt.Errorf("it cannot log in to the primary: %w", err)
	}
	if done, err := c.AwaitPosition(ctx, target, switchLag); !done {
		return cmp.Or(err, fmt.Errorf("the replica is behind the primary (by %s s), and writes would stop until it has caught up", lagText(now.Lag)))
	}
	return nil
}
