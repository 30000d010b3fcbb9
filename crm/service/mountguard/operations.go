package mountguard

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"systole/agents/filesystem"
	"systole/crm/consensus/wake"
	"systole/crm/control/risk"
	"systole/crm/view/readiness"
	"systole/resources"
	"systole/resources/servers"
)

// This file has what is done before a mount, and before the start and the stop of a service.

const waitPollInterval = 20 * time.Millisecond

// Lookup returns the agents for the executor.
func (g *Guard) Lookup(id resources.AgentID) (resources.Agent, error) {
	a, err := g.cfg.Lookup(id)
	if err != nil || risk.Of(id) == risk.Address { // nothing may delay an address
		return a, err
	}
	if w, watches := a.(resources.Watcher); watches {
		return guardedWatcher{guarded{a, g}, w}, nil
	}
	return guarded{a, g}, nil
}

type guarded struct {
	resources.Agent
	guard *Guard
}

type guardedWatcher struct {
	guarded
	resources.Watcher
}

// Execute runs the operation once no stray server is in its way.
func (a guarded) Execute(ctx context.Context, op resources.Op) resources.Result {
	var err error
	switch {
	case op.Action == resources.ActionStop:
		a.guard.beforeStop(ctx, op)
	case op.Action == resources.ActionStart && readiness.Mounts(op.Agent):
		err = a.guard.beforeMount(ctx, op)
	case op.Action == resources.ActionStart:
		err = a.guard.beforeStart(ctx, op)
	}
	if err != nil {
		return resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
	}
	return a.Agent.Execute(ctx, op)
}

// withTimeShare gives a step a part of the time that its operation has left.
func withTimeShare(ctx context.Context, parts time.Duration) (context.Context, context.CancelFunc) {
	left := resources.DefaultTimeout
	if end, bounded := ctx.Deadline(); bounded {
		left = time.Until(end)
	}
	return context.WithTimeout(ctx, left/parts)
}

// beforeMount ends the services that run without the file system, the last one first.
func (g *Guard) beforeMount(ctx context.Context, op resources.Op) error {
	var dependents []readiness.Service
	ties := map[string]readiness.Tie{}
	for _, s := range slices.Backward(g.services().all) {
		if i := slices.IndexFunc(s.Mounts, func(m readiness.Mount) bool { return m.Resource == baseID(op.Resource) }); i >= 0 {
			dependents = append(dependents, s)
			ties[s.Probe.Resource] = s.Mounts[i].Tie
		}
	}
	dir := readiness.MountPoint(op.Agent, op.Params)
	if dependents == nil || dir == "" {
		return nil
	}
	graceCtx, cancel := withTimeShare(ctx, 2)
	defer cancel()
	g.write(graceCtx, "")
	before, err := filesystem.LookBeneath(ctx, dir, filesystem.Servers{})
	if before.Mounted {
		before, err = g.findBeneath(ctx, dir, risk.IsDatabase, dependents...)
	}
	if err != nil {
		return fmt.Errorf("%s was not mounted: %w", dir, err)
	}
	if before.Mounted { // by hand, so it is too late for a clean shutdown
		if err := g.kill(ctx, before, dir, dependents...); err != nil {
			return err
		}
	}
	for _, s := range dependents {
		id := s.Probe.Resource
		stopping := func() bool {
			return g.inFlight(id, resources.ActionStop) || g.runs(id) && ties[id] == readiness.Stacked
		}
		if !g.cfg.Node.Manages(id) {
			continue
		}
		wake.Until(graceCtx, waitPollInterval, func() bool { return !stopping() }) // the scheduler does not order its stop before this start
		if g.runs(id) || stopping() {
			continue
		}
		if err := g.evict(ctx, graceCtx, s); err != nil {
			return fmt.Errorf("%s was not mounted: %w", dir, err)
		}
	}
	after, err := g.findBeneath(ctx, dir, risk.IsDatabase, dependents...)
	if err != nil {
		return fmt.Errorf("%s was not mounted: %w", dir, err)
	}
	return g.kill(ctx, after, dir, dependents...)
}

// beforeStart keeps the agent from adopting a server that is older than its mount.
func (g *Guard) beforeStart(ctx context.Context, op resources.Op) error {
	s := g.services().find(op.Resource)
	g.awaitMounts(ctx, s)
	graceCtx, cancel := withTimeShare(ctx, 2)
	defer cancel()
	if g.services().guarded[s.Unit()] {
		g.write(graceCtx, s.Probe.Resource)
	}
	killed, err := g.killCovered(ctx, s)
	if err != nil || !killed {
		return err
	}
	return g.evict(ctx, graceCtx, s)
}

// awaitMounts gives the file systems that no order puts first the time to start.
func (g *Guard) awaitMounts(ctx context.Context, s readiness.Service) {
	graceCtx, cancel := withTimeShare(ctx, 2)
	defer cancel()
	for _, m := range s.Mounts {
		if m.Tie == readiness.Colocated {
			wake.Until(graceCtx, waitPollInterval, func() bool { return g.runs(m.Resource) })
			wake.Until(ctx, waitPollInterval, func() bool { return !g.inFlight(m.Resource, resources.ActionStart) })
		}
	}
}

