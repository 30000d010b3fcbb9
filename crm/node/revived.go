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

// This file notices when an administrator has started a failed systemd unit or init script by hand. With the option
// failure-retry, the cluster leaves a failed resource stopped for a while before it tries again, and does not monitor
// it meanwhile. So this node polls such units, and clears a unit's failures once it runs. The cluster then probes the
// unit and finds it running. Nothing here starts or stops anything.

// manualStarts is the part of a node that does this.
type manualStarts struct {
	name   string
	log    *slog.Logger
	store  replica
	cib    func() *cib.CIB           // this node's copy of the replicated configuration and status
	record func() command.NodeRecord // this node's attributes and operation history in that copy

	gateway *gateway     // writes to the replicated log
	config  *configCache // answers questions about the configured resources
	exec    *executor.Executor
	lookup  func(resources.AgentID) (resources.Agent, error)
}

const manualStartPoll = 250 * time.Millisecond

// run polls the units that wait for their retry, until ctx is done. While there are none, it waits for a new CIB.
func (m manualStarts) run(ctx context.Context) {
	var lastCIB *cib.CIB
	var probes []resources.Op // derived from lastCIB
	for {
		cibChanged := m.store.Snapshot().Next // before the CIB is read, so that no change is missed
		if current := m.cib(); current != lastCIB {
			lastCIB = current
			probes = m.probesAwaitingRetry(current)
		}
		for _, probe := range probes {
			m.clearFailuresIfRunning(ctx, lastCIB, probe)
		}
		if len(probes) == 0 {
			select {
			case <-cibChanged:
			case <-ctx.Done():
			}
		}
		if !wake.Sleep(ctx, manualStartPoll) {
			return
		}
	}
}

// probesAwaitingRetry returns a probe (a one-off monitor) for each unit that waits for its retry on this node.
func (m manualStarts) probesAwaitingRetry(c *cib.CIB) (probes []resources.Op) {
	candidates := m.probesOfFailedUnits(c)
	if len(candidates) == 0 {
		return nil // avoid evaluating the whole CIB below, which is slow
	}
	state := status.Unpack(c.Root(), time.Now())
	for _, probe := range candidates {
		awaitsRetry := func(failure status.Failure) bool {
			isThisUnit := state.NameOf(failure.Node) == m.name && state.Resources[failure.Res].BaseID == probe.Instance
			return isThisUnit && !state.NextRetry(failure.Res, failure.Node).IsZero()
		}
		if slices.ContainsFunc(state.Failures, awaitsRetry) {
			probes = append(probes, probe)
		}
	}
	return probes
}

// unitClasses are the classes of resources that administrators start by hand.
var unitClasses = []resources.Class{resources.ClassSystemd, resources.ClassService, resources.ClassLSB}

// probesOfFailedUnits returns a probe for each unit that has a fail count on this node and is stopped, by resource.
func (m manualStarts) probesOfFailedUnits(c *cib.CIB) map[string]resources.Op {
	probes := map[string]resources.Op{}
	record := command.RecordOf(c, m.name)
	for name := range record.Attributes() {
		attribute, _ := model.ParseFailureAttr(name) // a fail count has a name such as "fail-count-web#start_0"
		isFailCount, instance := attribute.Count, attribute.Resource
		if !isFailCount || !record.History(instance).Last().Stopped() {
			continue
		}
		monitor := resources.Op{Instance: instance, Action: resources.ActionMonitor, Node: m.name}
		probe, isConfigured := m.config.operation(c, monitor)
		if isConfigured && slices.Contains(unitClasses, probe.Agent.Class) {
			probes[instance] = probe
		}
	}
	return probes
}

// clearFailuresIfRunning probes a unit, and clears its failures if somebody other than the cluster has started it.
// cibBefore is the CIB from before the probe.
func (m manualStarts) clearFailuresIfRunning(ctx context.Context, cibBefore *cib.CIB, probe resources.Op) {
	agent, err := m.lookup(probe.Agent)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, resources.DefaultTimeout)
	defer cancel()
	// Call the agent directly. In the executor's queue, the probe could hold up the cluster's retry.
	if isRunning := succeeded(agent.Execute(ctx, probe)); !isRunning {
		return
	}

	unit := probe.Instance
	// The cluster's own retry may have started the unit during the probe. The failures must then stay on record,
	// because their number decides the next pause.
	startedByCluster := slices.ContainsFunc(m.exec.Active(), func(a *executor.Active) bool { return a.ID == unit })
	historyChanged := m.record().History(unit).Last() != command.RecordOf(cibBefore, m.name).History(unit).Last()
	if startedByCluster || historyChanged {
		return
	}

	entry := m.gateway.entry(command.KindCleanup)
	entry.Cleanup = &command.Cleanup{Node: m.name, Resource: unit, FailedOnly: true}
	if _, err := m.gateway.write(ctx, entry); err != nil {
		m.log.Debug("could not clear the failures", "rsc", unit, "err", err)
		return
	}
	m.log.Info("a failed resource was started outside the cluster, so its failures are cleared", "rsc", unit)
}
