package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/timing"
)

// This file launches the server, and makes it a replica. A "note" is a node's replication record in the CIB (see [lineage.Note]).

// joinClone sets up a server that has just begun to answer: accounts, read-only mode, replication and promotion score.
func (o *Operation) joinClone(ctx context.Context) (err error) {
	if o.server.Dialect, err = o.server.Ping(ctx); err != nil {
		return err
	}
	set, err := o.server.Settings(ctx)
	if err != nil {
		return err
	}
	if err := o.provideAccounts(ctx); err != nil {
		return err
	}
	if err := o.seeder.RestorePosition(ctx); err != nil {
		return err
	}
	if err := o.enterReplicaRole(ctx, set); err != nil {
		return err
	}
	if err := o.seeder.Verify(ctx, o.peers.LivePrimary); err != nil {
		return err
	}
	if err := o.seeder.Accept(); err != nil {
		return err
	}
	err = o.follow(ctx)
	if d, diverged := errors.AsType[lineage.DivergedError](err); diverged {
		if o.awaitsCopy(ctx) { // the monitor will seed it with a copy of the primary's data
			return o.attrs.SetScore(ctx, attrs.ScoreNever)
		}
		return errors.Join(o.needsRebuild(d), o.server.Stop(context.WithoutCancel(ctx), timing.StopGrace(o.op)))
	}
	if err != nil {
		o.log.Info("this replica is not following a primary yet", "reason", err.Error())
	}
	return o.updateScore(ctx)
}

// provideAccounts creates or updates the accounts. A refused password change is an error only before the first
// promotion, for which the instances must be able to query each other. Later, the monitors warn of it.
func (o *Operation) provideAccounts(ctx context.Context) error {
	err := o.peers.EnsureAccounts(ctx, timing.Remaining(ctx))
	if errors.Is(err, peer.ErrPasswordKept) {
		if notes, _, _ := o.attrs.Notes(ctx); len(notes) > 0 { // some node has joined, so there has been a promotion
			return nil
		}
	}
	return err
}

// launch starts the server, unless it runs, and returns the phase that follows the phase after. A restart loses what the replica
// had received but not applied, so its note is set to StateOut first, unless the last stop had applied everything (drained).
func (o *Operation) launch(ctx context.Context, after phase) (phase, error) {
	set, err := o.server.ConfigureReplication(ctx, o.op.Node)
	if err != nil {
		return phaseWaiting, err
	}
	notes, _, err := o.attrs.Notes(ctx)
	if err != nil {
		return phaseWaiting, err
	}
	stoppedAt, drained := o.files.wasDrained()
	if o.server.IsRunning() {
		return phaseRecovering, o.server.Start(ctx)
	}
	if err := o.admit(ctx, set); err != nil {
		return phaseWaiting, err
	}
	if !drained {
		if err := o.attrs.Resign(ctx, notes); err != nil {
			return phaseWaiting, err
		}
	}
	permit := func() (bool, error) { return o.permitInstall(ctx, notes) }
	if err := o.seeder.Install(set, permit); err != nil {
		return phaseWaiting, fmt.Errorf("cannot install the copy of the primary's data: %w", err)
	}
	if err := o.files.endCustody(); err != nil {
		return phaseWaiting, err
	}
	_, joined := notes[o.op.Node]
	if set, err = o.server.SettleLog(ctx, joined, o.log); err != nil {
		return phaseWaiting, cmp.Or(o.attrs.Resign(ctx, notes), err) // the data may be gone
	}
	if err := o.server.ProvideCertificate(ctx, set); err != nil {
		o.log.Warn("cannot create a certificate; starting the server without TLS", "err", err)
	}
	o.files.forgetFollowing()
	o.server.CloneArgs = append(o.server.CloneArgs,
		fmt.Sprintf("--server-id=%d", gtid.ServerID(o.op.Node, notes[o.op.Node].Term)))
	next := phaseRecovering
	if after == phaseWaiting && lineage.MayCut(o.op.Node, notes) {
		next = o.arrangeCut(set, notes)
	}
	err = o.server.Start(ctx)
	if !drained || err == nil && o.hasApplied(ctx, stoppedAt) {
		return next, err
	}
	return next, cmp.Or(o.attrs.Resign(ctx, notes), err) // the data may have been replaced by an older backup since the stop
}

func (o *Operation) hasApplied(ctx context.Context, p gtid.Position) bool {
	self, err := o.peers.Ask(ctx, o.op.Node, nil)
	return err == nil && self.Applied.Covers(p)
}

// arrangeCut makes the server discard the transactions that were uncommitted when it died, and returns the next phase.
// Nothing is discarded if a statement that cannot be undone follows such a transaction.
func (o *Operation) arrangeCut(set optionfile.Settings, notes map[string]lineage.Note) phase {
	switch {
	case o.server.Dialect == dialect.MariaDB:
		o.server.CloneArgs = append(o.server.CloneArgs, "--init-rpl-role=SLAVE")
		return phaseCutting
	case notes[o.op.Node].Role == lineage.RolePrimary:
		_, last, _ := lineage.Latest(notes)
		if saved, err := o.server.Logs().Cut(set, last.At); err != nil {
			o.log.Info("cannot remove unacknowledged transactions from the binary log; starting the server with the whole log", "reason", err)
		} else if saved != "" {
			o.log.Info("unacknowledged transactions were moved out of the binary log", "file", saved)
		}
	}
	return phaseRecovering
}

// enterReplicaRole disables the scheduled events of a former primary, then starts the event scheduler and refuses all writes.
func (o *Operation) enterReplicaRole(ctx context.Context, set optionfile.Settings) error {
	c := o.server.Connect()
	defer c.Close()
	if is, err := c.IsOn(ctx, dialect.ReadOnly); !is { // a primary that was found running
		return err
	}
	if err := o.events.Park(ctx, c); err != nil {
		return err
	}
	if optionfile.Normalize(cmp.Or(set["event-scheduler"], dialect.EventScheduler[c.Dialect])) == "ON" {
		if err := c.Exec(ctx, "SET GLOBAL event_scheduler=ON"); err != nil {
			return err
		}
	}
	return c.RefuseWrites(ctx)
}
