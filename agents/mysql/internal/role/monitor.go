package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// This file finds out an instance's role, and turns what is wrong with it into a monitor's result.

const lockedOut = "the server is running, but refuses the agent's login (%w): set test_user and test_passwd to an administrator's account"

// WithAdvisories adds to a primary's monitor result the warnings that do not affect a failover: about scheduled events that
// are still disabled as on a replica, and about replication in plain text.
func (o *Operation) WithAdvisories(ctx context.Context, res resources.Result) resources.Result {
	if !ocferr.MayWarn(o.op, res) || res.Code.Plain() != resources.RunningPromoted || res.Busy != "" {
		return res
	}
	if warning := o.events.Check(ctx); warning != nil {
		res = ocferr.Warn(o.op, res, ocferr.WithImpact(resources.ImpactAdvisory, warning))
	}
	return ocferr.Warn(o.op, res, o.checkEncryption(ctx))
}

// monitor monitors an instance in either role. A running server that may have the only copy of a write never fails.
func (o *Operation) monitor(ctx context.Context) resources.Result {
	if st, unfinished := o.unfinishedStart(); unfinished {
		if o.op.IsProbe() {
			return resources.Result{}
		}
		if err := o.resumeStart(ctx, st); err != nil {
			return ocferr.Result(ctx, err)
		}
	}
	if why := o.reasonToRestart(ctx); why != "" {
		return ocferr.Result(ctx, o.restart(ctx, why))
	}
	sooner, cancel := context.WithTimeout(ctx, timing.Remaining(ctx)*3/4) // leave time to evaluate a timeout
	defer cancel()
	primary, err := o.monitorRole(sooner)
	// A restart would discard received transactions that a dead primary has acknowledged.
	mayHaveOnlyCopy := func() bool { return o.server.IsRunning() && o.peers.MayHaveOnlyCopy(ctx) }
	if res, alive := o.resultIfAlive(ctx, primary, err, mayHaveOnlyCopy); alive {
		return res
	}
	return ocferr.Result(sooner, err)
}

// resultIfAlive turns the outcome of monitorRole into a result, unless that outcome counts as a failure.
func (o *Operation) resultIfAlive(
	ctx context.Context, primary bool, err error, mayHaveOnlyCopy func() bool,
) (res resources.Result, alive bool) {
	switch {
	case primary && err != nil:
		return resources.Result{Code: resources.DegradedPromoted, Reason: err.Error()}, true
	case primary:
		return resources.Result{Code: resources.RunningPromoted}, true
	case ocferr.Busy(err) != "":
		return resources.Result{Code: o.codeWhileBusy(ctx), Reason: err.Error(), Busy: ocferr.Busy(err)}, true
	case err == nil, ocferr.Is(err, resources.Degraded):
		return ocferr.Result(context.WithoutCancel(ctx), err), true
	case session.IsDenied(err): // the server lives, and a restart would not let the agent in
		notes, _, _ := o.attrs.Notes(ctx)
		return resources.Result{Code: o.codeFromNotes(notes), Reason: fmt.Errorf(lockedOut, err).Error(), NeedsPerson: true}, true
	case session.IsTooManyConnections(err):
		if code := o.codeWhileBusy(ctx); code != resources.ErrGeneric {
			return resources.Result{Code: code, Reason: fmt.Errorf(session.NoRoom, err).Error()}, true
		}
	case !o.expectedPromoted() && mayHaveOnlyCopy():
		res = resources.Result{Code: resources.Degraded, Reason: "the server failed its health check but will not be restarted, because it may have the only copy of acknowledged writes: " + err.Error()}
		if errors.Is(err, hangcheck.ErrHung) {
			res.Busy = resources.BusyStalled
		}
		return res, true
	}
	return res, false
}

// codeWhileBusy returns the code for a server that is too busy to be asked for its role. A primary fails only if it has lost an
// acknowledging replica: its commits may then hold all connections while they wait, and the agent cannot log in to free them.
func (o *Operation) codeWhileBusy(ctx context.Context) resources.Code {
	notes, _, _ := o.attrs.Notes(ctx) // without them the monitor's role decides
	code := o.codeFromNotes(notes)
	if code == resources.DegradedPromoted && o.attrs.LostMember(ctx, notes) {
		return resources.ErrGeneric
	}
	return code
}

// codeFromNotes returns Degraded or DegradedPromoted for a server that cannot be asked, from the monitor's role or the notes.
func (o *Operation) codeFromNotes(notes map[string]lineage.Note) resources.Code {
	node, last, _ := lineage.Latest(notes)
	recorded := node == o.op.Node && last.Role == lineage.RolePrimary
	if o.expectedPromoted() || o.op.Meta["role"] == "" && recorded { // a monitor without a role goes by the notes
		return resources.DegradedPromoted
	}
	return resources.Degraded
}

func (o *Operation) expectedPromoted() bool {
	return o.op.Meta["role"] == "Promoted" || o.op.Meta["role"] == "Master"
}

// monitorRole asks the server for its role, and monitors it in that role. If primary is true, err is only a warning.
func (o *Operation) monitorRole(ctx context.Context) (primary bool, err error) {
	if o.server.Dialect, err = o.server.Monitor(ctx, o.op); err != nil {
		return false, err
	}
	c := o.server.Connect()
	defer c.Close()
	self, err := o.peers.AskSelf(ctx, c)
	switch primary := o.isPrimary(self); {
	case err != nil:
		return false, err
	case o.op.IsProbe():
		return primary, nil
	case primary: // its error says why writes wait, or why a failover would not work
		return true, cmp.Or(o.primary.Monitor(ctx, c), o.peers.EnsureAccounts(ctx, timing.QueryTimeout))
	case !self.ReadOnly:
		if err := o.restoreReadOnly(ctx, c); err != nil {
			return false, err
		}
	}
	outdated := o.peers.EnsureAccounts(ctx, timing.QueryTimeout)
	return false, cmp.Or(o.monitorReplica(ctx, c), ocferr.Warnings(outdated))
}

// isPrimary reports whether the server is a primary, and not just a replica on which somebody has turned read_only off.
func (o *Operation) isPrimary(self lineage.Instance) bool {
	return !self.ReadOnly && (!lineage.IsCopy(self) || o.expectedPromoted())
}

// restoreReadOnly turns a replica's read_only on again. A failure only degrades it, since a restart would lose its backlog.
func (o *Operation) restoreReadOnly(ctx context.Context, c *session.Session) error {
	if o.cfg.Daemon != nil && !o.managed() {
		return ocferr.NeedsAdminf(`this replica is accepting writes; run "SET GLOBAL read_only=ON"`)
	}
	o.log.Warn("making this replica read-only again")
	if err := cmp.Or(c.LimitLockWait(ctx), c.RefuseWrites(ctx)); err != nil {
		return ocferr.Errorf(resources.Degraded, "this replica is accepting writes, and cannot be made read-only yet: %w", err)
	}
	return nil
}
