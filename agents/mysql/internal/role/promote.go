package role

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file promotes an instance, but only after it is proven to have every acknowledged write.

// promoteOrWait promotes the instance. If the promotion has to wait, for example for unapplied transactions, it reports the
// operation as cancelled, not failed. It then withdraws the promotion score until a monitor restores it.
func (o *Operation) promoteOrWait(ctx context.Context) resources.Result {
	err := o.promote(ctx)
	score, postponed := scoreWhilePostponed(err)
	if !postponed {
		return ocferr.Result(ctx, err)
	}
	o.log.Warn("the instance is not promoted yet", "reason", err.Error())
	if err := o.attrs.SetScore(ctx, score); err != nil {
		o.log.Info("cannot remove the promotion score", "err", err)
	}
	return resources.Result{Status: resources.StatusCancelled, Code: resources.ErrGeneric, Reason: err.Error()}
}

// scoreWhilePostponed reports whether a promotion's error only puts it off, and which score the instance has meanwhile.
func scoreWhilePostponed(err error) (score int, postponed bool) {
	later := errors.Is(err, errLater)
	if errors.Is(err, errUnproven) || later && (isEmpty(err) || errors.Is(err, dbserver.ErrDetached)) {
		return attrs.ScoreNever, true
	}
	return -1, later // -1 removes the score
}

// errLater marks a promotion that has changed nothing and is to be tried again.
var errLater = errors.New("not promoted yet")

// errUnproven marks the refusal of [lineage.Judge], which no restart would change.
var errUnproven = errors.New("not promoted")

// takeOverTimeout is how long a failover waits for the backlog (received but unapplied transactions) before it is postponed.
const takeOverTimeout = 5 * time.Second

// preparePromotion applies the backlog and stops fetching. It returns the instance's state after that.
func (o *Operation) preparePromotion(ctx context.Context) (self lineage.Instance, err error) {
	ctx, cancel := context.WithTimeout(ctx, timing.Remaining(ctx)*2/3)
	defer cancel()
	if o.server.Dialect, err = o.server.Ping(ctx); err != nil {
		return self, err
	}
	notes, _, err := o.attrs.Notes(ctx)
	if err != nil {
		return self, err
	}
	// Use the short timeout only in a daemon, which retries a cancelled promotion, and not in a switchover, where the role would
	// flap.
	within := timing.Remaining(ctx) * 3 / 4
	if _, last, _ := lineage.Latest(notes); last.Role != lineage.RoleDemoted && resources.Mark(ctx) != "" {
		within = min(within, takeOverTimeout)
	}
	c := o.server.Connect()
	defer c.Close()
	o.peers.RefreshAccounts(ctx)
	if err := o.strays.Settle(ctx, c); err != nil {
		return self, fmt.Errorf("%w: %w", errLater, err)
	}
	return o.drain(ctx, c, within)
}

