package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// CheckSwitch says why a planned promotion of this node's running replica would fail, or keep clients waiting. It waits for an
// obstacle to pass until ctx is done, and changes nothing.
func (a Agent) CheckSwitch(ctx context.Context, op resources.Op) error {
	s, err := read(op)
	if err != nil {
		return err
	}
	return retry.Until(ctx, askAgain, a.replica(s, op).obstacleToSwitch)
}

// switchLag is the longest that a planned switch may have to wait for the backlog.
const switchLag = time.Second

func (r *replica) obstacleToSwitch(ctx context.Context) (err error) {
	notes, kept, err := r.notes(ctx)
	node, last, _ := Latest(notes)
	if last.Role != RolePrimary || node == r.op.Node { // there is nothing to interrupt
		return err
	}
	if copying, _ := r.seeding(); copying.running() || copying.Stage == StageReady {
		return retry.Final(fmt.Errorf("it is receiving a copy of the primary's data (%v)", copying))
	}
	if r.starting() {
		return errDetached
	}
	if r.dialect, err = r.monitor(ctx); err != nil {
		return fmt.Errorf("its server does not answer: %w", err)
	}
	if flaw := r.incomplete(r.marked()); flaw != nil {
		return retry.Final(flaw)
	}
	c := r.local()
	defer c.Close()
	if found, err := r.findStrays(ctx, c); err != nil || found.count > 0 {
		return cmp.Or(err, errors.New(`statements were run on the replica that the primary does not have; see "crm health"`))
	}
	now, err := c.replication(ctx)
	if err != nil {
		return err
	}
	if !now.fetching || !now.applying {
		return errors.New(`its replication has stopped; see "crm health"`)
	}
	if _, err := r.positionAt(ctx, r.address(r.op.Node, kept)); err != nil {
		return fmt.Errorf("the other servers could not log in to replicate from it (%w); check its bind-address, or wait for a new password to take effect", err)
	}
	target, err := r.positionAt(ctx, r.address(node, kept))
	switch {
	case last.relies(r.op.Node, notes) && now.connected && !denied(err): // a primary that is sick may be the reason for the switch
		target = now.received
	case err != nil:
		return fmt.Errorf("it cannot log in to the primary: %w", err)
	}
	if done, err := c.reach(ctx, target, switchLag); !done {
		return cmp.Or(err, fmt.Errorf("the replica is behind the primary (by %s s), and writes would stop until it has caught up", lagText(now.lag)))
	}
	return nil
}

// positionAt logs in as a replica does.
func (r *replica) positionAt(ctx context.Context, addr string) (Position, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*briefly)
	defer cancel()
	c := r.remote(addr)
	defer c.Close()
	return c.logged(ctx)
}
