package mysql

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/resources"
)

// How a primary ends: writing first, then its word about where it ended.

// demote ends writing: that must succeed, with or without a cluster that
// listens. Then it says good-bye, if it can; without it this stays the last
// primary on record, which is the safe side.
func (r *replica) demote(ctx context.Context) (err error) {
	if r.starting() { // it begins read-only
		return nil
	}
	if r.dialect, err = r.monitor(ctx); err != nil {
		return err
	}
	c := r.local()
	defer c.Close()
	self, err := c.instance(ctx, r.op.Node)
	if err == nil && !self.ReadOnly && !self.isCopy() {
		r.recordEvents(ctx)
	}
	if err := r.closeWrites(ctx, c, self); err != nil {
		return err
	}
	r.refreshAccounts(ctx)
	if err := r.farewell(ctx, c); err != nil {
		r.log.Warn("the instance was demoted, but the demotion could not be recorded, so the cluster still regards this node as the last primary", "err", err)
	}
	return nil
}

// farewell sees that somebody holds everything, and puts the end on record. Semi-synchronous replication stays on until
// the instance follows or is promoted, because MySQL takes a second to turn it off.
func (r *replica) farewell(ctx context.Context, c *session) error {
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return err
	}
	self, err := c.instance(ctx, r.op.Node)
	if err != nil {
		return err
	}
	own := notes[r.op.Node]
	if own.Role == RolePrimary && own.Is(self.Term, self.Nonce) {
		heir := r.awaitHeir(ctx, self.Applied, kept)
		r.log.Info("demoted", "position", self.Applied.String(), "peer", heir)
		if err := r.keep(ctx, Note{Role: RoleDemoted, Term: own.Term, Nonce: own.Nonce, At: self.Applied, State: own.State}); err != nil {
			return err
		}
		return r.cluster.ScoreLater(ctx, r.op, scoreIn, soon) // it was the last primary
	}
	return r.score(ctx)
}

// lockWait is how long, in seconds, writers may hold locks before their
// connections are ended.
const lockWait = 2

func (c *session) limitLockWait(ctx context.Context) error {
	return c.exec(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout=%d", lockWait))
}

// closeWrites makes the server read-only and disconnects its clients: who holds locks would keep it from
// that, and who has READ ONLY ADMIN (GRANT ALL includes it, and before 10.11 SUPER too) is not bound by it
// in most versions. A commit that waits for a replica keeps it from that too, and goes through when its
// client is disconnected: if no replica confirms, the server is killed instead, as by a stop.
func (r *replica) closeWrites(ctx context.Context, c *session, self Instance) error {
	if err := c.limitLockWait(ctx); err != nil {
		return err
	}
	for {
		refused := r.park(ctx, c)
		if refused == nil {
			refused = c.refuseWrites(ctx)
		}
		if refused == nil {
			return c.endClients(ctx)
		}
		if !timedOut(refused) || ctx.Err() != nil {
			return refused
		}
		if !self.isCopy() { // a write would spoil a replica
			if err := r.probe(ctx, c); err != nil && !timedOut(err) {
				return cmp.Or(r.stop(ctx, 0), ocferr.Errorf(resources.NotRunning, "the server could not be demoted and was killed, because its commits were waiting for an acknowledgement that no replica sent: %w", err))
			}
		}
		if err := c.endClients(ctx); err != nil {
			return err
		}
	}
}

// awaitHeir waits until some replica has received everything; "" if none has in
// half of the time left.
func (r *replica) awaitHeir(ctx context.Context, p Position, kept map[string]map[string]string) string {
	wait, cancel := context.WithTimeout(ctx, remaining(ctx)/2)
	defer cancel()
	peers, err := r.peersOf(ctx)
	if err != nil {
		r.log.Warn("cannot check whether a replica has all the data, because the other instances cannot be listed", "err", err)
	}
	heirs := make(chan string, len(peers))
	var asking sync.WaitGroup
	for _, node := range peers {
		asking.Go(func() {
			if r.inherits(wait, node, p, kept) {
				heirs <- node
				cancel()
			}
		})
	}
	asking.Wait()
	close(heirs)
	return <-heirs
}

// inherits waits until a node's instance has received everything up to p. It gives up on one that does not answer.
func (r *replica) inherits(ctx context.Context, node string, p Position, kept map[string]map[string]string) bool {
	for {
		i, err := r.askNode(ctx, node, kept)
		if err == nil && i.reach().Covers(p) {
			return true
		}
		if err != nil || !retry.Sleep(ctx, pollInterval) {
			return false
		}
	}
}
