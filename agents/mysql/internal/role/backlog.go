package role

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/errant"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
)

// This file applies a replica's backlog: the transactions that it has received and acknowledged, but not yet applied. If the
// primary has died, the backlog may be their only copy, and a restart discards it. So no operation may fail in that state,
// because the cluster would restart the server.

// errBacklog means that some of the backlog is still to be applied.
var errBacklog = errors.New("this replica has not yet applied all the transactions that it has received")

// applyBacklog waits up to d until the backlog is applied. It starts the SQL thread, and disconnects clients that block it.
func (o *Operation) applyBacklog(ctx context.Context, c *session.Session, d time.Duration) error {
	now, err := c.Replication(ctx)
	if err != nil || !now.KeepsBacklog {
		return err
	}
	if !now.Applying {
		givenUp := now.ApplyError != "" && o.cfg.AcceptDataLoss // the SQL error blocks the backlog, and the user accepts its loss
		if self, err := c.Instance(ctx, o.op.Node); err != nil || self.Applied.Covers(now.Received) || givenUp {
			return err
		}
		if err := c.Exec(ctx, dialect.StartReplica[c.Dialect]+" SQL_THREAD"); err != nil {
			return err
		}
	}
	for until := time.Now().Add(d); ; {
		if done, err := c.AwaitPosition(ctx, now.Received, min(d, time.Second)); err != nil || done {
			return err
		}
		if err := o.unblock(ctx, c); err != nil {
			return err
		}
		if time.Now().After(until) {
			break
		}
	}
	if now, err := c.Replication(ctx); err == nil && now.ApplyError != "" {
		return fmt.Errorf("%w, and replication has stopped: %s; fix the replication error, or set accept_data_loss=true", errBacklog, errant.WithoutQuery(now.ApplyError))
	}
	return errBacklog
}

// askBlocked counts the threads of replication that wait for the lock of a table, of a row or of a backup.
const askBlocked = "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'system user' AND (state LIKE 'Waiting for%lock' OR state LIKE 'Waiting for table flush' OR " +
	"id IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'))"

// unblock disconnects all clients if a replication thread is waiting for a lock.
func (o *Operation) unblock(ctx context.Context, c *session.Session) error {
	if blocked, err := c.Value(ctx, askBlocked); err != nil || blocked == "0" {
		return err
	}
	o.log.Warn("disconnecting the database clients, because their locks prevent this replica from taking over")
	return c.EndClients(ctx)
}

// drain applies the backlog and stops fetching. If the result's Received is beyond its Applied, the difference is lost.
//
// MariaDB discards the backlog when both threads have stopped, so the fetching thread ends last. It is killed, because
// STOP SLAVE would wait for it to sign off from its source, which takes seconds if that has lost power.
func (o *Operation) drain(ctx context.Context, c *session.Session, within time.Duration) (lineage.Instance, error) {
	until := time.Now().Add(within)
	if err := o.applyBacklog(ctx, c, within); err != nil {
		return lineage.Instance{}, err
	}
	if err := o.checkCustody(ctx, c); err != nil {
		return lineage.Instance{}, err
	}
	o.files.forgetFollowing()
	if err := c.StopFetching(ctx); err != nil {
		return lineage.Instance{}, err
	}
	if err := o.applyBacklog(ctx, c, max(time.Until(until), time.Second)); err != nil {
		return lineage.Instance{}, err
	}
	end, err := c.Replication(ctx)
	if err != nil {
		return lineage.Instance{}, err
	}
	self, err := c.Instance(ctx, o.op.Node)
	self.Received = end.Received
	if err != nil || !self.Applied.Covers(self.Received) {
		return self, err
	}
	return self, o.files.endCustody()
}

// inLongTransaction reports whether the replica is applying something for whose end StopApplying would have to wait.
func inLongTransaction(ctx context.Context, c *session.Session, now session.Replication) bool {
	if !now.Applying || now.Delay > 0 {
		return false
	}
	// A position that does not move during a short wait means that one transaction is taking long.
	before, _ := c.Instance(ctx, "") // whatever fails here fails again in what follows
	if done, _ := c.AwaitPosition(ctx, now.Received, timing.ShortWait/2); done {
		return false
	}
	after, err := c.Instance(ctx, "")
	return err == nil && before.Applied.Covers(after.Applied)
}

// saveBacklog applies the backlog before a stop, as far as time allows, unless a writable primary still answers.
func (o *Operation) saveBacklog(ctx context.Context, c *session.Session, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if readOnly, err := c.IsOn(ctx, dialect.ReadOnly); !readOnly { // a primary has no backlog
		return err
	}
	now, err := c.Replication(ctx)
	if err != nil || !now.Configured {
		return err
	}
	quick, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	source := o.peers.Connect(now.Source)
	defer source.Close()
	if sourceReadOnly, err := source.IsOn(quick, dialect.ReadOnly); err == nil && !sourceReadOnly {
		return nil // the primary has every transaction, and draining would make its commits wait for this replica
	}
	self, err := o.drain(ctx, c, within)
	if err != nil || !self.Applied.Covers(self.Received) {
		return err
	}
	return nofollow.Replace(o.files.drainedFile(), []byte(self.Applied.String()), 0o600)
}
