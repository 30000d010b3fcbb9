package actions

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file creates the stop, demote, start and promote steps that take each primitive to its planned node and role.

// move records whether a primitive changes its node by live migration.
type move struct {
	live                   bool          // a live migration is planned
	cancelled              bool          // it was cancelled in favour of a stop and a start
	from                   status.NodeID // the source node, if live
	migrateTo, migrateFrom stepID        // migrate_to and migrate_from; noStep for a half that is already done
}

// addResourceSteps creates the steps of a resource: first those of its members, then its own milestones.
func (p *planner) addResourceSteps(r *status.Resource) {
	if r.Kind == model.Bundle {
		p.bundle(r)
		return
	}
	for _, c := range p.children(r) {
		p.addResourceSteps(&p.s.Resources[c])
	}
	switch r.Kind {
	case model.Primitive:
		p.primitive(r)
	case model.Group:
		p.milestones(r, r.Children, verbsOf(r)...)
		p.relate(p.findAny(r.Index, stopped), p.findAny(r.Index, start), secondWaits)
	case model.Clone:
		p.clone(r)
	}
}

// primitive creates the steps that take a primitive from its current state to its placement, and orders them.
func (p *planner) primitive(r *status.Resource) {
	place := p.in.Node[r.Index] // even if an order denies that node: the start then exists, but is impossible
	if r.Blocked {
		place = status.NoNode
	}
	p.planMigration(r, place)
	settled := p.settled(r, place)
	role := p.in.Role[r.Index]
	promotable := role == status.RolePromoted || role == status.RoleUnpromoted
	stopsForFailure := r.Failed && r.StopIfFailed
	mayChangeRole := settled && promotable && !stopsForFailure && !p.anyNeeded(r.Index, stop)
	if place != status.NoNode && (r.StartPending || mayChangeRole) {
		p.ensure(r.Index, start, place)
	}
	p.addStops(r, place, settled)
	if place != status.NoNode {
		p.addStart(r, place, settled)
	}
	p.orderCleanup(r)
	p.recurring(r)
	if p.moves[r.Index].live {
		p.migrate(r, place)
	}
	p.capacity(r)
}

// settled reports whether a resource already runs on its planned node, place, and nowhere else.
func (p *planner) settled(r *status.Resource, place status.NodeID) bool {
	if place == status.NoNode || !r.ActiveOn(place) || p.willBeFenced(place) && p.s.Nodes[place].Kind != status.Guest {
		return false
	}
	if r.PartialTarget != status.NoNode && (r.PartialTarget != place || !r.ActiveOn(r.PartialSource) || p.s.Nodes[r.PartialSource].Unclean) {
		return false // a live migration was interrupted, so neither node has the complete resource
	}
	if p.hasStaleRole(r) {
		return false
	}
	activeCount := p.s.Places(r) // offline nodes may not count
	return activeCount == 1 || activeCount == 0 && len(r.Active) == 1
}

// hasStaleRole reports whether a resource is promoted or unpromoted but no longer promotable. Only a stop ends that role.
func (p *planner) hasStaleRole(r *status.Resource) bool {
	return r.Role > status.RoleStarted && !p.s.Resources[p.s.Top(r.Index)].Promotable
}

// roleStopped reports whether a resource does not run, even if the history lists it as active on some node.
func roleStopped(r *status.Resource) bool { return r.Role <= status.RoleStopped }

