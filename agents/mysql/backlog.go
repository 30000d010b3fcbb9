package mysql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/nofollow"
	"systole/resources"
)

// A replica's backlog is what it has received, and so confirmed, and not yet applied. A restart throws it away. While the primary
// is gone it is the only copy: so it is applied, and nothing fails meanwhile, since the cluster answers a failure with a restart.

// errBacklog: there is still something to apply.
var errBacklog = errors.New("this replica has not yet applied all the transactions that it has received")

// applyBacklog applies what was received, and waits for that at most for d. It disconnects the clients if their locks are in the way.
func (r *replica) applyBacklog(ctx context.Context, c *session, d time.Duration) error {
	now, err := c.replication(ctx)
	if err != nil || !now.keeps {
		return err
	}
	if !now.applying {
		if self, err := c.instance(ctx, r.op.Node); err != nil || self.Applied.Covers(now.received) || now.applyError != "" && r.accept {
			return err
		}
		if err := c.exec(ctx, startReplica[c.dialect]+" SQL_THREAD"); err != nil {
			return err
		}
	}
	for until := time.Now().Add(d); ; {
		if done, err := c.reach(ctx, now.received, min(d, time.Second)); err != nil || done {
			return err
		}
		if err := r.unblock(ctx, c); err != nil {
			return err
		}
		if time.Now().After(until) {
			break
		}
	}
	if now, err := c.replication(ctx); err == nil && now.applyError != "" {
		return fmt.Errorf("%w, and replication has stopped: %s; fix the replication error, or set accept_data_loss=true", errBacklog, withoutQuery(now.applyError))
	}
	return errBacklog
}

// askBlocked counts the threads of replication that wait for the lock of a table, of a row or of a backup.
const askBlocked = "SELECT COUNT(*) FROM information_schema.processlist WHERE user = 'system user' AND (state LIKE 'Waiting for%lock' OR state LIKE 'Waiting for table flush' OR " +
	"id IN (SELECT trx_mysql_thread_id FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'))"

func (r *replica) unblock(ctx context.Context, c *session) error {
	if blocked, err := c.word(ctx, askBlocked); err != nil || blocked == "0" {
		return err
	}
	r.log.Warn("disconnecting the database clients, because their locks prevent this replica from taking over")
	return c.endClients(ctx)
}

// drain applies what was received and stops fetching. What is still Received then is lost.
//
// MariaDB throws a backlog away when both threads have stopped, so the one that fetches ends last. That thread takes leave of its
// source over a connection of its own. STOP SLAVE waits for that, for seconds if the source has lost its power; after a KILL nobody does.
func (r *replica) drain(ctx context.Context, c *session, within time.Duration) (Instance, error) {
	until := time.Now().Add(within)
	if err := r.applyBacklog(ctx, c, within); err != nil {
		return Instance{}, err
	}
	if err := r.checkCustody(ctx, c); err != nil {
		return Instance{}, err
	}
	r.forgetFollowing()
	if err := c.stopFetching(ctx); err != nil {
		return Instance{}, err
	}
	if err := r.applyBacklog(ctx, c, max(time.Until(until), time.Second)); err != nil {
		return Instance{}, err
	}
	end, err := c.replication(ctx)
	if err != nil {
		return Instance{}, err
	}
	self, err := c.instance(ctx, r.op.Node)
	self.Received = end.received
	if err != nil || !self.Applied.Covers(self.Received) {
		return self, err
	}
	return self, r.endCustody()
}

func (c *session) stopFetching(ctx context.Context) error {
	if c.dialect == mySQL {
		return c.exec(ctx, "STOP REPLICA IO_THREAD")
	}
	return c.kill(ctx, "command = 'Slave_IO'")
}

// stopApplying is for a backlog that is applied or given up. MySQL would wait a minute for the rest of a transaction
// of which its source has sent a part; killed, its threads roll that back.
func (c *session) stopApplying(ctx context.Context) error {
	stop := stopReplica[c.dialect] + " SQL_THREAD"
	if c.dialect == mySQL {
		soon, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := c.exec(soon, stop); soon.Err() == nil {
			return err
		}
		if err := c.kill(ctx, "user = 'system user'"); err != nil {
			return err
		}
	}
	return c.exec(ctx, stop)
}

// inLongTransaction tells whether the replica is applying something for whose end stopApplying would have to wait.
func (c *session) inLongTransaction(ctx context.Context, now replication) bool {
	if !now.applying || now.delay > 0 {
		return false
	}
	before, _ := c.instance(ctx, "") // whatever fails here fails again in what follows
	if done, _ := c.reach(ctx, now.received, briefly/2); done {
		return false
	}
	after, err := c.instance(ctx, "")
	return err == nil && before.Applied.Covers(after.Applied)
}

// onlyCopy tells whether this instance may have transactions of the last primary that it could not fetch again.
func (r *replica) onlyCopy(ctx context.Context) bool {
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return !ocferr.Is(err, resources.ErrConfigured)
	}
	node, last, _ := Latest(notes)
	if own := notes[r.op.Node]; own.Role != RoleReplica || !last.Is(own.Term, own.Nonce) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, remaining(ctx)/2)
	defer cancel()
	if i, err := r.askNode(ctx, node, kept); err == nil && last.Is(i.Term, i.Nonce) {
		return false
	}
	return true
}

// drainedFile says that the server was stopped with no backlog, and how far it was. Like the pid file, it does not outlive a boot.
func (s server) drainedFile() string { return s.pidfile + ".drained" }

// saveBacklog is for a stop, which cannot be refused: a replica without a primary applies what it has, as far as time allows.
func (r *replica) saveBacklog(ctx context.Context, c *session, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if own, err := c.isOn(ctx, readOnly); !own {
		return err
	}
	now, err := c.replication(ctx)
	if err != nil || !now.configured {
		return err
	}
	quick, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	source := r.remote(now.source)
	defer source.Close()
	if its, err := source.isOn(quick, readOnly); err == nil && !its {
		return nil // the primary has it all, and its commits would wait
	}
	self, err := r.drain(ctx, c, within)
	if err != nil || !self.Applied.Covers(self.Received) {
		return err
	}
	return nofollow.Replace(r.drainedFile(), []byte(self.Applied.String()), 0o600)
}

// wasDrained tells whether the last stop left no backlog, and how far the instance was then. It says so once.
func (s server) wasDrained() (Position, bool) {
	text, unread := nofollow.ReadFile(s.drainedFile())
	at, unparsed := ParsePosition(string(text))
	return at, errors.Join(unread, unparsed, os.Remove(s.drainedFile())) == nil
}
