package mysql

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
	"systole/resources"
)

// How an instance becomes the primary, and only after it is shown to hold everything.

// promoteOrWait puts a promotion off that has to wait for a backlog, for a start or for a proof. To the cluster it was then never
// begun. The instance is no candidate until a monitor, which says why, gives it a score again.
func (r *replica) promoteOrWait(ctx context.Context) resources.Result {
	err := r.promote(ctx)
	if !errors.Is(err, errLater) && !errors.Is(err, errUnproven) {
		return ocferr.Result(ctx, err)
	}
	r.log.Warn("the instance is not promoted yet", "reason", err.Error())
	score := -1
	if isEmpty(err) || errors.Is(err, errUnproven) || errors.Is(err, errDetached) {
		score = scoreNever
	}
	if err := r.setScore(ctx, score); err != nil {
		r.log.Info("cannot remove the promotion score", "err", err)
	}
	return resources.Result{Status: resources.StatusCancelled, Code: resources.ErrGeneric, Reason: err.Error()}
}

// errLater marks a promotion that has changed nothing and is to be tried again.
var errLater = errors.New("not promoted yet")

// errUnproven marks the refusal of [Judge], which no restart would change.
var errUnproven = errors.New("not promoted")

// takeOverWithin is how long a promotion waits for a backlog while no primary runs, before the status says why.
const takeOverWithin = 5 * time.Second

// ready is the part of a promotion that a backlog must outlive.
func (r *replica) ready(ctx context.Context) (self Instance, err error) {
	ctx, cancel := context.WithTimeout(ctx, remaining(ctx)*2/3)
	defer cancel()
	if r.dialect, err = r.monitor(ctx); err != nil {
		return self, err
	}
	notes, _, err := r.notes(ctx)
	if err != nil {
		return self, err
	}
	// After a demotion the cluster would give the role back, and take it again. And only the daemon understands "later".
	within := remaining(ctx) * 3 / 4
	if _, last, _ := Latest(notes); last.Role != RoleDemoted && resources.Mark(ctx) != "" {
		within = min(within, takeOverWithin)
	}
	c := r.local()
	defer c.Close()
	r.refreshAccounts(ctx)
	if err := r.settleStrays(ctx, c); err != nil {
		return self, fmt.Errorf("%w: %w", errLater, err)
	}
	return r.drain(ctx, c, within)
}

// promote makes this instance the primary, after it is shown to hold everything.
func (r *replica) promote(ctx context.Context) error {
	if r.starting() || r.managed() && r.lacksOptions(ctx) {
		return fmt.Errorf("%w: %w", errLater, errDetached)
	}
	self, err := r.ready(ctx)
	if errors.Is(err, errBacklog) || err != nil && r.lives() && r.onlyCopy(ctx) {
		return fmt.Errorf("%w: %w", errLater, err)
	}
	if err != nil {
		return err
	}
	c := r.local()
	defer c.Close()
	notes, kept, err := r.notes(ctx)
	if err != nil {
		return err
	}
	if own := notes[r.op.Node]; !self.ReadOnly && own.Role == RolePrimary && own.Is(self.Term, self.Nonce) {
		return r.score(ctx)
	}
	if !self.Applied.Covers(self.Received) {
		if err := r.resign(ctx, notes); err != nil {
			return err
		}
	}
	if err := r.mark(self.Filter); err != nil {
		return err
	}
	self.Received, self.Filter = Position{}, r.marked()
	peers, err := r.peersOf(ctx)
	if err != nil {
		return err
	}
	instances := r.gather(ctx, self, peers, notes, kept)
	v, err := Judge(Facts{Self: r.op.Node, Instances: instances, Notes: r.vouched(ctx, instances, notes), Accept: r.accept})
	if err != nil {
		return fmt.Errorf("%w: %w", errUnproven, err)
	}
	if err := r.checkEmpty(ctx, c, self, notes, kept); err != nil {
		return fmt.Errorf("%w: %w", errLater, err)
	}
	if v.Source != r.op.Node {
		i := slices.IndexFunc(instances, func(i Instance) bool { return i.Node == v.Source })
		if err := r.fetch(ctx, notes[r.op.Node], instances[i], kept); err != nil {
			return fmt.Errorf("%w: %s has more transactions than this instance, and fetching the missing transactions failed: %w", errUnproven, v.Source, err)
		}
		if done, err := c.reach(ctx, v.Target, remaining(ctx)/3); !done {
			return fmt.Errorf("%w: %s has more transactions than this instance: %w", errLater, v.Source, cmp.Or(err, r.unblock(ctx, c), errBacklog))
		}
		if _, err = r.drain(ctx, c, remaining(ctx)/2); err != nil {
			return err
		}
	}
	if v.Loss {
		r.log.Warn("promoted without proof that this instance has every acknowledged write", "reason", v.Proof, "term", v.Term)
	} else {
		r.log.Info("promoted", "reason", v.Proof, "term", v.Term)
	}
	if err := r.unmark(ctx, kept); err != nil {
		return err
	}
	if err := r.discardCopy(); err != nil {
		r.log.Warn("cannot remove a copy of the former primary's data", "err", err)
	}
	return r.becomePrimary(ctx, c, v, kept)
}

