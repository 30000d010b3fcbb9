package systemd

import (
	"cmp"
	"context"
	"fmt"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/internal/proc"
	"systole/resources"
)

// This file handles a unit whose server does not answer. Package hangcheck decides whether it is busy or hung.

// Copies lets an instance of a cloned unit share its health with the instances on other nodes.
type Copies interface {
	// Silent publishes whether this instance's server has stopped answering.
	Silent(ctx context.Context, op resources.Op, silent bool) error
	// Inert publishes that this instance's server does nothing at all, until Silent is called.
	Inert(ctx context.Context, op resources.Op) error
	// Spare reports whether another node has an instance that runs and answers.
	Spare(ctx context.Context, op resources.Op) (bool, error)
	// Managed reports whether the cluster may restart this instance.
	Managed(op resources.Op) bool
}

func (a *Agent) hasCopies(op resources.Op) bool { return a.cfg.Copies != nil && op.Meta["clone"] != "" }

// server describes the unit's server to package hangcheck.
func (a *Agent) server(op resources.Op, st State, c serverCheck) hangcheck.Server {
	units, _ := proc.Systemd()
	server := hangcheck.Server{
		Dir: a.cfg.StateDir, Op: op, Address: c.address.String(), Firm: op.Params[hangcheck.Parameter] != "",
		Processes: func() []int { return units.Members(cmp.Or(st.ID, a.unit)) },
	}
	if a.hasCopies(op) {
		server.Announce = func(ctx context.Context, silent bool) error { return a.cfg.Copies.Silent(ctx, op, silent) }
		server.AnnounceInert = func(ctx context.Context) error { return a.cfg.Copies.Inert(ctx, op) }
		server.Spare = func(ctx context.Context) bool {
			spare, _ := a.cfg.Copies.Spare(ctx, op)
			return spare
		}
	}
	return server
}

// isLastCopy reports whether this is the only instance of a clone that could serve, and the agent may restart it.
func (a *Agent) isLastCopy(ctx context.Context, op resources.Op) bool {
	wantsRestart := cmp.Or(op.Meta["on_fail"], "restart") == "restart"
	if !a.hasCopies(op) || !wantsRestart {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, hangcheck.Brief)
	defer cancel()
	spare, err := a.cfg.Copies.Spare(ctx, op)
	return err == nil && !spare && a.cfg.Copies.Managed(op)
}

// restartInPlace restarts a hung unit without reporting a failure, so that the resources that depend on it keep running.
func (a *Agent) restartInPlace(ctx context.Context, bus Bus, op resources.Op, hung error) error {
	a.endIfHung(ctx, bus, op)
	err := a.stop(ctx, bus)
	if err == nil && !a.cfg.Copies.Managed(op) {
		return hung
	}
	if err == nil {
		err = a.start(ctx, bus)
	}
	if err != nil {
		return fmt.Errorf("%w; its restart failed: %w", hung, err)
	}
	return ocferr.Busyf(resources.BusyStalled, "%v; it was restarted in place, because no other copy answers", hung)
}

// endIfHung stops a unit that a monitor has found hung, and kills it if it has not stopped after a short time. It ignores
// errors, because the caller runs an ordinary stop next, which reports them.
func (a *Agent) endIfHung(ctx context.Context, bus Bus, op resources.Op) {
	server := hangcheck.Server{Dir: a.cfg.StateDir, Op: op}
	if !server.Hung() {
		return
	}
	defer server.ClearHung()
	if bus.Queue(ctx, Stop, a.unit, InTurn) != nil {
		return
	}
	grace, cancel := context.WithTimeout(ctx, hangcheck.Grace)
	defer cancel()
	for range polls(grace) {
		if st, err := bus.State(ctx, a.unit); err != nil || st.down() {
			return
		}
	}
	_ = bus.Kill(ctx, a.unit)
}