// addStops creates the stops and demotions wherever r is active. place is its planned node; settled means it runs only there.
func (p *planner) addStops(r *status.Resource, place status.NodeID, settled bool) {
	multiplyActive := len(r.Active) > 1
	nodes := append(slices.Clone(r.Dangling), r.Active...)
	for _, n := range nodes {
		if r.Role == status.RolePromoted {
			p.addStopOrDemote(r, demote, n, p.in.Role[r.Index] != status.RolePromoted || !settled)
		}
	}
	for _, n := range nodes {
		staysOnTarget := n == place && (p.moves[r.Index].live || keepsExpected(r))
		if n == place && (staysOnTarget && multiplyActive || roleStopped(r)) && p.find(r.Index, stop, n) == noStep {
			continue // r keeps its state on the planned node, and stops only on the other nodes
		}
		mustLeave := !settled && !staysOnTarget
		endsMigration := !r.ActiveOn(n) // n is the source of an old migration whose stop is missing
		x := p.addStopOrDemote(r, stop, n, mustLeave || endsMigration || r.Failed && r.StopIfFailed)
		if place == status.NoNode && p.steps[x].needed {
			p.markNeeded(x, noNode)
		} else if n != place && multiplyActive && keepsExpected(r) {
			p.markNeeded(x, severalTimes)
		}
	}
	p.relateAll(p.findAll(r.Index, demote), p.findAll(r.Index, stop), secondWaits|forcesFirst)
}

// keepsExpected reports whether multiple-active=stop_unexpected lets a resource keep running on its planned node while the
// other copies stop. That excludes a half-migrated resource, which is complete on neither node.
func keepsExpected(r *status.Resource) bool {
	return r.MultipleActive == status.StopUnexpected && r.PartialTarget == status.NoNode
}

// addStart creates the start of r on place, and its promotion if it is to be promoted.
func (p *planner) addStart(r *status.Resource, place status.NodeID, settled bool) {
	startStep := p.ensure(r.Index, start, place)
	if r.FenceDevice || r.NeedsUnfencing {
		p.ensureUnfence(place)
	}
	s := &p.steps[startStep]
	deniedByOrder := place != p.node[r.Index]
	if !s.needed && r.Managed {
		s.needed = !settled || roleStopped(r) || deniedByOrder || p.stopsWhereActive(r)
	}
	keepsRunning := keepsExpected(r) && len(r.Active) > 1 || !r.Managed && !r.Failed
	if keepsRunning && r.ActiveOn(place) {
		s.pseudo = true // the resource keeps running, but its dependents restart
	}
	s.underway = settled && r.StartPending && r.PendingNode == place && r.Managed // a start that was pending on a lost node does not count
	p.checkPossible(r, s)
	s.impossible = s.impossible || deniedByOrder
	// A running resource must stop before it can start. So a start that is needed, or impossible, makes the stop needed.
	// That is how an order stops its second resource. The effects are explained in relations.go.
	for _, x := range p.findAll(r.Index, stop) {
		n := p.steps[x].node
		switch {
		case !r.ActiveOn(n):
			p.relate(x, startStep, secondWaits|forcesFirst)
		case n == place && (s.pseudo || p.moves[r.Index].live): // r keeps running on this node, so the stop and the start are unrelated
		case !r.Managed:
			p.relate(x, startStep, secondWaits|forcesSecond|blocksIfStuck)
		case r.StartPending || roleStopped(r):
			p.relate(x, startStep, secondWaits|forcesSecond|blocksIfStuck|forcesFirstIfImpossible)
		default:
			p.relate(x, startStep, secondWaits|forcesSecond|blocksIfStuck|forcesFirstIfImpossible|forcesFirst)
		}
	}
	if p.in.Role[r.Index] == status.RolePromoted && !s.impossible {
		promoteStep := p.ensure(r.Index, promote, place)
		p.steps[promoteStep].needed = p.steps[promoteStep].needed || r.Managed && (r.Role != status.RolePromoted || !settled)
		p.checkPossible(r, &p.steps[promoteStep])
		p.relate(startStep, promoteStep, secondWaits|forcesSecond)
		if r.Managed { // otherwise it stays promoted, whatever becomes of the things it depends on
			p.relate(startStep, promoteStep, blocksSecond)
		}
		p.relateAll(p.findAll(r.Index, demote), []stepID{promoteStep}, secondWaits|forcesSecond)
	}
}

