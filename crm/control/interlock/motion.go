package interlock

import (
	"systole/crm/transition"
	"systole/resources"
)

// motion is a set of the things that an action does to its resource.
type motion uint8

const (
	up motion = 1 << iota
	down
	tells   // it is a notification
	tidies  // it ends a monitor, or deletes records
	watches // it is a probe or a monitor

	anyChange = up | down | tells | tidies
	anyMotion = anyChange | watches
)

func motionOf(a *transition.Action) motion {
	switch resources.Action(a.Task) {
	case resources.ActionStart, resources.ActionPromote:
		return up
	case resources.ActionStop, resources.ActionDemote:
		return down
	case resources.ActionMigrateTo, resources.ActionMigrateFrom, resources.ActionReload, resources.ActionReloadAgent:
		return up | down
	case resources.ActionNotify:
		return tells
	case transition.TaskCancel, transition.TaskDelete, transition.TaskClearFailCount:
		return tidies
	}
	return watches
}

// Changes says whether the withheld action would start, stop, move or reload a resource, or change its role.
func (w Wait) Changes() bool { return w.Action.Resource != nil && motionOf(w.Action)&(up|down) != 0 }
