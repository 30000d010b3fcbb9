package transition

import (
	"slices"

	"systole/resources"
)

// IsProbe reports whether an action finds out whether its resource runs.
func (a *Action) IsProbe() bool {
	return a.Task == string(resources.ActionMonitor) && a.Interval() == 0
}

// Reachable returns the actions that are one or more steps away from the given ones. step returns an action's
// neighbours, such as the actions that it waits for. An action in from is in the result only if a step leads to it.
func Reachable(from []ActionID, step func(ActionID) []ActionID) map[ActionID]bool {
	seen := map[ActionID]bool{}
	for queue := slices.Clone(from); len(queue) > 0; queue = queue[1:] {
		for _, id := range step(queue[0]) {
			if !seen[id] {
				seen[id], queue = true, append(queue, id)
			}
		}
	}
	return seen
}
