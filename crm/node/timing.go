package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
)

// This file measures the delays of this machine and its network, for "crm cluster timing" and for warnings. A node must
// send heartbeats ("beats") on time, or it loses its permission to run resources. Package lease has the rules that say
// whether the measured delays are short enough.

const (
	// sampleInterval is how often this process measures how late it wakes up. Each time costs as much as a beat.
	sampleInterval = time.Second
	// minSamples is how many measurements it takes to distinguish a slow machine from a brief delay.
	minSamples = 120
	// maxUnanswered limits the beats that are remembered while no answers come.
	maxUnanswered = 64
)

// samples keeps the last measurements.
type samples struct {
	ring  [1024]time.Duration
	count int // of all measurements ever added
}

func (s *samples) add(d time.Duration) {
	s.ring[s.count%len(s.ring)] = d
	s.count++
}

// quantile returns the value that the fraction q of the last measurements does not exceed; 0 without any.
func (s *samples) quantile(q float64) time.Duration {
	n := min(s.count, len(s.ring))
	if n == 0 {
		return 0
	}
	sorted := slices.Clone(s.ring[:n])
	slices.Sort(sorted)
	return sorted[min(n-1, int(q*float64(n)))]
}

// meter collects the measurements. Its points in time are readings of the monotonic [lease.Clock].
type meter struct {
	mu         sync.Mutex
	wakeLags   samples                  // how late a timer has fired
	roundTrips samples                  // from a beat to its answer
	unanswered map[uint64]time.Duration // when each beat without an answer was sent, by sequence number

	// A rare pause of the whole machine seldom shows in wakeLags, but it does between two beats.
	lastBeatAt   time.Duration // when the newest beat was sent
	longestPause time.Duration // the longest delay of a beat in this sampleInterval
	pauses       samples       // the earlier values of longestPause
}

// noteWakeUp records that a timer, which should fire after period, has fired after elapsed.
func (m *meter) noteWakeUp(elapsed, period time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wakeLags.add(max(0, elapsed-period))
	m.pauses.add(m.longestPause)
	m.longestPause = 0
}

// noteBeat records that a beat was sent, and how late it was. interval is the intended time between beats.
func (m *meter) noteBeat(seq uint64, now, interval time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unanswered == nil || len(m.unanswered) > maxUnanswered {
		m.unanswered = map[uint64]time.Duration{}
	}
	m.unanswered[seq] = now
	if m.lastBeatAt > 0 {
		m.longestPause = max(m.longestPause, now-m.lastBeatAt-interval)
	}
	m.lastBeatAt = now
}

// noteGrant records the answer to a beat.
func (m *meter) noteGrant(seq uint64, now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if sentAt, ok := m.unanswered[seq]; ok {
		m.roundTrips.add(now - sentAt)
		delete(m.unanswered, seq)
	}
}

// usual returns the delays that one measurement in ten exceeds. They are zero until there are enough measurements.
func (m *meter) usual() lease.Measured {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.wakeLags.count < minSamples {
		return lease.Measured{}
	}
	return lease.Measured{
		RTT:     m.roundTrips.quantile(0.9),
		WakeLag: m.wakeLags.quantile(0.9),
		Pause:   m.pauses.quantile(0.9),
	}
}

// worst returns the longest delays, except for rare outliers.
func (m *meter) worst() lease.Measured {
	m.mu.Lock()
	defer m.mu.Unlock()
	return lease.Measured{
		RTT:     m.roundTrips.quantile(0.99),
		WakeLag: m.wakeLags.quantile(0.999),
		Pause:   m.pauses.quantile(1),
	}
}

// measured returns the input of [lease.Check]: the worst delays, and the settings that decide how much they matter.
func (o *overview) measured() lease.Measured {
	measured := o.heartbeater.meter.worst()
	disk := o.store.Stats()
	measured.Fsync, measured.Apply = disk.FsyncP99, disk.ApplyMax
	measured.Fencing = optionsOf(o.cib()).Fencing()
	measured.RideOut = o.permit.RideOut()
	measured.Voters = o.expectedVoters()
	return measured
}

// expectedVoters counts the voters, including nodes that have just joined and will get their vote in a moment.
func (o *overview) expectedVoters() int {
	count := len(o.store.Voters())
	for _, server := range o.store.Servers() {
		awaitsVote := !server.Voter && !server.Auxiliary // an auxiliary never gets one
		if awaitsVote && count < o.cfg.Voters && command.RecordOf(o.cib(), server.Node).Online {
			count++
		}
	}
	return count
}

// Timing implements apiserver.Backend. It lists the times that follow from the settings, the measured delays, and
// whether each rule about the two holds.
func (o *overview) Timing(context.Context) (api.Timing, error) {
	timing, measured := o.timing, o.measured()
	value := func(name string, d time.Duration) api.TimingValue {
		return api.TimingValue{Name: name, Value: api.FromDuration(d)}
	}
	return api.Timing{
		DetectWithin: api.FromDuration(timing.DetectWithin),
		Derived: []api.TimingValue{
			value("beat", timing.Beat),
			value("heartbeat", timing.Heartbeat),
			value("promise", timing.Promise),
			value("dc-lease", timing.DCLease),
			value("node-lease", timing.NodeLease),
			value("former-dc", timing.FormerDC),
			value("commit-timeout", timing.CommitTimeout),
			value("slot", timing.Slot),
			value("stall-bound", timing.Stall),
			value("give-up", o.heartbeater.computeGiveUp()),
			value("give-up of addresses", timing.GiveUp),
			value("ride-out", measured.RideOut),
		},
		Measured: []api.TimingValue{
			value("round trip p99", measured.RTT),
			value("fsync p99", measured.Fsync),
			value("wake-up lag p99.9", measured.WakeLag),
			value("longest apply", measured.Apply),
			value("longest pause", measured.Pause),
		},
		Realtime:     o.cfg.Realtime,
		Smallest:     api.FromDuration(lease.Smallest(measured)), // the shortest detect-within that would work
		Inequalities: checkTimingRules(timing, measured),
	}, nil
}

// checkTimingRules returns all rules of package lease, with a remedy for each that is violated.
func checkTimingRules(timing lease.Timing, measured lease.Measured) (results []api.TimingInequality) {
	violations := map[string]lease.Violation{}
	for _, violation := range lease.Check(timing, measured) {
		violations[violation.Name] = violation
	}
	for _, rule := range lease.Rules {
		violation, isViolated := violations[rule.Name]
		result := api.TimingInequality{
			Name:    rule.Name,
			Text:    cmp.Or(violation.Text, rule.Text),
			Holds:   !isViolated,
			Warning: violation.Warning,
		}
		if isViolated {
			result.Remedy = lease.Remedy(timing, measured, rule.Name)
		}
		results = append(results, result)
	}
	return results
}