// beforeStop denies a clean shutdown to a server that a probe has adopted beneath its mount. It never fails the stop.
func (g *Guard) beforeStop(ctx context.Context, op resources.Op) {
	ctx, cancel := withTimeShare(ctx, 4)
	defer cancel()
	if _, err := g.killCovered(ctx, g.known.Load().find(op.Resource)); err != nil {
		g.cfg.Log.Warn("a server may still be running beneath a mount point", "rsc", op.Resource, "err", err)
	}
}

// killCovered looks beneath every mount, even if it cannot finish with one.
func (g *Guard) killCovered(ctx context.Context, s readiness.Service) (killed bool, failed error) {
	for _, m := range s.Mounts {
		if !g.mountsHere(m) {
			continue
		}
		found, err := g.findBeneath(ctx, m.Dir, adoptable(s.Probe.Agent), s)
		if found.Mounted && found.Server() != "" {
			killed = true
			err = g.kill(ctx, found, m.Dir, s)
		}
		failed = errors.Join(failed, err)
	}
	return killed, failed
}

// programs chooses processes by name. Nil chooses none, and saves the search of the machine.
type programs = func(name string) bool

// adoptable are the databases that an agent might take for its own: any, unless it is known to run something else.
func adoptable(agent resources.AgentID) programs {
	kind := risk.Server(agent).Kind
	runsOtherServer := kind != "" && kind != servers.Database
	checksSite := agent.Provider == "systole" && (agent.Type == "website" || agent.Type == "wordpress")
	if runsOtherServer || checksSite {
		return nil
	}
	return risk.IsDatabase
}

// findBeneath finds the processes of the services' units, and of some programs, that use the files beneath a mount point.
func (g *Guard) findBeneath(
	ctx context.Context, dir string, also programs, of ...readiness.Service,
) (filesystem.Beneath, error) {
	wanted := filesystem.Servers{Program: also}
	for _, s := range of {
		units, _ := g.runningUnits(ctx, s) // the operation itself reports a systemd that does not answer
		wanted.Units = append(wanted.Units, units...)
	}
	return filesystem.LookBeneath(ctx, dir, wanted)
}

func (g *Guard) kill(ctx context.Context, found filesystem.Beneath, dir string, of ...readiness.Service) error {
	if found.Server() == "" {
		return nil
	}
	fault := fmt.Sprintf("%s uses the local files beneath %s", found.Server(), dir)
	for _, s := range of {
		if !g.cfg.Node.Manages(s.Probe.Resource) {
			return fmt.Errorf("%s, and %s is unmanaged; stop that server by hand", fault, s.Probe.Resource)
		}
	}
	g.cfg.Log.Warn("killing a server that would damage the cluster's file system", "reason", fault)
	return found.Kill(ctx)
}

// evict stops a service if it is running. A unit that takes longer than its share of the patience is killed.
func (g *Guard) evict(ctx, graceCtx context.Context, s readiness.Service) error {
	const message = "stopping a service that was started without its file system"
	units, err := g.runningUnits(ctx, s)
	if err != nil {
		return err
	}
	for _, unit := range units {
		g.cfg.Log.Warn(message, "rsc", s.Probe.Resource, "target", unit)
		if err := g.stopUnit(ctx, graceCtx, unit); err != nil {
			return err
		}
	}
	if !g.answersProbe(ctx, s) {
		return nil
	}
	g.cfg.Log.Warn(message, "rsc", s.Probe.Resource)
	stop := s.Probe
	stop.Action = resources.ActionStop
	return stopError(stop, g.execute(ctx, stop))
}

func (g *Guard) stopUnit(ctx, graceCtx context.Context, name string) error {
	unit, err := g.cfg.Systemd.New(name)
	if err != nil {
		return err
	}
	graceCtx, cancel := withTimeShare(graceCtx, 2)
	defer cancel()
	stop := resources.Op{Resource: name, Action: resources.ActionStop}
	if !unit.Execute(graceCtx, stop).Failed(stop) {
		return nil
	}
	_ = unit.Kill(ctx) // the stop tells whether anything is left
	return stopError(stop, unit.Execute(ctx, stop))
}

func stopError(stop resources.Op, res resources.Result) error {
	if !res.Failed(stop) {
		return nil
	}
	return fmt.Errorf("%s is running outside the cluster's control, and its stop failed (%s); stop it by hand", stop.Resource, res.Reason)
}

// answersProbe says whether a script or a built-in agent finds its service running. Many fail without their file system, which must not block the mount.
func (g *Guard) answersProbe(ctx context.Context, s readiness.Service) bool {
	if s.Probe.Agent.Class == resources.ClassSystemd {
		return false
	}
	ctx, cancel := withTimeShare(ctx, 4)
	defer cancel()
	res := g.execute(ctx, s.Probe)
	return !res.Failed(s.Probe) && res.Status == resources.StatusDone && res.Code != resources.NotRunning
}

// execute runs an operation under its own resource's mark, by which an agent finds the scope of its service.
func (g *Guard) execute(ctx context.Context, op resources.Op) resources.Result {
	agent, err := g.cfg.Lookup(op.Agent)
	if err != nil {
		return resources.Result{Status: resources.StatusNotInstalled, Code: resources.ErrInstalled, Reason: err.Error()}
	}
	if owner, _ := path.Split(resources.Mark(ctx)); owner != "" {
		ctx = resources.WithMark(ctx, owner+op.Instance)
	}
	return agent.Execute(ctx, op)
}
