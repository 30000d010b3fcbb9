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

// This file provides the failover forecast: what would happen to each service if a node failed now. Making one means
// running the scheduler for each possible failure, so the last one is cached.

// forecastEvery is how often at most a forecast is made that nobody has asked for, while no failover is blocked.
const forecastEvery = 10 * time.Second

// forecaster caches the last forecast. The zero value is ready.
type forecaster struct {
	mu     sync.Mutex // held while a forecast is made, so that callers share it
	last   forecast.Forecast
	madeAt time.Time
	key    forecastKey
	voters quorum.Voters // belongs to the key, but is a slice, which == cannot compare
}

// forecastKey is what a forecast depends on, except for the voters and the time.
type forecastKey struct {
	configuration, status *cib.Element // immutable, so equal pointers mean equal content
	hasQuorum             bool
	auxiliaries           int // the number of nodes without a vote beside a two-node cluster

	// These are set only in a two-node cluster.
	pairState    string
	bothMayFence bool
}

func forecastKeyOf(facts forecast.Facts) forecastKey {
	key := forecastKey{
		configuration: facts.Status.Source.Child("configuration"),
		status:        facts.Status.Source.Child("status"),
		hasQuorum:     facts.Status.Quorum,
		auxiliaries:   len(facts.Auxiliaries),
	}
	if facts.Pair != nil {
		key.bothMayFence = facts.Pair.BothArmed()
		key.pairState = facts.Pair.Shown()
	}
	return key
}

// get returns the forecast for the facts. Instead of making a new one, it returns an outdated one if that is younger
// than maxAge and shows no blocked failover.
func (f *forecaster) get(facts forecast.Facts, maxAge time.Duration) (_ forecast.Forecast, outdated bool) {
	key := forecastKeyOf(facts)
	f.mu.Lock()
	defer f.mu.Unlock()
	sameFacts := key == f.key && slices.Equal(facts.Voters, f.voters)
	// A forecast has an end (Until) if it depends on the time, as through a rule about the date.
	expired := !f.last.Until.IsZero() && !facts.Status.Now.Before(f.last.Until)
	if sameFacts && !expired {
		return f.last, false
	}
	// A warning about a blocked failover must go as soon as its cause does, so such a forecast is never kept outdated.
	nothingBlocked := len(f.last.Services) > 0 && len(f.last.With(forecast.Blocked)) == 0
	if nothingBlocked && time.Since(f.madeAt) < maxAge {
		return f.last, true
	}
	facts.Devices = fencing.Ways // the function that finds the fence devices for a node
	f.last = forecast.Make(facts)
	f.madeAt = time.Now()
	f.key, f.voters = key, facts.Voters
	return f.last, false
}

// forecastFacts collects the input of a forecast. report is nil unless this is a two-node cluster.
func (m *problemMonitor) forecastFacts(s *status.Status, report *pair.Report) forecast.Facts {
	return forecast.Facts{
		Status: s, Timing: m.timing, Voters: m.store.Voters(), Pair: report,
		Auxiliaries: m.overview.local.auxiliaries(),
	}
}

// Outage says what would stop if this node were shut down now.
func (n *Node) Outage() forecast.Outage {
	defer func() {
		if panicked := recover(); panicked != nil { // a bug in the scheduler must not prevent the shutdown
			n.log.Error("cannot tell what the shutdown will stop; please report this bug", "err", panicked)
		}
	}()
	facts := n.api.problemMonitor.forecastFacts(status.Unpack(n.ShownCIB().Root(), time.Now()), nil)
	if mode := n.mode(); mode.Paired {
		facts.Pair = &mode.Report
	}
	return forecast.Depart(facts, forecast.ShutDown, n.name)
}

// Failover implements apiserver.Forecaster. A plain forecast has only what the scheduler would do. Otherwise it also
// allows for the open problems, and for what [Config.Assess] finds on the machines.
func (m *problemMonitor) Failover(ctx context.Context, plain bool) (forecast.Forecast, error) {
	result, open := m.forecastAndProblems(ctx)
	if plain {
		return result, nil
	}
	// Assess needs the list of members, and would wait for it on a node that has started without a leader.
	knowsMembers := m.store.Snapshot().Index > 0
	assess := m.overview.cfg.Assess
	if assess == nil || !knowsMembers {
		return result.Given(open), nil
	}
	result = assess(ctx, result, open)
	result.Problems = m.withServices(result.Problems)
	return result, nil
}