// orderCleanup orders the clearing of failures, the deletion of history and cancellations relative to stop and start.
func (p *planner) orderCleanup(r *status.Resource) {
	if r.Orphan {
		p.relateAll(p.findAll(r.Index, clearFailures), p.findAll(r.Index, stop), secondWaits)
	}
	if r.RemoteConnection {
		p.relateAll(p.findAll(r.Index, clearFailures), []stepID{p.findAny(r.Index, start)}, secondWaits)
	}
	p.relateAll(p.findAll(r.Index, stop), p.findAll(r.Index, deleteHistory), secondWaits)
	for _, x := range p.findAll(r.Index, deleteHistory) {
		p.relate(p.find(r.Index, stop, p.steps[x].node), x, blocksIfStuck) // keep the only record of a resource that cannot be stopped
	}
	p.relateAll(p.findAll(r.Index, deleteHistory), []stepID{p.findAny(r.Index, start)}, secondWaits)
	for _, x := range p.findAll(r.Index, cancel) {
		p.relate(p.find(r.Index, stop, p.steps[x].node), x, secondWaits)
	}
}

// addStopOrDemote creates a stop or demotion on n, and decides whether it is needed and possible.
func (p *planner) addStopOrDemote(r *status.Resource, v verb, n status.NodeID, needed bool) stepID {
	x := p.ensure(r.Index, v, n)
	s := &p.steps[x]
	s.needed = (s.needed || needed) && (r.Managed || p.node[r.Index] == status.NoNode)
	s.impossible = s.impossible || !r.Managed || p.unreachable(n) || p.s.Nodes[n].Maintenance && !p.willBeFenced(n)
	if p.unproven(n) && p.node[r.Index] != status.NoNode && s.needed {
		s.cause.text = "lost node " + p.s.Nodes[n].Name
	}
	return x
}

// unreachable reports whether a node cannot execute actions and will not be fenced either, so that nothing can be stopped there.
func (p *planner) unreachable(n status.NodeID) bool {
	node := &p.s.Nodes[n]
	switch {
	case p.willBeFenced(n):
		return false
	case node.Kind == status.Remote:
		return node.Connection == status.NoRes || (node.Unclean || p.s.Resources[node.Connection].Failed) && p.node[node.Connection] == status.NoNode
	case node.Kind == status.Guest:
		host := p.s.CurrentNode(p.s.Resources[node.Connection].Container)
		return p.unproven(n) || host != status.NoNode && p.unreachable(host)
	}
	return !responsive(node)
}

// responsive reports whether a node can execute actions.
func responsive(node *status.Node) bool { return node.Online && !node.Unclean && !node.Pending }

// checkPossible marks a start or promotion as impossible if a lost node, clone-max, the node's state or quorum forbids it.
func (p *planner) checkPossible(r *status.Resource, s *step) {
	p.blockIfOnLostNode(r, s)
	p.blockIfCloneFull(r, s)
	switch node := &p.s.Nodes[s.node]; {
	case s.impossible:
	case node.Pending, node.Kind == status.Member && !node.Online:
		s.impossible = true
	case p.s.Options.NoQuorum == status.NoQuorumDemote && s.verb == start && r.IsActive() && p.s.Resources[p.s.Top(r.Index)].Promotable: // it keeps running unpromoted
	case p.s.Quorum || !r.NeedsQuorum && !r.NeedsFencing:
	case p.s.Options.NoQuorum == status.NoQuorumFreeze:
		if !r.IsActive() || s.verb == promote && r.Role != status.RolePromoted {
			s.impossible, s.needed, s.cause.text = true, false, quorumFreeze
		}
	case p.s.Options.NoQuorum != status.NoQuorumIgnore:
		s.impossible, s.needed = true, s.needed && r.IsActive()
		if s.verb == start {
			s.cause.text = noQuorum
		}
	}
}

