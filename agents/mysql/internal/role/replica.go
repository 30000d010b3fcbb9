package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/seed"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file monitors a replica, and maintains its membership. A member is a replica that may confirm (acknowledge) the primary's
// commits. The primary offers membership in its note (a node attribute), and the replica records its progress in its own.

// backlogTimeout is how long one monitor waits for the backlog: transactions that are received but not yet applied.
const backlogTimeout = 2 * time.Second

// monitorReplica makes the replica follow the primary, publishes its score and lag, and updates its membership. It
// returns a Degraded error for a replica that runs but could not take over.
func (o *Operation) monitorReplica(ctx context.Context, c *session.Session) error {
	if err := o.checkCustody(ctx, c); err != nil {
		return clusterFault(err)
	}
	notFollowing := o.follow(ctx) // only a warning, because the primary may be dead
	if d, diverged := errors.AsType[lineage.DivergedError](notFollowing); diverged {
		return o.cannotRejoin(ctx, d, d.Primary)
	}
	notes, nodeAttrs, err := o.attrs.Notes(ctx)
	if err != nil {
		return clusterFault(err)
	}
	active, err := o.attrs.Active(ctx)
	if err != nil {
		return clusterFault(err)
	}
	node, last, _ := lineage.Latest(notes)
	f := replicaFacts{notes: notes, notFollowing: notFollowing, dialect: c.Dialect}
	f.hasPrimary = hasPrimary(o.op.Node, notes) && slices.Contains(active, node)
	if !f.hasPrimary { // it may have to take over
		f.backlog = o.applyBacklog(ctx, c, backlogTimeout)
		if f.backlog != nil && !errors.Is(f.backlog, errBacklog) {
			return f.backlog
		}
	}
	if f.now, err = awaitConnection(ctx, c, f.hasPrimary && notFollowing == nil); err != nil {
		return err
	}
	if f.now.PositionRefused {
		return o.cannotRejoin(ctx, fmt.Errorf("cannot rejoin as a replica: the primary does not have the transactions that %s needs next (%s)", o.attrs.String(), f.now.FetchError), node)
	}
	if f.self, err = o.peers.AskSelf(ctx, c); err != nil {
		return err
	}
	publishErr := o.attrs.WriteFlawed(ctx, f.self.Flaw != "", nodeAttrs)
	set, err := c.Variables(ctx)
	if err != nil {
		return err
	}
	f.unfit = cmp.Or(o.explainFlaw(f.self.Flaw), set.Check(c.Dialect, optionfile.Always))
	if !f.hasPrimary && f.backlog == nil {
		f.refused = o.stillRefused(ctx, f.self, notes, nodeAttrs)
	}
	f.empty = o.checkEmpty(ctx, c, f.self, notes, nodeAttrs)

	v := f.judge(o.cfg)
	if errors.Is(v.fault, errNoLink) {
		v.fault = fmt.Errorf("%w: %s", v.fault, o.peers.LinkAdvice(ctx, c))
	}
	if err := o.attrs.Publish(ctx, v.score, lagText(f.now.Lag), v.readable); err != nil {
		return clusterFault(err)
	}
	switch {
	case v.evict:
		return fmt.Errorf("%s is %s seconds behind the primary, which is more than max_slave_lag allows", o.attrs.String(), f.now.Lag)
	case !f.hasPrimary: // there is no membership to update
	case f.unfit != nil:
		err = o.withdraw(ctx, c, notes, f.self.Flaw != "")
	default:
		err = o.updateMembership(ctx, c, f.now, notes, nodeAttrs)
		if err == nil && o.cfg.SemiSync && !lineage.Relies(last, o.op.Node, notes) {
			err = o.checkMembership(ctx)
		}
	}
	if copying, _ := o.seeder.Progress(); seed.IsRunning(copying) {
		v.fault = fmt.Errorf("this instance is being rebuilt (%v)", copying)
	}
	// A membership update mostly fails because of the primary, so a restart would not help.
	if fault := cmp.Or(v.fault, err, publishErr); fault != nil {
		return ocferr.With(resources.Degraded, fault)
	}
	return nil
}

// clusterFault turns an error of the cluster, as in a brief outage, into Degraded, so that the server does not count as failed.
func clusterFault(err error) error {
	if ocferr.Is(err, resources.ErrConfigured) {
		return err
	}
	return ocferr.With(resources.Degraded, err)
}

// checkMembership fails if the notes, as this monitor has left them, would not let this replica take over.
func (o *Operation) checkMembership(ctx context.Context) error {
	notes, _, err := o.attrs.Notes(ctx)
	if node, primary, _ := lineage.Latest(notes); err == nil && !lineage.Relies(primary, o.op.Node, notes) {
		return fmt.Errorf("this replica cannot take over yet, because it may still lack writes that the primary (%s) has acknowledged", node)
	}
	return err
}

// withdraw stops confirming, and records StateOut. A membership that was offered but never taken up is declined only if
// the primary waits for that (Leaving), or will not offer another because the data is marked as flawed.
func (o *Operation) withdraw(ctx context.Context, c *session.Session, notes map[string]lineage.Note, marked bool) error {
	if err := o.setConfirming(ctx, c, false); err != nil {
		return err
	}
	_, primary, _ := lineage.Latest(notes)
	m, isMember := primary.Member(o.op.Node)
	neverAccepted := lineage.StateOf(primary, m, notes) == ""
	if isMember && (m.Leaving || marked) && neverAccepted {
		return o.attrs.WriteNote(ctx, lineage.Note{Role: lineage.RoleReplica, Term: primary.Term, Nonce: primary.Nonce,
			Gen: m.Gen, State: lineage.StateOut})
	}
	return o.attrs.Resign(ctx, notes)
}

