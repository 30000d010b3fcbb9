package role

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/seed"
	"systole/resources"
)

// This file decides when an instance's data is replaced with a copy of the primary's: automatically if it is empty, and
// otherwise by "crm database rebuild".

// permitInstall reports whether a copy may replace the data now. If so, it first records that the replica may lack writes.
func (o *Operation) permitInstall(ctx context.Context, notes map[string]lineage.Note) (bool, error) {
	if !o.mayInstallCopy(ctx) {
		return false, nil
	}
	return true, o.attrs.Resign(ctx, notes)
}

// undoRebuild handles a failed start on a copy: it restores the old files, and begins the start again.
func (o *Operation) undoRebuild(ctx context.Context, st startup, cause error) error {
	undoCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // the start may have timed out
	defer cancel()
	err := o.server.Stop(undoCtx, 0)
	if err == nil {
		err = o.seeder.Undo(undoCtx, cause)
	}
	if err != nil {
		err = fmt.Errorf("%w; the old files cannot be put back: %w", cause, err)
		o.seeder.RecordFailure(err)
		return err
	}
	again := startup{Phase: phaseWaiting, Timeout: st.Timeout, Since: time.Now()}
	if !o.supervised(ctx) {
		return o.tryStart(ctx, again)
	}
	return o.postponeStart(undoCtx, again, fmt.Errorf("the server is being restarted with its old data: %v", cause))
}

// needsRebuild returns why this instance cannot rejoin, and what to do.
func (o *Operation) needsRebuild(why error) error {
	return ocferr.WithAdvice(resources.AdviceRebuild, ocferr.Errorf(resources.ErrPerm, "%w; %s", why, o.rebuildAdvice()))
}

// rebuildAdvice returns the advice to rebuild.
func (o *Operation) rebuildAdvice() string {
	return fmt.Sprintf(`replace its data with "crm database rebuild %s %s"`, o.attrs.Resource(), o.op.Node)
}

// awaitsCopy reports whether a copy is under way, or the server is empty and may be seeded. It is not seeded a second
// time if an installed copy has not helped.
func (o *Operation) awaitsCopy(ctx context.Context) bool {
	last, _ := o.seeder.Progress()
	if seed.IsRunning(last) || last.Stage == seed.StageReady {
		return true
	}
	c := o.server.Connect()
	defer c.Close()
	has, err := o.server.HasTables(ctx, c)
	return err == nil && !has && o.managed() && last.Stage != seed.StageInstalled
}

// cannotRejoin returns the monitor's error for an instance that cannot follow the primary. It seeds one that is empty.
func (o *Operation) cannotRejoin(ctx context.Context, why error, primary string) error {
	publishErr := o.attrs.Publish(ctx, attrs.ScoreNever, lagText(""), false)
	now, due := o.seeder.Progress()
	if !o.awaitsCopy(ctx) {
		return errors.Join(o.needsRebuild(why), publishErr)
	}
	if due || now.From != primary { // begin a first attempt or a retry, or start over with a new primary
		o.seeder.Begin(primary)
	}
	if now.Stage == seed.StageFailed {
		return ocferr.NeedsAdminf("this instance is empty, and cannot be seeded: %s", now.Error)
	}
	now, _ = o.seeder.Progress()
	return ocferr.Errorf(resources.Degraded, "this instance is being seeded (%v)", now)
}

// planRebuild answers [rpc.TaskPlan]: it checks that a rebuild is possible, and names the source.
func (o *Operation) planRebuild(ctx context.Context) (seed.Seeding, error) {
	if !o.managed() {
		return seed.Seeding{}, fmt.Errorf("%s is unmanaged or in maintenance mode; end that first", o.attrs.String())
	}
	primary, err := o.peers.LivePrimary(ctx)
	return seed.Seeding{From: primary}, err
}

// rebuild answers [rpc.TaskRebuild]: it begins to fetch a copy, unless a complete one is waiting.
func (o *Operation) rebuild(ctx context.Context) (seed.Seeding, error) {
	plan, err := o.planRebuild(ctx)
	if err != nil {
		return seed.Seeding{}, err
	}
	if now, _ := o.seeder.Progress(); now.Stage != seed.StageReady || !o.seeder.HasCopy() {
		o.seeder.Begin(plan.From)
	}
	return o.rebuildProgress(ctx)
}

// rebuildProgress answers [rpc.TaskProgress]. A rebuild is done when the replica could take over again.
func (o *Operation) rebuildProgress(ctx context.Context) (seed.Seeding, error) {
	now := o.seeder.Outcome()
	if now.Stage != seed.StageInstalled || o.Starting() {
		return now, nil
	}
	notes, _, err := o.attrs.Notes(ctx) // the command asks again
	_, last, _ := lineage.Latest(notes)
	caughtUp := !o.cfg.SemiSync || lineage.Relies(last, o.op.Node, notes)
	if err == nil && caughtUp && o.CheckSwitchover(ctx) == nil {
		now.Stage = seed.StageDone
	}
	return now, nil
}

// mayInstallCopy reports whether a complete copy waits, and may replace the data now.
func (o *Operation) mayInstallCopy(ctx context.Context) bool {
	if !o.seeder.HasCopy() {
		return false
	}
	_, err := o.peers.LivePrimary(ctx)
	return err == nil
}

// explainFlaw turns the text of the flaw mark (see [dbserver.Server.Flaw]) into a warning for the user; nil if mark is "".
func (o *Operation) explainFlaw(mark string) error {
	const because = "this replica cannot take over, because "
	if statement, is := strings.CutPrefix(mark, dbserver.FlawStray); is {
		return ocferr.NeedsAdminf(because+"it has a change that the primary lacks (%s); %s", statement, o.rebuildAdvice())
	}
	if tables, is := strings.CutPrefix(mark, dbserver.FlawDiffers); is {
		return ocferr.NeedsAdminf(because+"its data differs from the primary's (in %s); %s", tables, o.rebuildAdvice())
	}
	if mark == "" {
		return nil
	}
	return ocferr.NeedsAdminf(because+"it has used a replication filter (%s) and may be missing data. First remove the filter. If you are sure that the filter never excluded anything, delete %s. Otherwise, %s",
		mark, o.server.FlawFile(), o.rebuildAdvice())
}
