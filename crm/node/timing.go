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

// This file measures this machine and its network, for "crm cluster timing" and for warnings.

// meter measures how late this process wakes up, and how long a beat and its answer take.
type meter struct {
	mu   sync.Mutex
	lag  samples
	rtt  samples
	sent map[uint64]time.Duration // when each beat without an answer was sent, by sequence number

	// A rare pause of the whole machine seldom shows in lag, but it does between two beats.
	last   time.Duration // when the newest beat was sent
	pause  time.Duration // the longest delay of a beat since the last sample
	pauses samples       // the earlier values of pause
}

// samples keeps the last measurements.
type samples struct {
	ring [1024]time.Duration
	n    int
}

func (s *samples) add(d time.Duration) {
	s.ring[s.n%len(s.ring)] = d
	s.n++
}

// quantile returns the value that the fraction q of the last measurements does not exceed; 0 without any.
func (s *samples) quantile(q float64) time.Duration {
	n := min(s.n, len(s.ring))
	if n == 0 {
		return 0
	}
	sorted := slices.Clone(s.ring[:n])
	slices.Sort(sorted)
	return sorted[min(n-1, int(q*float64(n)))]
}

// sampleInterval is how often this process measures how late it wakes up. Each time costs as much as a beat.
const sampleInterval = time.Second

// noteWakeUp notes that a timer, which should fire after period, fired after gap.
func (m *meter) noteWakeUp(gap, period time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lag.add(max(0, gap-period))
	m.pauses.add(m.pause)
	m.pause = 0
}

// noteBeat records that a beat was sent, and how late it was. every is the intended interval between beats.
func (m *meter) noteBeat(seq uint64, now, every time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sent == nil || len(m.sent) > 64 {
		m.sent = map[uint64]time.Duration{}
	}
	m.sent[seq] = now
	if m.last > 0 {
		m.pause = max(m.pause, now-m.last-every)
	}
	m.last = now
}

func (m *meter) noteGrant(seq uint64, now time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at, ok := m.sent[seq]; ok {
		m.rtt.add(now - at)
		delete(m.sent, seq)
	}
}

// minSamples is how many measurements it takes to distinguish a slow machine from a hiccup.
const minSamples = 120

// usual returns the delays that one measurement in ten exceeds.
func (m *meter) usual() lease.Measured {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lag.n < minSamples {
		return lease.Measured{}
	}
	return lease.Measured{RTT: m.rtt.quantile(0.9), WakeLag: m.lag.quantile(0.9), Pause: m.pauses.quantile(0.9)}
}

// measured returns the measurements for lease.Check.
func (o *overview) measured() lease.Measured {
	o.heartbeater.meter.mu.Lock()
	rtt, lag, pause := o.heartbeater.meter.rtt.quantile(0.99), o.heartbeater.meter.lag.quantile(0.999), o.heartbeater.meter.pauses.quantile(1)
	o.heartbeater.meter.mu.Unlock()
	s := o.store.Stats()
	m := lease.Measured{RTT: rtt, Fsync: s.FsyncP99, WakeLag: lag, Pause: pause, Apply: s.ApplyMax, Fencing: optionsOf(o.cib()).Fencing()}
	m.RideOut = o.permit.RideOut()
	m.Voters = len(o.store.Voters())
	for _, v := range o.store.Servers() { // a node that has just joined gets its vote in a moment
		if !v.Voter && !v.Auxiliary && m.Voters < o.cfg.Voters && command.RecordOf(o.cib(), v.Node).Online {
			m.Voters++
		}
	}
	return m
}

// Timing implements apiserver.Backend.
func (o *overview) Timing(context.Context) (api.Timing, error) {
	t, m := o.timing, o.measured()
	value := func(name string, d time.Duration) api.TimingValue {
		return api.TimingValue{Name: name, Value: api.FromDuration(d)}
	}
	out := api.Timing{
		DetectWithin: api.FromDuration(t.DetectWithin),
		Derived: []api.TimingValue{
			value("beat", t.Beat), value("heartbeat", t.Heartbeat), value("promise", t.Promise), value("dc-lease", t.DCLease),
			value("node-lease", t.NodeLease), value("former-dc", t.FormerDC), value("commit-timeout", t.CommitTimeout), value("slot", t.Slot),
			value("stall-bound", t.Stall), value("give-up", o.heartbeater.computeGiveUp()), value("give-up of addresses", t.GiveUp),
			value("ride-out", m.RideOut),
		},
		Measured: []api.TimingValue{
			value("round trip p99", m.RTT), value("fsync p99", m.Fsync), value("wake-up lag p99.9", m.WakeLag), value("longest apply", m.Apply),
			value("longest pause", m.Pause),
		},
		Realtime: o.cfg.Realtime,
		Smallest: api.FromDuration(lease.Smallest(m)),
	}
	broken := map[string]lease.Violation{}
	for _, v := range lease.Check(t, m) {
		broken[v.Name] = v
	}
	for _, rule := range lease.Rules {
		v, bad := broken[rule.Name]
		i := api.TimingInequality{Name: rule.Name, Text: cmp.Or(v.Text, rule.Text), Holds: !bad, Warning: v.Warning}
		if bad {
			i.Remedy = lease.Remedy(t, m, rule.Name)
		}
		out.Inequalities = append(out.Inequalities, i)
	}
	return out, nil
}