// stepOrPlaceholder returns the start or promotion of r. If r has none, it creates an impossible one without a node, so that
// dependent steps become impossible too, and links it to the parent's milestones. named means that an order constraint
// names r: the step then follows the parent's opening milestone, and a start becomes needed if the resource stops.
func (p *planner) stepOrPlaceholder(r status.ResID, v verb, named bool) stepID {
	if x := p.findAny(r, v); x != noStep {
		parent := p.s.Resources[r].Parent
		if named && parent != status.NoRes && p.steps[x].node == status.NoNode && p.s.Resources[parent].Kind == model.Clone {
			p.relate(p.findAny(parent, v), x, secondWaits)
		}
		return x
	}
	x := p.addStep(step{verb: v, res: r, node: status.NoNode, impossible: true})
	e := secondWaits
	if named && v == start {
		e |= forcesSecond
	}
	p.relateAll(p.findAll(r, stop), []stepID{x}, e)
	if parent := p.s.Resources[r].Parent; parent != status.NoRes {
		e := forcesFirst
		if k := p.s.Resources[parent].Kind; k == model.Bundle || k == model.Clone && named {
			e |= secondWaits
		}
		p.relate(p.findAny(parent, v), x, e)
		p.relate(x, p.findAny(parent, v.end()), secondWaits|forcesSecondAlways)
	}
	return x
}

// addMemberPlaceholders gives each member of a collective the start, promote and demote that it lacks, as impossible steps.
func (p *planner) addMemberPlaceholders(r *status.Resource) {
	for _, c := range r.Children {
		p.addMemberPlaceholders(&p.s.Resources[c])
	}
	if r.Kind == model.Bundle {
		for i := range r.Bundle.Replicas {
			p.addUnplacedStarts(&r.Bundle.Replicas[i])
		}
	}
	for _, c := range p.children(r) {
		p.ensurePlaceholder(c, start)
	}
	if r.Promotable {
		for _, c := range p.children(r) {
			p.ensurePlaceholder(c, promote)
			if !p.s.Resources[c].IsActive() {
				p.ensurePlaceholder(c, demote)
			}
		}
	}
}

// addGroupPromotions makes the promotions of a group needed if only some of its members are demoted.
func (p *planner) addGroupPromotions(r *status.Resource) {
	demoted := func(c status.ResID) bool { return p.anyNeeded(c, demote) }
	notDemoted := slices.DeleteFunc(slices.Clone(r.Children), demoted)
	if r.Kind != model.Group || len(notDemoted) == 0 || len(notDemoted) == len(r.Children) {
		return
	}
	first, last := p.findAny(r.Index, promote), p.findAny(r.Index, promoted)
	p.relate(p.findAny(r.Index, demote), first, secondWaits|forcesSecond)
	before := noStep
	for _, c := range r.Children {
		x := p.findAny(c, promote)
		p.relate(before, x, secondWaits)
		p.relate(first, x, secondWaits|forcesSecond)
		p.relate(x, last, secondWaits|forcesSecondAlways)
		before = x
	}
}

// addHostPlaceholders adds the impossible probes of containers, and starts of connections to fenced nodes, that are
// missing. It also orders each start without a node after the resource's stops.
func (p *planner) addHostPlaceholders() {
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.Container != status.NoRes && !p.s.Bundled(r.Index) {
			p.ensurePlaceholder(r.Container, probe)
		}
	}
	for i := range p.s.Nodes {
		if node := &p.s.Nodes[i]; node.Connection != status.NoRes && p.willBeFenced(node.Index) {
			p.ensurePlaceholder(node.Connection, start)
		}
	}
	for i := range p.steps {
		if s := p.steps[i]; s.verb == start && s.node == status.NoNode && !s.pseudo {
			p.relateAll(p.findAll(s.res, stop), []stepID{stepID(i)}, secondWaits)
		}
	}
}

func (p *planner) ensurePlaceholder(r status.ResID, v verb) {
	if p.s.Resources[r].Kind == model.Primitive && p.findAny(r, v) == noStep {
		p.addStep(step{verb: v, res: r, node: p.node[r], impossible: true})
	}
}

// stopsWhereActive reports whether r needs a stop on a node where it is active. A stop that only completes an old migration does not count.
func (p *planner) stopsWhereActive(r *status.Resource) bool {
	return slices.ContainsFunc(p.findAll(r.Index, stop), func(x stepID) bool { return p.steps[x].needed && r.ActiveOn(p.steps[x].node) })
}
