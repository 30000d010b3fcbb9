package interlock

import (
	"systole/crm/planning/transition"
	"systole/resources"
)

// effect is a bit set of what an action does to its resource.
type effect uint8

const (
	up       effect = 1 << iota // it starts or promotes it
	down                        // it stops or demotes it
	notifies                    // it is a notification
	cleansUp                    // it ends a monitor, or deletes records
	monitors                    // it is a probe or a monitor

	anyChange = up | down | notifies | cleansUp
	anyEffect = anyChange | monitors
)

func effectOf(a *transition.Action) effect {
	switch resources.Action(a.Task) {
	case resources.ActionStart, resources.ActionPromote:
		return up
	case resources.ActionStop, resources.ActionDemote:
		return down
	case resources.ActionMigrateTo, resources.ActionMigrateFrom, resources.ActionReload, resources.ActionReloadAgent:
		return up | down
	case resources.ActionNotify:
		return notifies
	case transition.TaskCancel, transition.TaskDelete, transition.TaskClearFailCount:
		return cleansUp
	}
	return monitors
}

// Changes reports whether the withheld action would start, stop, move or reload a resource, or change its role.
func (w Wait) Changes() bool { return w.Action.Resource != nil && effectOf(w.Action)&(up|down) != 0 }
