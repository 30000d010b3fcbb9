package node

import (
	"context"
	"maps"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
)

// This file delays the all-clear after an outage: a service that has started again counts as down until its virtual IP has
// answered a client check.

// servingTimeout bounds that wait. An address that has not answered by then is a problem of its own.
const servingTimeout = 40 * time.Second

// lastOutages has the time at which each service was last found to be down.
type lastOutages map[string]time.Time

// notYetServing returns an outage for each service that runs again, but has not answered a check yet. It also updates down.
func (l *problemMonitor) notYetServing(ctx context.Context, down lastOutages, found []problem.Problem) (all []problem.Problem) {
	l.mu.Lock()
	announced := l.book.AwaitsRepair()
	l.mu.Unlock()
	if !announced || l.overview.cfg.Assess == nil {
		return nil
	}
	now := time.Now()
	maps.DeleteFunc(down, func(_ string, at time.Time) bool { return now.Sub(at) > servingTimeout })
	started := maps.Clone(down)
	for _, p := range found {
		for _, name := range p.Services {
			if p.Severity == problem.Critical {
				down[name] = now
				delete(started, name)
			}
		}
	}
	if len(started) == 0 {
		return nil
	}
	for _, v := range l.overview.cfg.Assess(ctx, forecast.Forecast{}, nil).Conditions {
		_, awaited := started[v.Service]
		if awaited && (v.Serving.Status == forecast.ConditionUnknown || v.Serving.Status == forecast.ConditionFalse) {
			all = append(all, problem.Problem{Kind: problem.Unanswered, Subject: v.Service, Severity: problem.Critical, Services: []string{v.Service}})
		}
	}
	return all
}