// promote makes this instance the primary, once [lineage.Judge] has proven that it has, or can fetch, every acknowledged write.
func (o *Operation) promote(ctx context.Context) error {
	if o.Starting() || o.managed() && o.lacksOptions(ctx) {
		return fmt.Errorf("%w: %w", errLater, dbserver.ErrDetached)
	}
	self, err := o.preparePromotion(ctx)
	if errors.Is(err, errBacklog) || err != nil && o.server.IsRunning() && o.peers.MayHaveOnlyCopy(ctx) { // a failure would restart it
		return fmt.Errorf("%w: %w", errLater, err)
	}
	if err != nil {
		return err
	}
	c := o.server.Connect()
	defer c.Close()
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	if err != nil {
		return err
	}
	if !self.ReadOnly && isPromoted(self, notes) { // already promoted
		return o.updateScore(ctx)
	}
	if !self.Applied.Covers(self.Received) { // some received transactions are lost
		if err := o.attrs.Resign(ctx, notes); err != nil {
			return err
		}
	}
	if err := o.server.AddFlaw(self.Flaw); err != nil {
		return err
	}
	self.Received, self.Flaw = gtid.Position{}, o.server.Flaw() // the relay log is applied or lost by now
	peers, err := o.attrs.RemainingPeers(ctx)
	if err != nil {
		return err
	}
	instances := o.gatherInstances(ctx, self, peers, notes, nodeAttrs)
	v, err := lineage.Judge(lineage.Facts{Self: o.op.Node, Instances: instances,
		Notes: o.verifiedNotes(ctx, instances, notes), Accept: o.cfg.AcceptDataLoss})
	if err != nil {
		return fmt.Errorf("%w: %w", errUnproven, err)
	}
	if err := o.checkEmpty(ctx, c, self, notes, nodeAttrs); err != nil {
		return fmt.Errorf("%w: %w", errLater, err)
	}
	if v.Source != o.op.Node { // another instance has more transactions: fetch them first
		i := slices.IndexFunc(instances, func(i lineage.Instance) bool { return i.Node == v.Source })
		if err := o.replicateFrom(ctx, notes[o.op.Node], instances[i], nodeAttrs); err != nil {
			return fmt.Errorf("%w: %s has more transactions than this instance, and fetching the missing transactions failed: %w", errUnproven, v.Source, err)
		}
		if done, err := c.AwaitPosition(ctx, v.Target, timing.Remaining(ctx)/3); !done {
			return fmt.Errorf("%w: %s has more transactions than this instance: %w", errLater, v.Source,
				cmp.Or(err, o.unblock(ctx, c), errBacklog))
		}
		if _, err = o.drain(ctx, c, timing.Remaining(ctx)/2); err != nil {
			return err
		}
	}
	if v.Loss {
		o.log.Warn("promoted without proof that this instance has every acknowledged write", "reason", v.Proof, "term", v.Term)
	} else {
		o.log.Info("promoted", "reason", v.Proof, "term", v.Term)
	}
	if err := o.clearFlaw(ctx, nodeAttrs); err != nil {
		return err
	}
	if err := o.seeder.Accept(); err != nil {
		return err
	}
	if err := o.seeder.Discard(); err != nil {
		o.log.Warn("cannot remove a copy of the former primary's data", "err", err)
	}
	return o.becomePrimary(ctx, c, v, nodeAttrs)
}

// isPromoted reports whether an instance's own note calls it the primary of the term that its data has.
func isPromoted(self lineage.Instance, notes map[string]lineage.Note) bool {
	own := notes[self.Node]
	return own.Role == lineage.RolePrimary && own.Is(self.Term, self.Nonce)
}

