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
	"systole/crm/readiness"
	"systole/resources"
	"systole/resources/servers"
)

// This file wraps the agents. Before a mount, a start or a stop, it ends any server that uses the local files beneath a
// mount point, because such a server could damage the cluster's file system.

const waitPollInterval = 20 * time.Millisecond // how often the executor is polled while waiting for another operation

// Lookup returns an agent for the executor, wrapped with the checks of this file.
func (g *Guard) Lookup(id resources.AgentID) (resources.Agent, error) {
	a, err := g.cfg.Lookup(id)
	if err != nil || risk.Of(id) == risk.Address { // a virtual IP needs no file system, and must never be delayed
		return a, err
	}
	if w, watches := a.(resources.Watcher); watches {
		return guardedWatcher{guarded{a, g}, w}, nil
	}
	return guarded{a, g}, nil
}

// guarded is an agent whose starts and stops are preceded by the Guard's checks.
type guarded struct {
	resources.Agent
	guard *Guard
}

type guardedWatcher struct {
	guarded
	resources.Watcher
}

// Execute runs the operation after ending any stray server: one that runs on the local files beneath a mount point.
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

// withTimeShare returns a context that expires after 1/parts of the time that ctx has left.
func withTimeShare(ctx context.Context, parts time.Duration) (context.Context, context.CancelFunc) {
	left := resources.DefaultTimeout
	if end, bounded := ctx.Deadline(); bounded {
		left = time.Until(end)
	}
	return context.WithTimeout(ctx, left/parts)
}

// beforeMount runs before a file system is mounted. It stops the dependent services that are already running, such as a
// database that was started by hand, in reverse order. Then it kills any server that still uses the local files.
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
	graceCtx, cancel := withTimeShare(ctx, 2) // half of the timeout is for clean stops, the rest for killing and mounting
	defer cancel()
	g.write(graceCtx, "")
	before, err := filesystem.LookBeneath(ctx, dir, filesystem.Servers{}) // only checks whether dir is mounted
	if before.Mounted {
		before, err = g.findBeneath(ctx, dir, risk.IsDatabase, dependents...)
	}
	if err != nil {
		return fmt.Errorf("%s was not mounted: %w", dir, err)
	}
	if before.Mounted { // somebody has mounted it by hand, so it is too late for a clean shutdown
		if err := g.kill(ctx, before, dir, dependents...); err != nil {
			return err
		}
	}
	for _, s := range dependents {
		id := s.Probe.Resource
		// The scheduler does not order a dependent's stop before this mount, so wait for a stop that is running, or that
		// must follow because the service is Stacked: both ordered after the file system and colocated with it.
		stopping := func() bool {
			return g.inFlight(id, resources.ActionStop) || (g.runs(id) && ties[id] == readiness.Stacked)
		}
		if !g.cfg.Node.Manages(id) {
			continue
		}
		wake.Until(graceCtx, waitPollInterval, func() bool { return !stopping() })
		if g.runs(id) || stopping() {
			continue // the cluster controls this service, so leave it to the scheduler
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

// beforeStart kills a server that was started before its file system was mounted, so that the agent does not adopt it.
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

// awaitMounts waits for the file systems that are only colocated with a service, because no order constraint starts them first.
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

// beforeStop kills a server that uses files hidden by its mount, because a clean shutdown would write to the shared disk.
// It never fails the stop.
func (g *Guard) beforeStop(ctx context.Context, op resources.Op) {
	ctx, cancel := withTimeShare(ctx, 4)
	defer cancel()
	if _, err := g.killCovered(ctx, g.known.Load().find(op.Resource)); err != nil {
		g.cfg.Log.Warn("a server may still be running beneath a mount point", "rsc", op.Resource, "err", err)
	}
}

// killCovered kills the service's processes that use files hidden by one of its mounts. An error at one mount skips no other.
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

// programs selects processes by name. nil selects none, which avoids a scan of all processes.
type programs = func(name string) bool

// adoptable selects the programs that an agent might mistake for its own server: all databases, unless the agent is known to
// run another kind of server.
func adoptable(agent resources.AgentID) programs {
	kind := risk.Server(agent).Kind
	runsOtherServer := kind != "" && kind != servers.Database
	runsNoServer := agent.Provider == "systole" && slices.Contains([]string{"website", "wordpress", "jobs"}, agent.Type)
	if runsOtherServer || runsNoServer {
		return nil
	}
	return risk.IsDatabase
}

// findBeneath finds the processes that use the files beneath dir. It examines the services' units, and the programs in also.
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

// kill kills the server that was found beneath dir, if any. It refuses if one of the services is unmanaged.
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

// evict stops a service if it is running. A unit that does not stop within its share of graceCtx is killed.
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
	_ = unit.Kill(ctx) // the second stop fails if anything is left
	return stopError(stop, unit.Execute(ctx, stop))
}

func stopError(stop resources.Op, res resources.Result) error {
	if !res.Failed(stop) {
		return nil
	}
	return fmt.Errorf("%s is running outside the cluster's control, and its stop failed (%s); stop it by hand", stop.Resource, res.Reason)
}

// answersProbe reports whether the agent's probe finds the service running. A failed probe counts as not running, because many
// probes fail without the file system. Systemd resources are not probed, because the callers check their units directly.
func (g *Guard) answersProbe(ctx context.Context, s readiness.Service) bool {
	if s.Probe.Agent.Class == resources.ClassSystemd {
		return false
	}
	ctx, cancel := withTimeShare(ctx, 4)
	defer cancel()
	res := g.execute(ctx, s.Probe)
	return !res.Failed(s.Probe) && res.Status == resources.StatusDone && res.Code != resources.NotRunning
}

// execute runs an operation of another resource than the one that ctx belongs to. It replaces the process mark in ctx (the
// tag on a resource's processes), because the agent finds the systemd scope of its service by that mark.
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
