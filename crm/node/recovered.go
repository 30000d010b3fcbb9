package node

import (
	"context"
	"maps"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
)

// This file delays the all-clear after an outage. A service that the cluster has started again counts as down until its
// virtual IP has answered a check, which connects to it as a client would. For example:
//
//	 0 s  the web server fails, and the outage is announced
//	 3 s  the cluster has started it again, and finds no problem any more; but the server is still loading
//	12 s  the check gets an answer, and only now is the all-clear sent

// servingTimeout bounds that wait. An address that has not answered by then is a problem of its own.
const servingTimeout = 40 * time.Second

// lastOutages has the time at which each service was last found to be down.
type lastOutages map[string]time.Time

// notYetServing returns an outage for each service that runs again, but has not answered a check yet. found has the
// problems of this round. The caller keeps lastDown between rounds, and notYetServing updates it.
func (m *problemMonitor) notYetServing(
	ctx context.Context, lastDown lastOutages, found []problem.Problem,
) (outages []problem.Problem) {
	m.mu.Lock()
	allClearIsOwed := m.book.AwaitsRepair() // this node has announced an outage, and not yet its end
	m.mu.Unlock()
	checkServices := m.overview.cfg.Assess
	if !allClearIsOwed || checkServices == nil {
		return nil
	}
	restarted := lastDown.update(time.Now(), found)
	if len(restarted) == 0 {
		return nil
	}
	// checkServices normally adds its results, the Conditions, to a forecast of whether a failover would work. Only
	// those results are needed here, so it gets an empty forecast and no problems.
	for _, checked := range checkServices(ctx, forecast.Forecast{}, nil).Conditions {
		_, wasRestarted := restarted[checked.Service]
		serving := checked.Serving.Status
		lacksAnswer := serving == forecast.ConditionUnknown || serving == forecast.ConditionFalse
		if wasRestarted && lacksAnswer {
			outages = append(outages, problem.Problem{
				Kind: problem.Unanswered, Subject: checked.Service, Severity: problem.Critical,
				Services: []string{checked.Service},
			})
		}
	}
	return outages
}

// update records the services that the problems show as down. It returns those that were down within servingTimeout,
// and no longer are.
func (o lastOutages) update(now time.Time, found []problem.Problem) (restarted lastOutages) {
	maps.DeleteFunc(o, func(_ string, downAt time.Time) bool { return now.Sub(downAt) > servingTimeout })
	restarted = maps.Clone(o)
	for _, p := range found {
		if isOutage := p.Severity == problem.Critical; !isOutage {
			continue
		}
		for _, service := range p.Services {
			o[service] = now
			delete(restarted, service)
		}
	}
	return restarted
}
