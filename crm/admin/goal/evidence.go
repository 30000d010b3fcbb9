package goal

import (
	"maps"
	"slices"

	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/resources"
)

// This file reads from the CIB what the moved services have done on their new nodes: whether they were started, and whether
// their own checks have passed since. A unit that is active proves little, because its server may not even listen yet.

// history returns the operations of a primitive on a node.
func (p primitiveState) history(node string) (h command.History) {
	for _, r := range p.instances {
		if n, known := p.s.Node(node); known && !h.Exists() {
			h = command.ReadRecord(n.State).History(r.HistoryName())
		}
	}
	return h
}

// hasCheck reports whether a primitive's monitor asks its server for something.
func (p primitiveState) hasCheck() bool {
	if len(p.instances) == 0 || p.instances[0].Config == nil || p.instances[0].Promotable { // a primary lacks its replica after a standby
		return false
	}
	r := p.instances[0]
	for i := range r.Config.Ops {
		if check := p.s.Evaluator().OpParams(&r.Config.Ops[i], status.NoNode)[resources.CheckParam]; check != "" && check != "none" {
			return true
		}
	}
	return readiness.IsSite(agentOf(r))
}

// checkResult is what a primitive's check has said since its start.
type checkResult struct {
	hasPassed, isOutage bool
	reason              string // why it has not passed
}

func (p primitiveState) checkResult() checkResult {
	result := checkResult{reason: p.id + " has not passed its check yet"}
	for _, node := range p.servingNodes() {
		h := p.history(node)
		for op := range h.Monitors() {
			switch {
			case op.Pending(), op.Call() < h.Last().Call() && h.Last().Action() == resources.ActionStart:
			case !op.Degraded(), op.Impact() == resources.ImpactAdvisory:
				result.hasPassed = true
			default:
				return checkResult{isOutage: op.Impact() != "", reason: p.id + " fails its check on " + node + " (" + op.Reason() + ")"}
			}
		}
	}
	return result
}

// checkMonitors judges the services' own checks. A check that only warned before the move as well may go on doing so.
func (w *MoveWatch) checkMonitors(now *status.Status) (v verdict) {
	before, current := primitivesIn(w.before, "").byID(), primitivesIn(now, "").byID()
	for _, id := range w.services {
		if !current[id].hasCheck() || current[id].disabled() {
			continue
		}
		switch old, result := before[id].checkResult(), current[id].checkResult(); {
		case result.hasPassed:
			w.verified[id] = true
		case result.isOutage && old.isOutage:
			v.stillBroken = result.reason
		case result.isOutage:
			v.fault = result.reason
		case old.hasPassed:
			v.unknown = result.reason
		}
	}
	return v
}

// MayHaveStarted reports whether a primitive may have been started or promoted on a node since the move began.
func (w *MoveWatch) MayHaveStarted(id, node string) bool {
	before, now := primitivesIn(w.before, "").byID()[id], primitivesIn(w.last, "").byID()[id]
	n, known := w.last.Node(node)
	hasNoNewOperation := now.history(node).Last().Call() == before.history(node).Last().Call()
	return !known || !n.Online || !hasNoNewOperation || now.failuresOn(node) > before.failuresOn(node)
}

// Answer returns the last client check of a virtual IP after the move, and whether it shows that clients are served. The
// finding is zero for a resource without such a check.
func (w *MoveWatch) Answer(id string) (_ readiness.Finding, isServed bool) {
	return w.answers[id], w.verified[id]
}

// Unverified says, after a move that has succeeded, which services were only seen to start.
func (w *MoveWatch) Unverified() (notes []string) {
	index := readiness.Read(w.last.Source, w.last.Now).Catalog()
	isVerified, nodes := map[string]bool{}, map[string]string{}
	for _, p := range primitivesIn(w.last, "") {
		name := index.NameOf(p.id)
		isVerified[name] = isVerified[name] || w.verified[p.id]
		if slices.Contains(w.services, p.id) && p.servingNodes() != nil && p.isPlainServer() {
			nodes[name] = p.servingNodes()[0]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		if !isVerified[name] {
			notes = append(notes, name+" has started on "+nodes[name]+", but no check or page shows that it works")
		}
	}
	return notes
}

// isPlainServer reports whether a primitive is a server whose monitor, without a check, sees only that it runs.
func (p primitiveState) isPlainServer() bool {
	r := p.instances[0]
	return r.Config != nil && readiness.IsUnit(agentOf(r)) && readiness.IsServer(agentOf(r)) && !r.Promotable
}

func agentOf(r *status.Resource) resources.AgentID {
	return effective.Resource{Resource: r.Config}.Agent()
}
