package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/option"
	"systole/agents/mysql/internal/seed"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file monitors a replica, and does its duty as a member.

// backlogWithin is how long one monitor waits for a backlog.
const backlogWithin = 2 * time.Second

// monitorReplica is the monitor of a replica: it follows, says how far it is behind, and
// does its duty as a member. One that runs and is no copy of the primary is degraded.
func (o *Operation) monitorReplica(ctx context.Context, c *session.Session) error {
	if err := o.checkCustody(ctx, c); err != nil {
		return clusterFault(err)
	}
	notFollowing := o.follow(ctx) // the primary may be dead: that is not a fault of this one
	if d, diverged := errors.AsType[lineage.DivergedError](notFollowing); diverged {
		return o.cannotRejoin(ctx, d, d.Primary)
	}
	notes, kept, err := o.attrs.Notes(ctx)
	if err != nil {
		return clusterFault(err)
	}
	active, err := o.attrs.Active(ctx)
	if err != nil {
		return clusterFault(err)
	}
	node, last, _ := lineage.Latest(notes)
	f := replicaFacts{notes: notes, notFollowing: notFollowing, dialect: c.Dialect}
	f.led = hasPrimary(o.op.Node, notes) && slices.Contains(active, node)
	if !f.led { // it may have to take over
		if f.backlog = o.applyBacklog(ctx, c, backlogWithin); f.backlog != nil && !errors.Is(f.backlog, errBacklog) {
			return f.backlog
		}
	}
	if f.now, err = awaitConnection(ctx, c, f.led && notFollowing == nil); err != nil {
		return err
	}
	if f.now.Refused {
		return o.cannotRejoin(ctx, fmt.Errorf("cannot rejoin as a replica: the primary does not have the transactions that %s needs next (%s)", o.attrs.String(), f.now.FetchError), node)
	}
	if f.self, err = o.peers.AskSelf(ctx, c); err != nil {
		return err
	}
	untold := o.attrs.WriteFlawed(ctx, f.self.Filter != "", kept)
	set, err := c.Variables(ctx)
	if err != nil {
		return err
	}
	f.unfit = cmp.Or(o.explainFlaw(f.self.Filter), set.Check(c.Dialect, option.Always))
	if !f.led && f.backlog == nil {
		f.refused = o.stillRefused(ctx, f.self, notes, kept)
	}
	f.empty = o.checkEmpty(ctx, c, f.self, notes, kept)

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
	case !f.led:
	case f.unfit != nil:
		err = o.withdraw(ctx, c, notes, f.self.Filter != "")
	default:
		if err = o.updateMembership(ctx, c, f.now, notes, kept); err == nil && o.cfg.SemiSync &&
			!lineage.Relies(last, o.op.Node, notes) {
			err = o.checkMembership(ctx)
		}
	}
	if copying, _ := o.seeder.Progress(); seed.IsRunning(copying) {
		v.fault = fmt.Errorf("this instance is being rebuilt (%v)", copying)
	}
	// A duty mostly fails for the primary's sake, and a restart would not help.
	if fault := cmp.Or(v.fault, err, untold); fault != nil {
		return ocferr.With(resources.Degraded, fault)
	}
	return nil
}

// clusterFault keeps a cluster that does not answer, as in a hiccup, from counting as a failure of the server.
func clusterFault(err error) error {
	if ocferr.Is(err, resources.ErrConfigured) {
		return err
	}
	return ocferr.With(resources.Degraded, err)
}

// checkMembership says so if the record, as this monitor has left it, would not let this replica take over.
func (o *Operation) checkMembership(ctx context.Context) error {
	notes, _, err := o.attrs.Notes(ctx)
	if node, primary, _ := lineage.Latest(notes); err == nil && !lineage.Relies(primary, o.op.Node, notes) {
		return fmt.Errorf("this replica cannot take over yet, because it may still lack writes that the primary (%s) has acknowledged", node)
	}
	return err
}

// withdraw ends the membership of a replica that is unfit or was dropped. One that it never took up is declined only if the primary waits for that,
// or will not offer another.
func (o *Operation) withdraw(ctx context.Context, c *session.Session, notes map[string]lineage.Note, marked bool) error {
	if err := o.setConfirming(ctx, c, false); err != nil {
		return err
	}
	_, primary, _ := lineage.Latest(notes)
	if m, is := primary.Member(o.op.Node); is && (m.Leaving || marked) && lineage.StateOf(primary, m, notes) == "" {
		return o.attrs.WriteNote(ctx, lineage.Note{Role: lineage.RoleReplica, Term: primary.Term, Nonce: primary.Nonce,
			Gen: m.Gen, State: lineage.StateOut})
	}
	return o.attrs.Resign(ctx, notes)
}

