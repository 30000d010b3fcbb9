package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/quorum"
	"systole/crm/control/fencing"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

// This file caches the failover forecast (what would happen if a node failed), which is costly to compute.

// forecastEvery is how often at most the DC makes a forecast that nobody has asked for, while nothing is blocked.
const forecastEvery = 10 * time.Second

// forecaster has the last forecast. The zero value is ready.
type forecaster struct {
	mu     sync.Mutex // held while a forecast is made, so that callers share it
	last   forecast.Forecast
	at     time.Time
	basis  forecastBasis
	voters quorum.Voters
}

// forecastBasis is what a forecast depends on, except for the voters and the time.
type forecastBasis struct {
	configuration, status *cib.Element
	quorum, armed         bool
	pair                  string
	auxiliaries           int
}

// get returns the forecast for f. It may return an outdated one that is younger than age and shows no blocked failover.
func (k *forecaster) get(f forecast.Facts, age time.Duration) (_ forecast.Forecast, outdated bool) {
	s := f.Status
	basis := forecastBasis{configuration: s.Source.Child("configuration"), status: s.Source.Child("status"), quorum: s.Quorum}
	basis.auxiliaries = len(f.Auxiliaries)
	if f.Pair != nil {
		basis.armed = f.Pair.BothArmed()
		basis.pair = f.Pair.Shown()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	expired := !k.last.Until.IsZero() && !s.Now.Before(k.last.Until)
	harmless := len(k.last.Services) > 0 && len(k.last.With(forecast.Blocked)) == 0
	switch {
	case basis == k.basis && slices.Equal(f.Voters, k.voters) && !expired:
		return k.last, false
	case harmless && time.Since(k.at) < age:
		return k.last, true
	}
	f.Devices = fencing.Ways
	k.last = forecast.Make(f)
	k.at = time.Now()
	k.basis = basis
	k.voters = f.Voters
	return k.last, false
}

func (l *problemMonitor) forecastFacts(s *status.Status, r *pair.Report) forecast.Facts {
	return forecast.Facts{
		Status: s, Timing: l.timing, Voters: l.store.Voters(), Auxiliaries: l.overview.local.auxiliaries(), Pair: r,
	}
}

// Outage says what would stop if this node were shut down now. A panic of the scheduler must not prevent the shutdown.
func (n *Node) Outage() (o forecast.Outage) {
	defer func() {
		if panicked := recover(); panicked != nil {
			n.log.Error("cannot tell what the shutdown will stop; please report this bug", "err", panicked)
		}
	}()
	f := n.api.problemMonitor.forecastFacts(status.Unpack(n.ShownCIB().Root(), time.Now()), nil)
	if r := n.mode(); r.Paired {
		f.Pair = &r.Report
	}
	return forecast.Depart(f, forecast.ShutDown, n.name)
}

// Failover implements apiserver.Forecaster.
func (l *problemMonitor) Failover(ctx context.Context, plain bool) (forecast.Forecast, error) {
	f, open := l.forecastAndProblems(ctx)
	// A node that has started without a leader has applied nothing. The list of members, which assess needs, would wait for that.
	hasApplied := l.store.Snapshot().Index > 0
	switch assess := l.overview.cfg.Assess; {
	case plain:
	case assess == nil, !hasApplied:
		f = f.Given(open)
	default:
		f = assess(ctx, f, open)
		f.Problems = l.withServices(f.Problems)
	}
	return f, nil
}
