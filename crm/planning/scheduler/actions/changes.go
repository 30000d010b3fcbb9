package actions

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// checkDefinitions compares what each node runs with the configuration. Changed parameters cause a restart or a reload, a
// changed agent causes a restart with a fresh history, and a changed recurring operation is scheduled again.
func (p *planner) checkDefinitions() {
	named := map[string][]*status.Resource{}
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.Kind == model.Primitive {
			named[r.HistoryName()] = append(named[r.HistoryName()], r)
		}
	}
	for _, n := range p.s.NodesByName {
		node := &p.s.Nodes[n]
		if !node.Online || node.Unclean || node.Shutdown || node.Standby || node.Maintenance {
			continue
		}
		history := node.History()
		for i, r := range node.Absent {
			if r != status.NoRes && !p.s.Resources[r].ActiveOn(n) { // the history has only a "not running" probe: nothing to compare
				continue
			}
			for _, r := range named[history[i].ID()] {
				p.checkResource(r, n, history[i])
			}
		}
	}
}

func (p *planner) checkResource(r *status.Resource, n status.NodeID, entry *cib.Element) {
	if r.Orphan {
		if r.Parent == status.NoRes && !r.Failed { // the history of a failed one stays until it has stopped
			p.steps[p.ensure(r.Index, deleteHistory, n)].needed = r.Managed
		}
		return
	}
	if r.Managed && agentChanged(r, entry) {
		if r.ActiveOn(n) {
			p.markNeeded(p.ensure(r.Index, stop, n), "")
		}
		x := p.ensure(r.Index, deleteHistory, n)
		p.steps[x].needed, p.steps[x].impossible = true, p.willBeFenced(n)
		p.unfenceAgain(r, n, deviceChanged)
	}
	if !r.ActiveOn(n) || p.willBeFenced(n) || p.ev.Agrees(r.Index, n, entry) {
		return
	}
	for _, op := range status.SinceStart(entry) {
		p.checkOperation(r, n, op)
	}
}

// checkOperation compares op, an operation in the history of r on n, with the configuration, and plans the reaction to a change.
func (p *planner) checkOperation(r *status.Resource, n status.NodeID, op *cib.Element) {
	ms, _ := effective.Millis(op.Get("interval") + "ms")
	target := p.node[r.Index]
	task := op.Get("operation")
	if ms > 0 { // a recurring operation: cancel it if it was removed, or run it again if it was changed
		switch removed := effective.FindOp(r.Config, task, uint32(ms), false) == nil; {
		case removed && p.s.Options.Truth("cancel-removed-actions"):
			x := p.cancel(r, n, task, uint32(ms), "orphan")
			p.steps[x].impossible = target != n // if the resource leaves n, its stop ends the operation without a cancellation
		case !removed && target == n && !r.Blocked && p.paramChange(r, n, op) != status.Unchanged:
			p.steps[p.recurringStep(r.Index, n, task, uint32(ms))].needed = true
		default:
			return
		}
		if count, _ := p.ev.FailCount(r.Index, n, false, false, nil); count > 0 && target == n && r.Managed {
			p.markNeeded(p.ensure(r.Index, clearFailures, n), "the operation is defined anew")
		}
		return
	}
	if !status.ShowsParameters(task, op) {
		return
	}
	_, canReload := op.Lookup("op-restart-digest")
	switch change := p.paramChange(r, n, op); {
	case change == status.Unchanged:
	case change == status.Changed && canReload && !r.StartPending:
		if r.Managed && !r.Failed && target == n {
			x := p.ensure(r.Index, reload, n)
			p.steps[x].cause.text = definitionChanged
			p.reloads = append(p.reloads, x)
			p.unfenceAgain(r, n, parametersChanged+" (reload)")
		}
	default: // restart: a needed start makes the stop needed too
		x, reason := p.ensure(r.Index, start, target), definitionChanged
		if !r.NeedsQuorum && !r.NeedsFencing {
			reason = "" // Pacemaker gives no reason for requires=nothing
		}
		if r.Managed {
			p.markNeeded(x, reason)
			p.unfenceAgain(r, n, parametersChanged)
		}
		p.steps[x].impossible = p.steps[x].impossible || target == status.NoNode || r.Blocked
	}
}

// paramChange compares the parameters that op ran with to the configured ones. It ignores the masked secrets of a sanitized CIB.
func (p *planner) paramChange(r *status.Resource, n status.NodeID, op *cib.Element) status.Change {
	d := p.ev.CompareDigests(r.Index, n, op)
	if p.in.Sanitized && d.SecureUnchanged {
		return status.Unchanged
	}
	return d.Change
}

// agentChanged reports whether the history is that of another agent under the same name.
func agentChanged(r *status.Resource, entry *cib.Element) bool {
	return entry.Get("class") != r.Config.Class || entry.Get("provider") != r.Config.Provider || entry.Get("type") != r.Config.Type
}

// forgetFailures clears the fail counts of orphans, the resources that were removed from the configuration.
func (p *planner) forgetFailures() {
	for _, r := range p.s.Listing {
		if !p.s.Resources[r].Orphan || !p.s.Resources[r].Managed {
			continue
		}
		for _, n := range p.s.NodesByName {
			if count, _ := p.ev.FailCount(r, n, false, false, nil); count > 0 && responsive(&p.s.Nodes[n]) {
				p.markNeeded(p.ensure(r, clearFailures, n), "it is orphaned")
			}
		}
	}
}

// cancel turns the step of a recurring operation into its cancellation.
func (p *planner) cancel(r *status.Resource, n status.NodeID, task string, interval uint32, reason string) stepID {
	x := p.recurringStep(r.Index, n, task, interval)
	s := &p.steps[x]
	s.verb, s.task, s.needed, s.impossible = cancel, transition.TaskCancel, true, false
	s.cause.text = reason
	return x
}

// addReloads schedules reload-agent for resources with changed parameters, followed by their recurring operations. It skips a
// resource that stops or is demoted anyway, and so must run after solve.
func (p *planner) addReloads() {
	for _, x := range p.reloads {
		s := &p.steps[x]
		startStep := p.find(s.res, start, s.node)
		restartsOrStops := startStep != noStep && (p.steps[startStep].needed || p.steps[startStep].impossible)
		if restartsOrStops || p.willStop(s.res, s.node) || p.anyNeeded(s.res, demote) {
			continue
		}
		s.needed = true
		p.relateAll(p.findAll(s.res, probe), []stepID{x}, secondWaits)
		for _, y := range p.findAll(s.res, recurring) {
			if p.steps[y].node == s.node {
				p.relate(x, y, secondWaits)
				p.steps[y].needed = true
			}
		}
	}
}

func (p *planner) anyNeeded(r status.ResID, v verb) bool {
	return slices.ContainsFunc(p.findAll(r, v), func(x stepID) bool { return p.steps[x].needed })
}