// connectWithin is how long a replica may take to connect before that is reported.
const connectWithin = time.Second

// awaitConnection is how replication is, after a moment for a first attempt to connect if one is expected.
func awaitConnection(ctx context.Context, c *session.Session, expected bool) (session.Replication, error) {
	for until := time.Now().Add(connectWithin); ; time.Sleep(timing.PollInterval) {
		now, err := c.Replication(ctx)
		if err != nil || !expected || now.Connected || !now.Fetching || now.FetchError != "" || time.Now().After(until) {
			return now, err
		}
	}
}

func lagText(lag string) string {
	if lag == "" {
		return "unknown"
	}
	return lag
}

// updateMembership does what the primary's record asks of this replica.
func (o *Operation) updateMembership(
	ctx context.Context, c *session.Session, now session.Replication, notes map[string]lineage.Note, kept map[string]map[string]string,
) error {
	node, primary, _ := lineage.Latest(notes)
	m, _ := primary.Member(o.op.Node)
	own := lineage.Note{Role: lineage.RoleReplica, Term: primary.Term, Nonce: primary.Nonce, Gen: m.Gen}
	switch lineage.ReplicaDuty(o.op.Node, primary, notes[o.op.Node]) {
	case lineage.DutyConfirm:
		if !now.Connected || !now.Applying || !o.peers.KeepsUp(ctx, c, o.peers.Address(node, kept)) {
			return nil // commits would wait for it
		}
		own.State = lineage.StateAcking // on record before it confirms anything
		if err := o.attrs.WriteNote(ctx, own); err != nil {
			return err
		}
		again, _, err := o.attrs.Notes(ctx)
		if is, _ := again[node].Member(o.op.Node); err != nil || is != m {
			return err // the primary has changed its mind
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
		return o.catchUp(ctx, c, o.peers.Address(node, kept), own)
	case lineage.DutyResign:
		if err := o.setConfirming(ctx, c, false); err != nil {
			return err
		}
		own.State = lineage.StateOut
		return o.attrs.WriteNote(ctx, own)
	}
	if m.Node == "" {
		return o.withdraw(ctx, c, notes, false)
	}
	return nil
}

// setConfirming makes this replica confirm transactions, or not. The connection to
// the primary has to be recreated for it.
func (o *Operation) setConfirming(ctx context.Context, c *session.Session, on bool) error {
	if is, err := c.IsOn(ctx, dialect.Confirms); err != nil || is == on {
		return err
	}
	if err := c.SetSwitch(ctx, dialect.Confirms, on); err != nil {
		return err
	}
	if err := o.reconnect(ctx, c); err != nil {
		o.files.forgetFollowing()
		return err
	}
	return nil
}

// reconnect leaves a replica alone that does not fetch. One that does not apply may lose its backlog by it, and so resigns.
func (o *Operation) reconnect(ctx context.Context, c *session.Session) error {
	if now, err := c.Replication(ctx); err != nil || !now.Fetching {
		return err
	}
	if err := c.Exec(ctx, dialect.StopReplica[c.Dialect]+" IO_THREAD"); err != nil {
		return err
	}
	if now, _ := c.Replication(ctx); !now.Keeps {
		notes, _, err := o.attrs.Notes(ctx)
		if err := cmp.Or(err, o.attrs.Resign(ctx, notes)); err != nil {
			return err
		}
	}
	return c.Exec(ctx, dialect.StartReplica[c.Dialect]+" IO_THREAD")
}

// catchUp puts on record that this replica lacks nothing, if the primary waits
// for confirmations and everything it had then is here.
func (o *Operation) catchUp(ctx context.Context, c *session.Session, addr string, in lineage.Note) error {
	threads, err := o.files.replicationThreads(ctx, c)
	if err != nil || len(threads) == 0 {
		return err
	}
	if err := o.files.recordCustody(threads); err != nil {
		return err
	}
	p := o.peers.Connect(addr)
	defer p.Close()
	ask, cancel := context.WithTimeout(ctx, timing.AskWithin)
	defer cancel()
	if waiting, err := p.IsOn(ask, dialect.Waits); !waiting {
		return err
	}
	target, err := p.Logged(ask)
	if err != nil {
		return err
	}
	if done, err := c.AwaitPosition(ctx, target, catchUpWithin); !done {
		// Where the primary writes faster than a replica applies, only what was received can reach the target. It counts: the judgement
		// counts it, too.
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

// catchUpWithin bounds the wait of one monitor; the next one tries again.
const catchUpWithin = time.Second
