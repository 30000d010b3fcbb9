package node

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/planning/status"
	"systole/resources"
	"systole/resources/executor"
)

// This file notices when an administrator starts a failed unit by hand while the cluster waits to retry it (the option
// failure-retry, crm/planning/status/DESIGN.md). It never starts or stops anything.

// isRetried reports whether an instance has failure-retry. Its failed starts are then counted, for the back-off.
func isRetried(c *cib.CIB, instance string) bool {
	return slices.ContainsFunc(status.Unpack(c.Root(), time.Now()).Resources, func(r status.Resource) bool {
		return r.FailureRetry > 0 && r.BaseID == status.BaseName(instance)
	})
}

// manualStarts polls such units, and clears their failures once they run, so that the cluster finds them running.
type manualStarts struct {
	name   string
	log    *slog.Logger
	store  replica
	cib    func() *cib.CIB
	record func() command.NodeRecord

	gateway *gateway
	config  *configCache
	exec    *executor.Executor
	lookup  func(resources.AgentID) (resources.Agent, error)
}

const manualStartPoll = 250 * time.Millisecond

func (v manualStarts) run(ctx context.Context) {
	var seen *cib.CIB
	var probes []resources.Op
	for {
		next := v.store.Snapshot().Next
		c := v.cib()
		if c != seen {
			seen = c
			probes = v.awaitingRetry(c)
		}
		for _, probe := range probes {
			v.probe(ctx, c, probe)
		}
		if len(probes) == 0 {
			select {
			case <-next:
			case <-ctx.Done():
			}
		}
		if !wake.Sleep(ctx, manualStartPoll) {
			return
		}
	}
}

// awaitingRetry returns a probe for each unit or init script that waits for its retry on this node. Only those are started by hand.
func (v manualStarts) awaitingRetry(c *cib.CIB) (probes []resources.Op) {
	failed := v.failedUnits(c)
	if len(failed) == 0 {
		return nil
	}
	s := status.Unpack(c.Root(), time.Now())
	for _, probe := range failed {
		waits := func(f status.Failure) bool {
			return s.NameOf(f.Node) == v.name && s.Resources[f.Res].BaseID == probe.Instance && !s.NextRetry(f.Res, f.Node).IsZero()
		}
		if slices.ContainsFunc(s.Failures, waits) {
			probes = append(probes, probe)
		}
	}
	return probes
}

// failedUnits returns a probe for each unit or init script that has a fail count here, and is stopped.
func (v manualStarts) failedUnits(c *cib.CIB) map[string]resources.Op {
	classes := []resources.Class{resources.ClassSystemd, resources.ClassService, resources.ClassLSB}
	probes := map[string]resources.Op{}
	record := command.RecordOf(c, v.name)
	for name := range record.Attributes() {
		failure, _ := model.ParseFailureAttr(name)
		instance := failure.Resource
		if !failure.Count || !record.History(instance).Last().Stopped() {
			continue
		}
		probe, ok := v.config.operation(c, resources.Op{Instance: instance, Action: resources.ActionMonitor, Node: v.name})
		if ok && slices.Contains(classes, probe.Agent.Class) {
			probes[instance] = probe
		}
	}
	return probes
}

// probe clears a unit's failures if it is running. It bypasses the executor, so that it cannot hold up the retry.
func (v manualStarts) probe(ctx context.Context, c *cib.CIB, probe resources.Op) {
	agent, err := v.lookup(probe.Agent)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
	defer cancel()
	res := agent.Execute(ctx, probe)
	if res.Status != resources.StatusDone || res.Code != resources.OK {
		return
	}
	ordered := slices.ContainsFunc(v.exec.Active(), func(a *executor.Active) bool { return a.ID == probe.Instance })
	stale := v.record().History(probe.Instance).Last() != command.RecordOf(c, v.name).History(probe.Instance).Last()
	if ordered || stale {
		return
	}
	e := v.gateway.entry(command.KindCleanup)
	e.Cleanup = &command.Cleanup{Node: v.name, Resource: probe.Instance, FailedOnly: true}
	if _, err := v.gateway.write(ctx, e); err != nil {
		v.log.Debug("could not clear the failures", "rsc", probe.Instance, "err", err)
		return
	}
	v.log.Info("a failed resource was started outside the cluster, so its failures are cleared", "rsc", probe.Instance)
}