// connectTimeout is how long a replica may take to connect before that is reported.
const connectTimeout = time.Second

// awaitConnection returns the state of replication. If a connection is expected, it waits briefly for the first attempt.
func awaitConnection(ctx context.Context, c *session.Session, expected bool) (session.Replication, error) {
	for until := time.Now().Add(connectTimeout); ; time.Sleep(timing.PollInterval) {
		now, err := c.Replication(ctx)
		firstAttemptPending := now.Fetching && !now.Connected && now.FetchError == ""
		if err != nil || !expected || !firstAttemptPending || time.Now().After(until) {
			return now, err
		}
	}
}

func lagText(lag string) string { return cmp.Or(lag, "unknown") }

// updateMembership does what the primary's record asks of this replica.
func (o *Operation) updateMembership(
	ctx context.Context, c *session.Session, now session.Replication,
	notes map[string]lineage.Note, nodeAttrs attrs.NodeAttrs,
) error {
	node, primary, _ := lineage.Latest(notes)
	m, _ := primary.Member(o.op.Node)
	own := lineage.Note{Role: lineage.RoleReplica, Term: primary.Term, Nonce: primary.Nonce, Gen: m.Gen}
	switch lineage.ReplicaDuty(o.op.Node, primary, notes[o.op.Node]) {
	case lineage.DutyConfirm:
		if !now.Connected || !now.Applying || !o.peers.KeepsUp(ctx, c, o.peers.Address(node, nodeAttrs)) {
			return nil // commits would wait for it
		}
		own.State = lineage.StateAcking // this must be recorded before the replica confirms anything
		if err := o.attrs.WriteNote(ctx, own); err != nil {
			return err
		}
		again, _, err := o.attrs.Notes(ctx)
		if current, _ := again[node].Member(o.op.Node); err != nil || current != m {
			return err // the primary may have dropped this member meanwhile
		}
		return o.setConfirming(ctx, c, true)
	case lineage.DutyCatchUp:
		if !now.Applying {
			return nil
		}
		if err := o.setConfirming(ctx, c, true); err != nil || !now.Connected {
			return err
		}
		own.State = lineage.StateIn
		return o.catchUp(ctx, c, o.peers.Address(node, nodeAttrs), own)
	case lineage.DutyResign:
		if err := o.setConfirming(ctx, c, false); err != nil {
			return err
		}
		own.State = lineage.StateOut
		return o.attrs.WriteNote(ctx, own)
	}
	if m.Node == "" { // it is not a member
		return o.withdraw(ctx, c, notes, false)
	}
	return nil
}

// setConfirming switches semi-synchronous confirmations on or off. A change takes effect only by reconnecting.
func (o *Operation) setConfirming(ctx context.Context, c *session.Session, on bool) error {
	if is, err := c.IsOn(ctx, dialect.SemiSyncReplica); err != nil || is == on {
		return err
	}
	if err := c.SetSwitch(ctx, dialect.SemiSyncReplica, on); err != nil {
		return err
	}
	if err := o.reconnect(ctx, c); err != nil {
		o.files.forgetFollowing()
		return err
	}
	return nil
}

// reconnect restarts the fetching thread, if it runs. If that loses the backlog, it records StateOut before it goes on.
func (o *Operation) reconnect(ctx context.Context, c *session.Session) error {
	if now, err := c.Replication(ctx); err != nil || !now.Fetching {
		return err
	}
	if err := c.Exec(ctx, dialect.StopReplica[c.Dialect]+" IO_THREAD"); err != nil {
		return err
	}
	if now, _ := c.Replication(ctx); !now.KeepsBacklog {
		notes, _, err := o.attrs.Notes(ctx)
		if err := cmp.Or(err, o.attrs.Resign(ctx, notes)); err != nil {
			return err
		}
	}
	return c.Exec(ctx, dialect.StartReplica[c.Dialect]+" IO_THREAD")
}

// catchUp records the note in, which has StateIn, once the replica has reached the current position of the primary at addr. The
// primary's commits must already wait for confirmations, or it could acknowledge later writes that the replica lacks.
func (o *Operation) catchUp(ctx context.Context, c *session.Session, addr string, in lineage.Note) error {
	// Record the replication threads first: as long as one of them runs, nothing that is received from now on is discarded.
	threads, err := o.files.replicationThreads(ctx, c)
	if err != nil || len(threads) == 0 {
		return err
	}
	if err := o.files.recordCustody(threads); err != nil {
		return err
	}
	p := o.peers.Connect(addr)
	defer p.Close()
	ask, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	if waiting, err := p.IsOn(ask, dialect.SemiSyncPrimary); !waiting {
		return err
	}
	target, err := p.Logged(ask)
	if err != nil {
		return err
	}
	if done, err := c.AwaitPosition(ctx, target, catchUpTimeout); !done {
		// A replica that applies more slowly than the primary writes can only receive the target in time. That is
		// enough, since lineage.Judge counts received transactions too.
		self, unknown := c.Instance(ctx, o.op.Node)
		if unknown != nil || !lineage.Reach(self).Beyond(gtid.Outstanding(target, self.Applied)) {
			return cmp.Or(err, unknown) // the next monitor tries again
		}
	}
	if err := o.attrs.WriteNote(ctx, in); err != nil {
		return err
	}
	o.log.Info("this replica has caught up and now has every acknowledged write", "from", target.String())
	return nil
}

// catchUpTimeout bounds the wait of one monitor; the next one tries again.
const catchUpTimeout = time.Second
