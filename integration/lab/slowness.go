package lab

import (
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/crm/consensus/lease"
)

// How fast the nodes are depends on this computer. Two similar computers can differ by a factor of ten, because the nodes
// spend most of their time on page faults and switches between processes. So the lab first measures how long such
// work takes here. The tests then wait longer by the same factor, and the cluster gets longer time-outs.

const (
	// detectEnv sets the daemons' detect-within, instead of the computed one.
	detectEnv = "SYSTOLE_LAB_DETECT"
	// slowEnv sets the factor, instead of the measured one.
	slowEnv = "SYSTOLE_LAB_SLOW"
	// unknown is the factor before the measurement.
	unknown = 10
	// referenceProcessors is how many processors the reference machine has.
	referenceProcessors = 2
	// samples is how many times to measure; the median counts.
	samples = 5
)

// reference is how long the parts of the work take on the reference machine, on which the tests' time-outs were chosen:
// starting programs, using new memory, system calls.
var reference = [3]time.Duration{300 * time.Millisecond, 120 * time.Millisecond, 300 * time.Millisecond}

// slowness is the measured factor. Each process measures it once.
var slowness = struct {
	once   sync.Once
	factor float64
	err    error
	// inflated says that this computer was starved during the measurement, so that the targets are too generous.
	inflated bool
}{factor: unknown}

// Slowness returns how many times longer work takes here than on the reference machine, at least 1.
func (l *Lab) Slowness() float64 { return slowness.factor }

// Long converts a time for the reference machine to the longer time that is needed here.
func (l *Lab) Long(there time.Duration) time.Duration {
	return time.Duration(float64(there) * slowness.factor)
}

// Outage is [Judge.Outage] for a target that was scaled by [Lab.Long]. A factor that stems from a starved computer lets nothing
// pass that would fail without the factor.
func (l *Lab) Outage(what string, since time.Time, took, target time.Duration) {
	l.t.Helper()
	l.Judge.Outage(what, since, took, target)
	limit := Tolerance * target
	if savedByFactor := took < limit && l.Long(took) >= limit; savedByFactor && slowness.inflated {
		l.Incomplete("this computer was starved while its speed was measured: %s: an outage of %.1f s", what, took.Seconds())
	}
}

// Within limits a wait to a time for the reference machine. Each wait needs a limit: without one it lasts until the
// whole suite is ended, and nothing says what did not happen.
func (l *Lab) Within(ctx context.Context, there time.Duration) (context.Context, context.CancelFunc) {
	here := min(l.Long(there), l.timeLeft())
	return context.WithTimeoutCause(ctx, here, fmt.Errorf("waited %v in vain", here.Round(time.Second)))
}

// DetectWithin returns the detect-within for the daemons here; there is the value for the reference machine. The other times
// of the lease grow more slowly than detect-within. The shortest one that a slow machine must meet is the DC's heartbeat, so
// DetectWithin makes that one longer by the whole factor.
func (l *Lab) DetectWithin(there time.Duration) time.Duration {
	if d, err := time.ParseDuration(os.Getenv(detectEnv)); err == nil {
		return d
	}
	const step = 100 * time.Millisecond
	d := l.Long(there).Round(step)
	wanted, err := lease.Derive(there)
	for now := wanted; err == nil && now.Heartbeat < l.Long(wanted.Heartbeat); d += step {
		now, err = lease.Derive(d)
	}
	return min(d, lease.MaxDetectWithin)
}

// timeouts finds the time-outs of operations and checks in crm text, and those of nginx, PHP and DRBD. It does not find
// a failure-timeout in minutes. It finds DRBD's intervals too, because they must be longer than its time-outs.
var timeouts = regexp.MustCompile(`((?:ping-timeout|timeout|-int)\]?[ =]+)(\d+)(s?\b)`)

// longestPingTimeout is the most that DRBD accepts.
const longestPingTimeout = 300