// gather returns this instance and those that answer. It waits for the silent ones only while there is no proof without them.
func (r *replica) gather(ctx context.Context, self Instance, silent []string, notes map[string]Note, kept map[string]map[string]string) []Instance {
	_, _, known := Latest(notes)
	patience := remaining(ctx) / 3
	if known && !r.accept { // a refusal loses nothing, and monitors ask again
		patience = min(patience, askWithin)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	all := []Instance{self}
	for within := briefly; ; within = askWithin {
		for _, i := range r.askPeers(ctx, silent, kept, within) {
			all = append(all, i)
			silent = slices.DeleteFunc(silent, func(node string) bool { return node == i.Node })
		}
		if len(silent) == 0 {
			return all
		}
		_, refusal := Judge(Facts{Self: self.Node, Instances: all, Notes: notes})
		if known && refusal == nil || !retry.Sleep(ctx, askAgain) {
			r.log.Warn("instance is not responding", "peer", strings.Join(silent, ","))
			return all
		}
	}
}

// stillRefused is for the monitor of an instance whose promotion was refused: it says why another would be.
func (r *replica) stillRefused(ctx context.Context, self Instance, notes map[string]Note, kept map[string]map[string]string) error {
	attributes, _ := r.cluster.Transient(ctx, r.op) // a promotion judges for itself
	if attributes[r.op.Node][r.scoreAttr()] != strconv.Itoa(scoreNever) {
		return nil
	}
	peers, _ := r.activePeers(ctx)
	instances := append(r.askPeers(ctx, peers, kept, 2*briefly), self)
	if _, err := Judge(Facts{Self: self.Node, Instances: instances, Notes: notes, Accept: r.accept}); err != nil {
		return ocferr.Lastingf("%w: %w", errUnproven, err)
	}
	return nil
}

const askAgain = 200 * time.Millisecond

// remaining is what is left of an operation's time.
func remaining(ctx context.Context) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return time.Until(end)
	}
	return resources.DefaultTimeout
}

// becomePrimary makes a judged instance the primary. Its row comes first: a crash
// between row and record leaves a row that nobody else has, on this node alone;
// the other way round there would be a term of which nobody could say whether
// something was written in it.
func (r *replica) becomePrimary(ctx context.Context, c *session, v Verdict, kept map[string]map[string]string) error {
	if err := c.stopApplying(ctx); err != nil {
		return err
	}
	self, err := c.instance(ctx, r.op.Node)
	if err != nil {
		return err
	}
	if err := c.admitAgent(ctx); err != nil {
		return err
	}
	if len(self.History) == 0 {
		if err := r.recordOrigin(ctx, c, self, kept); err != nil {
			return err
		}
		if err := c.exec(ctx,
			"CREATE TABLE IF NOT EXISTS "+termTable+" (term BIGINT UNSIGNED PRIMARY KEY, node VARCHAR(64) NOT NULL, nonce CHAR(8) NOT NULL, at TEXT NOT NULL) ENGINE=InnoDB",
			"CREATE TABLE IF NOT EXISTS "+beatTable+" (id INT PRIMARY KEY, beat BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB"); err != nil {
			return err
		}
		if self, err = c.instance(ctx, r.op.Node); err != nil { // a replica that has the tables and not yet the row has nothing of its own
			return err
		}
	}
	nonce := make([]byte, 4)
	rand.Read(nonce) // never fails
	note := Note{Role: RolePrimary, Term: v.Term, Nonce: hex.EncodeToString(nonce), At: self.Applied, State: v.State}
	if err := errors.Join(c.turn(ctx, waits, false), c.turn(ctx, confirms, false)); err != nil {
		return err
	}
	err = c.exec(ctx, fmt.Sprintf("INSERT INTO %s VALUES (%d, %s, %s, %s)", termTable, note.Term, quote(r.op.Node), quote(note.Nonce), quote(note.At.String())))
	if err != nil {
		return err
	}
	if err := r.keep(ctx, note); err != nil {
		return err
	}
	if err := c.exec(ctx, "SET GLOBAL read_only=OFF"); err != nil {
		return err
	}
	if err := r.restoreEvents(ctx, c, v.Term); err != nil {
		r.log.Warn("cannot enable all of the former primary's scheduled events on this server", "err", err)
	}
	return r.cluster.Score(ctx, r.op, scorePrimary)
}
