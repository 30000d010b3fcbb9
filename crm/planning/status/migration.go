package status

import (
	"cmp"
	"slices"

	"systole/resources"
)

// This file works out where a resource is after a live migration that may be incomplete. A migration is migrate_to on the source,
// migrate_from on the target, and stop on the source. It is judged when the migrate_to is replayed, from both nodes' histories.

// migrationRule is one row of the decision table: six conditions, then the conclusions.
type migrationRule struct {
	sent    condition // migrate_to succeeded on the source
	arrived condition // migrate_from succeeded; never if there is none
	left    condition // the source has run a later operation that supersedes the migration
	// These describe the target: it is online; it has a history of the resource; it has run a later operation on it.
	online, known, newer condition

	source, target Role // the role on each node; RoleUnknown leaves that to the node's own history
	unfinished     bool // the migration can go on
	dangling       bool // only the stop on the source is missing
	failed         bool // it has to be restarted, and cannot migrate
}

// migrationRules are tried from the top, and the first match wins.
var migrationRules = []migrationRule{
	{left: yes, newer: yes},
	{sent: yes, arrived: yes, left: yes},
	{sent: yes, arrived: yes, source: RoleStopped, dangling: true},
	{arrived: no, newer: yes, source: RoleStarted, failed: true},
	{arrived: no, online: no, left: no, source: RoleStarted, failed: true}, // the offline target's own history decides its state
	{arrived: no, online: no},
	{arrived: no, source: RoleStarted, target: RoleStarted, unfinished: true},
	{sent: yes, arrived: never, left: no, newer: yes, source: RoleStarted, failed: true},
	{sent: yes, arrived: never, left: no, online: no, source: RoleStarted, failed: true},
	{sent: yes, arrived: never, left: no, online: yes, known: yes, newer: no, source: RoleStarted, target: RoleStarted, unfinished: true},
	{sent: yes, arrived: never, left: yes, online: yes, known: yes, newer: no, target: RoleStarted, unfinished: true},
	{sent: no, arrived: never, left: no, online: yes, known: yes, newer: no, source: RoleStarted, target: RoleStarted},
	{sent: no, arrived: never, left: yes, online: yes, known: yes, newer: no, target: RoleStopped}, // possibly active on the target, but not started
	{left: no, source: RoleStarted},
	{},
}

func (row *migrationRule) fits(facts migrationRule) bool {
	return row.sent.fits(facts.sent) && row.arrived.fits(facts.arrived) && row.left.fits(facts.left) &&
		row.online.fits(facts.online) && row.known.fits(facts.known) && row.newer.fits(facts.newer)
}

func yesNo(b bool) condition {
	if b {
		return yes
	}
	return no
}

// supersedesMigration lists the operations that make an earlier migration irrelevant. A promote overwrites the start's record.
var supersedesMigration = map[resources.Action]bool{
	resources.ActionPromote: true, resources.ActionDemote: true,
	resources.ActionStart: true, resources.ActionStop: true, resources.ActionMigrateTo: true, resources.ActionMigrateFrom: true,
}

// migrated applies e, a migrate_to on source node n. later are the entries that follow it in that node's history.
func (h *historyReader) migrated(r ResID, n NodeID, state *replayState, e *entry, later []entry) {
	target, named := h.names.nodes[e.op.Get("migrate_target")]
	if !named || e.op.Get("migrate_source") != h.Nodes[n].Name {
		return
	}
	facts := h.arrival(r, target, e)
	facts.sent, facts.left, facts.online = h.migrationSucceeded(r, e), no, yesNo(h.Nodes[target].Online)
	for i := range later {
		if supersedesMigration[later[i].task] {
			facts.left = yes
		}
	}
	row := migrationRules[slices.IndexFunc(migrationRules, func(row migrationRule) bool { return row.fits(facts) })]
	rsc := &h.Resources[r]
	switch row.source {
	case RoleStopped:
		state.role = RoleStopped
	case RoleStarted:
		state.role = max(state.role, RoleStarted)
	}
	if row.target != RoleUnknown {
		h.activate(r, target, row.target)
	}
	if row.unfinished && h.Nodes[n].Online && h.Nodes[target].Online {
		rsc.PartialSource, rsc.PartialTarget = n, target
	}
	if row.dangling {
		rsc.Dangling = append([]NodeID{n}, rsc.Dangling...)
		if rsc.Managed && !h.Nodes[n].Online && !h.Nodes[n].Pending { // the offline source cannot run the missing stop
			h.activeOnLostNode(r, n)
		}
	}
	if row.failed {
		rsc.Failed, rsc.StopIfFailed, rsc.AllowMigrate = true, true, false
	}
}

// migrationSucceeded reports whether a half of a migration has succeeded, or counts as a success because of on-fail=ignore.
func (h *historyReader) migrationSucceeded(r ResID, e *entry) condition {
	ignored := h.ev.OpMeta(r, string(e.task), 0, false).OnFail == OnFailIgnore && e.status != resources.StatusNotInstalled
	return yesNo(ignored || e.status == resources.StatusDone && e.code == resources.OK)
}

// arrival derives the conditions arrived, known and newer from the target's history.
func (h *historyReader) arrival(r ResID, target NodeID, e *entry) migrationRule {
	facts := migrationRule{arrived: never, known: no, newer: no}
	entries := stateEntries(h.ev.History(target, e.resource))
	for i := range entries {
		x := &entries[i]
		if x.running() {
			continue
		}
		facts.known = yes
		switch {
		case x.task == resources.ActionMigrateFrom && x.op.Get("migrate_source") == e.op.Get("migrate_source") && !x.before(e):
			facts.arrived, facts.newer = h.migrationSucceeded(r, x), no
		case !supersedesMigration[x.task] && !(x.task == resources.ActionMonitor && x.code == resources.NotRunning): // x does not affect the migration
		case facts.arrived != never || e.before(x) || !x.before(e) && x.compare(e, false) > 0: // the clocks count last, because they may disagree
			facts.newer = yes
		}
	}
	return facts
}

// before reports whether e is older than f, an entry of another node: by transition number if one DC ordered both, else by time.
func (e *entry) before(f *entry) bool {
	if e.controller == f.controller {
		return cmp.Compare(uint(e.transition), uint(f.transition)) < 0
	}
	return e.compare(f, false) < 0
}