// gatherInstances returns self and those of the pending nodes' instances that answer. It waits for the others only
// while the promotion cannot be proven safe without them.
func (o *Operation) gatherInstances(
	ctx context.Context, self lineage.Instance, pending []string,
	notes map[string]lineage.Note, nodeAttrs attrs.NodeAttrs,
) []lineage.Instance {
	_, _, known := lineage.Latest(notes)
	timeout := timing.Remaining(ctx) / 3
	if known && !o.cfg.AcceptDataLoss { // a refusal loses nothing, and monitors ask again
		timeout = min(timeout, timing.QueryTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := []lineage.Instance{self}
	for within := timing.ShortWait; ; within = timing.QueryTimeout { // ask briefly first, then retry those that have not answered
		for _, i := range o.peers.AskAll(ctx, pending, nodeAttrs, within) {
			all = append(all, i)
			pending = slices.DeleteFunc(pending, func(node string) bool { return node == i.Node })
		}
		if len(pending) == 0 {
			return all
		}
		_, refusal := lineage.Judge(lineage.Facts{Self: self.Node, Instances: all, Notes: notes})
		if known && refusal == nil || !retry.Sleep(ctx, timing.RetryInterval) {
			o.log.Warn("instance is not responding", "peer", strings.Join(pending, ","))
			return all
		}
	}
}

// stillRefused checks whether an earlier refusal to promote, which has left ScoreNever, still holds. It returns the reason or
// nil.
func (o *Operation) stillRefused(
	ctx context.Context, self lineage.Instance, notes map[string]lineage.Note, nodeAttrs attrs.NodeAttrs,
) error {
	attributes, _ := o.attrs.Transient(ctx) // on error, the next promotion checks again
	if attributes[o.op.Node][o.attrs.ScoreAttr()] != strconv.Itoa(attrs.ScoreNever) {
		return nil
	}
	peers, _ := o.attrs.ActivePeers(ctx)
	instances := append(o.peers.AskAll(ctx, peers, nodeAttrs, 2*timing.ShortWait), self)
	if _, err := lineage.Judge(lineage.Facts{Self: self.Node, Instances: instances, Notes: notes,
		Accept: o.cfg.AcceptDataLoss}); err != nil {
		return ocferr.NeedsAdminf("%w: %w", errUnproven, err)
	}
	return nil
}

// becomePrimary writes the new term's row in TermTable, then this node's note, and only then makes the server writable. A crash
// after the first step leaves a harmless row on this node alone. If the note came first, a crash would leave a recorded primary
// whose row no server has, and no other instance could be promoted.
func (o *Operation) becomePrimary(
	ctx context.Context, c *session.Session, v lineage.Verdict, nodeAttrs attrs.NodeAttrs,
) error {
	if err := c.StopApplying(ctx); err != nil {
		return err
	}
	self, err := c.Instance(ctx, o.op.Node)
	if err != nil {
		return err
	}
	if err := c.AdmitAgent(ctx); err != nil {
		return err
	}
	if len(self.History) == 0 {
		if err := o.recordOrigin(ctx, c, self, nodeAttrs); err != nil {
			return err
		}
		if err := c.Exec(ctx,
			"CREATE TABLE IF NOT EXISTS "+session.TermTable+" (term BIGINT UNSIGNED PRIMARY KEY, node VARCHAR(64) NOT NULL, nonce CHAR(8) NOT NULL, at TEXT NOT NULL) ENGINE=InnoDB",
			"CREATE TABLE IF NOT EXISTS "+session.BeatTable+" (id INT PRIMARY KEY, beat BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB"); err != nil {
			return err
		}
		if self, err = c.Instance(ctx, o.op.Node); err != nil { // the term must begin after the CREATE statements
			return err
		}
	}
	nonce := make([]byte, 4)
	rand.Read(nonce) // never fails
	note := lineage.Note{Role: lineage.RolePrimary, Term: v.Term, Nonce: hex.EncodeToString(nonce), At: self.Applied,
		State: v.State}
	if err := errors.Join(c.SetSwitch(ctx, dialect.SemiSyncPrimary, false), c.SetSwitch(ctx, dialect.SemiSyncReplica, false)); err != nil {
		return err
	}
	err = c.Exec(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%d, %s, %s, %s)", session.TermTable, note.Term,
		session.Quote(o.op.Node), session.Quote(note.Nonce), session.Quote(note.At.String())))
	if err != nil {
		return err
	}
	if err := o.attrs.WriteNote(ctx, note); err != nil {
		return err
	}
	if err := c.Exec(ctx, "SET GLOBAL read_only=OFF"); err != nil {
		return err
	}
	if err := o.events.Restore(ctx, c, v.Term); err != nil {
		o.log.Warn("cannot enable all of the former primary's scheduled events on this server", "err", err)
	}
	return o.attrs.SetScore(ctx, attrs.ScorePrimary)
}

// clearFlaw removes the flaw mark. After a promotion by accept_data_loss, this instance's data is the reference.
func (o *Operation) clearFlaw(ctx context.Context, nodeAttrs attrs.NodeAttrs) error {
	if err := o.server.SetFlaw(""); err != nil {
		return err
	}
	return o.attrs.WriteFlawed(ctx, false, nodeAttrs)
}