// WithLongerTimeouts returns a configuration with the longer time-outs that are needed here.
func (l *Lab) WithLongerTimeouts(text string) string {
	return timeouts.ReplaceAllStringFunc(text, func(found string) string {
		m := timeouts.FindStringSubmatch(found)
		seconds, _ := strconv.Atoi(m[2]) // cannot fail: the expression matches digits only
		longer := int(math.Ceil(l.Slowness() * float64(seconds)))
		if strings.HasPrefix(found, "ping-timeout") {
			longer = min(longer, longestPingTimeout)
		}
		return fmt.Sprintf("%s%d%s", m[1], longer, m[3])
	})
}

// crowded is the slowness from which on six machines with a web site cannot send their beats in time.
const crowded = 6

// Crowded says why this computer is too slow or too small for a site of six machines, which need so many MiB. It returns ""
// if it is not.
func (l *Lab) Crowded(need int) string {
	if l.Slowness() > crowded {
		return fmt.Sprintf("machines are %.1f times as slow here as on the reference machine", l.Slowness())
	}
	if have := l.memory(); have < need {
		return fmt.Sprintf("%d MiB of memory are free, and %d needed", have, need)
	}
	return ""
}

// memory returns how many MiB the nodes can use. Their memory and disks are files in the scratch directory.
func (l *Lab) memory() int {
	files, available := math.MaxInt, math.MaxInt
	var fs unix.Statfs_t
	if unix.Statfs(l.scratch, &fs) == nil {
		files = int(fs.Bavail * uint64(fs.Bsize) >> 10)
	}
	all, _ := os.ReadFile("/proc/meminfo")
	_, rest, _ := strings.Cut(string(all), "MemAvailable:")
	fmt.Sscan(rest, &available) // KiB
	return min(files, available) >> 10
}

// TimeFor says whether a test still has time for a part that takes this long on the reference machine. If not, it
// records the part as left out, and the test is incomplete.
func (l *Lab) TimeFor(t *testing.T, what string, there time.Duration) bool {
	end, limited := t.Deadline()
	if !limited || time.Until(end) > l.Long(there) {
		return true
	}
	l.Incomplete("left out, since the time of the test ends in %v: %s", time.Until(end).Round(time.Second), what)
	return false
}

// measure measures the slowness.
func (l *Lab) measure(ctx context.Context) error {
	slowness.once.Do(func() {
		if given, err := strconv.ParseFloat(os.Getenv(slowEnv), 64); err == nil {
			slowness.factor = max(1, given)
			return
		}
		took, err := l.work(ctx)
		if err != nil {
			slowness.err = fmt.Errorf("cannot measure how fast the nodes are here: %w", err)
			return
		}
		_, slowness.inflated = l.starved(l.began)
		var all, there time.Duration
		for i := range took {
			all, there = all+took[i], there+reference[i]
		}
		share := max(1, float64(referenceProcessors)/float64(runtime.NumCPU()))
		slowness.factor = max(1, share*float64(all)/float64(there))
		fmt.Printf("lab: %.1f times as slow as the reference machine: starting programs %v, touching memory %v, system calls %v (there %v); %d processors\n",
			slowness.factor, took[0].Round(time.Millisecond), took[1].Round(time.Millisecond), took[2].Round(time.Millisecond), reference, runtime.NumCPU())
	})
	return slowness.err
}

// work runs "guest work" once, in a node without disk and network.
func (l *Lab) work(ctx context.Context) (took [3]time.Duration, err error) {
	n := &Node{Name: "gauge", lab: l, number: 1}
	if err := os.MkdirAll(n.dir(), 0o755); err != nil {
		return took, err
	}
	defer n.PowerCut()
	if err := n.Boot(ctx); err != nil {
		return took, err
	}
	var all [3][]time.Duration
	for range samples {
		out, err := n.Run(ctx, "/lab/guest", "work")
		if err != nil {
			return took, err
		}
		var part [3]time.Duration
		if _, err := fmt.Sscan(out, (*int64)(&part[0]), (*int64)(&part[1]), (*int64)(&part[2])); err != nil {
			return took, fmt.Errorf("%w in %q", err, out)
		}
		for i := range part {
			all[i] = append(all[i], part[i])
		}
	}
	for i := range all {
		slices.Sort(all[i])
		took[i] = all[i][samples/2]
	}
	return took, nil
}
