package role

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/stray"
	"systole/agents/mysql/internal/timing"
	"systole/agents/nofollow"
)

// A replica's backlog is what it has received, and so confirmed, and not yet applied. A restart throws it away. While the primary
// is gone it is the only copy: so it is applied, and nothing fails meanwhile, since the cluster answers a failure with a restart.

// errBacklog: there is still something to apply.
var errBacklog = errors.New("this replica has not yet applied all the transactions that it has received")

// applyBacklog applies what was received, and waits for that at most for d. It disconnects the clients if their locks are in the way.
func (o *Operation) applyBacklog(ctx context.Context, c *session.Session, d time.Duration) error {
	now, err := c.Replication(ctx)
	if err != nil || !now.Keeps {
		return err
	}
	if !now.Applying {
		if self, err := c.Instance(ctx, o.op.Node); err != nil || self.Applied.Covers(now.Received) ||
			now.ApplyError != "" && o.cfg.AcceptDataLoss {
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
		return fmt.Errorf("%w, and replication has stopped: %s; fix the replication error, or set accept_data_loss=true", errBacklog, stray.WithoutQuery(now.ApplyError))
	}
	return errBacklog
}

// askBlocked counts the threads of replication that wait for the lock of a table, of a row or of a backup.
const askBlocked = "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'system user' AND (state LIKE 'Waiting for%lock' OR state LIKE 'Waiting for table flush' OR " +
	"id IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'))"

func (o *Operation) unblock(ctx context.Context, c *session.Session) error {
	if blocked, err := c.Value(ctx, askBlocked); err != nil || blocked == "0" {
		return err
	}
	o.log.Warn("disconnecting the database clients, because their locks prevent this replica from taking over")
	return c.EndClients(ctx)
}

// drain applies what was received and stops fetching. What is still Received then is lost.
//
// MariaDB throws a backlog away when both threads have stopped, so the one that fetches ends last. That thread takes leave of its
// source over a connection of its own. STOP SLAVE waits for that, for seconds if the source has lost its power; after a KILL nobody does.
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

// inLongTransaction tells whether the replica is applying something for whose end StopApplying would have to wait.
func inLongTransaction(ctx context.Context, c *session.Session, now session.Replication) bool {
	if !now.Applying || now.Delay > 0 {
		return false
	}
	before, _ := c.Instance(ctx, "") // whatever fails here fails again in what follows
	if done, _ := c.AwaitPosition(ctx, now.Received, timing.Briefly/2); done {
		return false
	}
	after, err := c.Instance(ctx, "")
	return err == nil && before.Applied.Covers(after.Applied)
}

// saveBacklog is for a stop, which cannot be refused: a replica without a primary applies what it has, as far as time allows.
func (o *Operation) saveBacklog(ctx context.Context, c *session.Session, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if own, err := c.IsOn(ctx, dialect.ReadOnly); !own {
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
	if its, err := source.IsOn(quick, dialect.ReadOnly); err == nil && !its {
		return nil // the primary has it all, and its commits would wait
	}
	self, err := o.drain(ctx, c, within)
	if err != nil || !self.Applied.Covers(self.Received) {
		return err
	}
	return nofollow.Replace(o.files.drainedFile(), []byte(self.Applied.String()), 0o600)
}
