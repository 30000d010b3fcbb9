package check

import (
	"hash/fnv"
	"time"
)

// Result is what one probe found.
type Result struct {
	OK     bool
	Weight Weight
	// Reason is one phrase for people. It may quote the server's response.
	Reason string
	Took   time.Duration
	// Slow is true if the probe timed out although the server's machine is alive, or if the server reported overload.
	Slow bool
	// Silent is true if the probe has timed out without any sign of life.
	Silent bool
}

// deadAfter is how long after its last sign of life a silent server still counts as slow rather than dead. An overloaded machine
// may miss a few probes completely, and treating it as dead would cost its clients their connections.
const deadAfter = 5 * time.Second

// Weight is a check's change to the server's weight. The zero value leaves it as configured.
type Weight struct {
	Mode  WeightMode
	Value int
}

// WeightMode is how a Weight relates to the configured one.
type WeightMode int

// The modes.
const (
	Configured WeightMode = iota
	Absolute              // replaces the configured weight
	Relative              // added to it
)

// Apply returns the weight that results from a configured one, never below 0.
func (w Weight) Apply(configured int) int {
	switch w.Mode {
	case Absolute:
		configured = w.Value
	case Relative:
		configured += w.Value
	}
	return min(max(configured, 0), maxWeight)
}

// Status is what is known about a server. The zero value describes one that has not been probed yet.
type Status struct {
	Verdict Verdict
	Since   time.Time // when the verdict last changed
	Reason  string    // of the newest result
	Streak  int       // results in a row that contradict the verdict
	Weight  Weight
	Checked time.Time // when the newest result came
	Took    time.Duration
	Slow    bool // the newest failure was [Result.Slow], or came soon after a sign of life

	slowStart time.Duration // how long the weight ramps up after Since; 0 for no ramp
}

// Effective returns the weight of a server that is up: the check's weight, reduced during slow start, but not to 0.
func (s Status) Effective(configured int, now time.Time) int {
	w := s.Weight.Apply(configured)
	if past := now.Sub(s.Since); s.starting(now) && w > 0 {
		w = max(1, int(int64(w)*int64(past)/int64(s.slowStart)))
	}
	return w
}

func (s Status) starting(now time.Time) bool {
	return s.Verdict == Up && s.slowStart > 0 && now.Sub(s.Since) < s.slowStart
}

// State is the state machine of one check. Call [State.Observe] with a probe's result whenever [State.Due] is reached.
// It is not safe for concurrent use.
type State struct {
	spec      Spec
	seed      uint64
	origin    time.Time // regular probes run in "slots", at origin + n × interval
	due       time.Time
	lastAlive time.Time // the last sign of life
	retries   int       // retries left before a failure counts
	status    Status
}

// NewState returns the state of a new check. from is the verdict known from an earlier configuration or the kernel's IPVS table;
// changing it takes Rise or Fall results in a row. If from is Unknown, the first result decides.
func NewState(c Check, from Verdict, now time.Time) *State {
	s := &State{spec: c.Spec, seed: seed(c.Key()), status: Status{Verdict: from, Since: now}, retries: c.Spec.Retry}
	s.origin = now.Add(spread(s.seed, 0, c.Spec.Interval))
	s.due = now.Add(spread(s.seed, 1, c.Spec.Warmup))
	return s
}

// Due returns when to probe next.
func (s *State) Due() time.Time { return s.due }

// Status returns what is known now.
func (s *State) Status() Status { return s.status }

// Observe takes the result of a probe. It reports whether something changed
// that the server's weight depends on.
func (s *State) Observe(r Result, now time.Time) (changed bool) {
	before := s.status
	s.status.Reason, s.status.Checked, s.status.Took = r.Reason, now, r.Took
	if r.OK || r.Slow {
		s.lastAlive = now
	}
	switch {
	case r.OK:
		s.succeed(r.Weight, now)
	case s.status.Verdict == Up && s.retries > 0:
		s.retries--
		s.due = now.Add(s.spec.DelayRetry)
		return false
	default:
		s.status.Slow = r.Slow || r.Silent && now.Sub(s.lastAlive) < deadAfter
		s.fail(now)
	}
	s.retries = s.spec.Retry
	s.due = s.slotAfter(now)
	if before.starting(before.Checked) && s.status.Verdict == Up { // during slow start the weight grows with every result
		return true
	}
	slownessChanged := s.status.Verdict == Down && before.Slow != s.status.Slow
	return slownessChanged || before.Verdict != s.status.Verdict || before.Weight != s.status.Weight
}

func (s *State) succeed(w Weight, now time.Time) {
	s.status.Weight = w
	if s.status.Verdict == Up {
		s.status.Streak = 0
		return
	}
	s.status.Streak++
	if s.status.Verdict == Unknown || s.status.Streak >= s.spec.Rise {
		slow := time.Duration(0)
		if s.status.Verdict == Down {
			slow = s.spec.SlowStart
		}
		s.setVerdict(Up, slow, now)
	}
}

func (s *State) fail(now time.Time) {
	if s.status.Verdict == Down {
		s.status.Streak = 0
		return
	}
	s.status.Streak++
	if s.status.Verdict == Unknown || s.status.Streak >= s.spec.Fall {
		s.setVerdict(Down, 0, now)
	}
}

func (s *State) setVerdict(v Verdict, slowStart time.Duration, now time.Time) {
	s.status.Verdict, s.status.Since, s.status.Streak, s.status.slowStart = v, now, 0, slowStart
}

// slotAfter returns the first slot after now, with its jitter. A probe that took
// longer than the interval skips slots rather than pile up.
func (s *State) slotAfter(now time.Time) time.Time {
	n := now.Sub(s.origin)/s.spec.Interval + 1
	if now.Before(s.origin) {
		n = 0
	}
	return s.origin.Add(n*s.spec.Interval + spread(s.seed, uint64(n)+2, s.spec.Jitter))
}

// seed hashes a check's key, so that every director and every run spreads its probes in the same way.
func seed(key string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	return h.Sum64()
}

// spread returns the nth pseudo-random duration below bound for a seed (the splitmix64 mixer).
func spread(seed, n uint64, bound time.Duration) time.Duration {
	if bound <= 0 {
		return 0
	}
	z := seed + (n+1)*0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return time.Duration((z ^ z>>31) % uint64(bound))
}
