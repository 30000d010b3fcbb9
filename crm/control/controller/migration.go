package controller

import (
	"slices"

	"systole/crm/command"
	"systole/crm/effective"
	"systole/crm/transition"
	"systole/resources"
)

// This file lets a live migration that has begun come to its end, whatever the news. The scheduler restarts a guest that is wanted
// elsewhere before all three steps are recorded.

// migrationEnded is a cause for a plan: the guest may be wanted elsewhere by now, or have arrived with old parameters.
const migrationEnded = "a live migration has ended"

// finishMigrations lets migrate_from, and the stop on the source, follow migrate_to even after an abort. The graph must not be shared yet.
func finishMigrations(g *transition.Graph) {
	leaving := map[string]bool{}
	for _, s := range g.Synapses {
		if s.Action.Is(resources.ActionMigrateTo) {
			leaving[s.Action.Resource.Name()] = true
		}
	}
	for i, s := range g.Synapses {
		if s.Action.Is(resources.ActionMigrateFrom, resources.ActionStop) && leaving[s.Action.Resource.Name()] {
			g.Synapses[i].Priority = transition.Infinity
		}
	}
}

// sentMigration is a successful migrate_to that no stop has followed.
type sentMigration struct {
	command.Operation
	source  command.NodeRecord
	history command.History
}

func (c *Controller) sentMigrations() (sent []sentMigration) {
	for r := range command.Records(c.cib) {
		if !r.Online || !c.stateOf(r.Name).present() {
			continue
		}
		for h := range r.Histories() {
			if op := h.Migration(resources.ActionMigrateTo); op.Exists() && op.Status() == resources.StatusDone && op.Code() == resources.OK {
				sent = append(sent, sentMigration{op, r, h})
			}
		}
	}
	return sent
}

// migrationPins keep each guest that was sent on its target, for the one plan that finishes a migration whose transition is gone.
func (c *Controller) migrationPins(sent []sentMigration) (bans []command.Ban) {
	for _, s := range sent {
		id, target := s.history.Resource(), s.MigrationTarget()
		view := effective.Read(c.cib.Root(), c.now)
		guest, configured := view.Resource(id)
		if _, cloned := view.Cloned(guest); !configured || cloned || !c.stateOf(target).present() {
			continue
		}
		for _, node := range command.NodeNames(c.cib) {
			if node != target {
				bans = append(bans, command.Ban{Resource: id, Node: node})
			}
		}
	}
	return bans
}

// forgetStaleMigrations has both ends probed if a probe has found the source empty. No stop would ever settle that record, and the
// scheduler would take the guest for failed in every plan. It says whether there was one.
func (c *Controller) forgetStaleMigrations(sent []sentMigration) (found bool) {
	for _, s := range sent {
		if last := s.history.Last(); last.Stopped() && last.Call() > s.Call() {
			c.reprobeTarget(s.history.Resource(), s.MigrationTarget())
			c.propose(ForgetHistory{Node: s.source.Name, NodeID: s.source.ID, Resource: s.history.Resource()}, nil)
			found = true
		}
	}
	return found
}

// reprobeAbandoned has the target probed if a plan gives a migration up. Such a plan may only start the guest there,
// and its stop on the source deletes the last record that the guest was sent. It says whether there was such a migration.
func (c *Controller) reprobeAbandoned(sent []sentMigration, g *transition.Graph) (found bool) {
	if len(sent) == 0 {
		clear(c.reprobed)
	}
	for _, s := range sent {
		id, target := s.history.Resource(), s.MigrationTarget()
		planned := func(task resources.Action, node string) bool {
			return slices.ContainsFunc(g.Synapses, func(x transition.Synapse) bool {
				return x.Action.Is(task) && x.Action.Resource.ID == id && x.Action.Node == node
			})
		}
		abandoned := planned(resources.ActionStop, s.source.Name) && !planned(resources.ActionMigrateFrom, target)
		if abandoned && c.record(target).NotArrived(id) && !c.reprobed[s.Key()] {
			c.reprobed[s.Key()] = true
			c.reprobeTarget(id, target)
			found = true
		}
	}
	return found
}
