package events

import (
	"time"

	"systole/crm/api"
	"systole/crm/planning/status"
	"systole/crm/view/health"
)

// This file counts recurring faults for "crm health". The CIB cannot: it has only the last fencing, and undated fail counts.

// Past counts the recent failures, fencings and hiccups. A hiccup is a loss of contact that ended before the cluster reacted.
func (j *Journal) Past(now time.Time) *health.Past {
	j.mu.Lock()
	defer j.mu.Unlock()
	past := &health.Past{Failures: map[health.Site]int{}, FailedActions: map[health.Site]int{}, Fencings: map[string]int{},
		LastFailed: map[health.Attempt]bool{}, Hiccups: map[string]int{}, Shutdowns: map[string]time.Time{}}
	for i := range j.events {
		e := &j.events[i]
		if e.Action != "" && len(e.Resources) == 1 && len(e.Nodes) == 1 {
			past.LastFailed[health.Attempt{Site: siteOf(e), Action: e.Action}] = e.ActionFailed
		}
		switch {
		case e.Kind == api.EventFencing && len(e.Nodes) == 0: // the fencing history was deleted
			clear(past.Fencings)
		case e.Hiccup && now.Sub(e.Time).Abs() < health.HiccupsWithin:
			for _, node := range e.Nodes {
				past.Hiccups[node]++
			}
		case len(e.Nodes) != 1: // the remaining cases count events about exactly one node
		case e.Left:
			past.Shutdowns[e.Nodes[0]] = e.Time
		case e.Automatic && now.Sub(e.Time) < health.FencingsWithin:
			past.Fencings[e.Nodes[0]]++
		case len(e.Resources) != 1 || now.Sub(e.Time) >= health.FailuresWithin: // not a recent event about one resource
		case e.MonitorFailed:
			past.Failures[siteOf(e)]++
		case e.ActionFailed:
			past.FailedActions[siteOf(e)]++
		}
	}
	return past
}

// siteOf returns the resource and the node of an event that has one of each.
func siteOf(e *api.HistoryEvent) health.Site {
	return health.Site{Resource: status.BaseName(e.Resources[0]), Node: e.Nodes[0]}
}
