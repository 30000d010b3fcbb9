package lab

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// The words by which integration/testrunner knows a verdict.
const (
	safetyMark     = "SAFETY: "
	incompleteMark = "incomplete: "
)

const (
	// Tolerance is how many times its target an outage must last to fail a test.
	Tolerance = 3
	// aftermath is how long after a stall the cluster may still act on it: detection, ride-out and fencing.
	aftermath = 30 * time.Second
	// windUp is kept free before the timeout of "go test", which would end the suite without a verdict.
	windUp = 45 * time.Second
)

// Broken fails a test because the cluster has broken a safety rule, which a slow machine does not excuse: an address was
// active on two machines, acknowledged data was lost, or a resource started before the loss of its node was proven.
func Broken(t interface {
	Helper()
	Errorf(string, ...any)
}, what any) {
	t.Helper()
	t.Errorf(safetyMark+"%v", what)
}

// Damage marks the error of a command that checks data as a broken safety rule, unless the command has not come to an end.
func Damage(err error) error {
	if _, ended := errors.AsType[*ExitError](err); ended {
		return fmt.Errorf(safetyMark+"%w", err)
	}
	return err
}

// Judge decides about whatever depends on time. A broken promise fails the test if this computer was calm. If it was starved,
// or if a part was left out, the test ends as skipped, with "incomplete: " and the reasons. Safe for concurrent use.
type Judge struct {
	t    testing.TB
	host *host

	mu       sync.Mutex
	machines int
	act      time.Time // when the present act began
	untested []string
	gaveUp   bool
}

// NewJudge watches this computer until the end of a test with so many machines. A [Lab] has its own judge.
func NewJudge(t testing.TB, machines int) *Judge {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	t.Cleanup(stop)
	h, err := watchHost(ctx)
	if err != nil {
		t.Fatal("lab: ", err)
	}
	j := &Judge{t: t, host: h, machines: machines}
	t.Cleanup(j.conclude)
	return j
}

func (j *Judge) conclude() {
	j.t.Log("on this computer,", j.host.since(time.Time{}))
	if why := j.gaps(); why != "" && !j.t.Failed() {
		j.t.Skip(incompleteMark + why)
	}
}

// gaps returns what was not tested, or "".
func (j *Judge) gaps() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.untested, "; ")
}

// Incomplete records something that was not tested. The test goes on, but can no longer pass.
func (j *Judge) Incomplete(format string, args ...any) {
	j.t.Helper()
	what := fmt.Sprintf(format, args...)
	j.t.Log("not judged:", what)
	first, _, _ := strings.Cut(what, "\n")
	j.mu.Lock()
	defer j.mu.Unlock()
	j.untested = append(j.untested, first)
}

// Missed reports a promise of availability that was broken after since. The test goes on.
func (j *Judge) Missed(since time.Time, format string, args ...any) {
	j.t.Helper()
	what := fmt.Sprintf(format, args...)
	if met, starved := j.starved(since); starved {
		j.Incomplete("this computer was starved (%v): %s", met, what)
	} else {
		j.t.Errorf("%s\nThis computer was calm: %v.", what, met)
	}
}

// Outage judges how long clients have waited for a fault at since. target is the time for this computer; 0 means none.
func (j *Judge) Outage(what string, since time.Time, took, target time.Duration) {
	j.t.Helper()
	if target > 0 && took >= Tolerance*target {
		j.Missed(since, "%s: the outage of %.1f s is at least %d times the target of %.1f s", what, took.Seconds(), Tolerance, target.Seconds())
	}
}

// GiveUp ends a test or subtest that cannot go on, because a command has failed or a wait was in vain. The test fails unless
// this computer was starved during the present act, or the suite is out of time. A reason that names a broken safety rule always fails it.
func (j *Judge) GiveUp(t testing.TB, format string, args ...any) {
	t.Helper()
	why := fmt.Sprintf(format, args...)
	j.mu.Lock()
	j.gaveUp = true
	act := j.act
	j.mu.Unlock()
	met, starved := j.starved(act)
	if excused := starved || j.timeLeft() <= 0; !excused || strings.Contains(why, safetyMark) {
		t.Fatal(why)
		return
	}
	if starved {
		j.Incomplete("this computer was starved (%v): %s", met, why)
	} else {
		j.Incomplete("the suite is out of time; raise LABTIME: %s", why)
	}
	t.Skip(incompleteMark + j.gaps())
}

// NextAct says that the cluster is in order, so that earlier stalls excuse nothing from now on.
func (j *Judge) NextAct() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.act = time.Now()
}

// Act runs a subtest, and says whether the story can go on.
func (j *Judge) Act(t *testing.T, name string, play func(*testing.T)) bool {
	j.NextAct()
	before := j.gaps()
	passed := t.Run(name, func(t *testing.T) {
		play(t)
		if added := strings.TrimPrefix(j.gaps(), before); added != "" && !t.Failed() {
			t.Skip(incompleteMark + strings.TrimPrefix(added, "; "))
		}
	})
	return passed && !j.GaveUp()
}

// GaveUp says whether a subtest has ended halfway, which leaves the cluster in an unknown state.
func (j *Judge) GaveUp() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.gaveUp
}

// starved says whether this computer may have caused what has happened after since.
func (j *Judge) starved(since time.Time) (load, bool) {
	time.Sleep(2 * naps * napTime) // for the readings that are under way
	met := j.host.since(since.Add(-aftermath))
	j.mu.Lock()
	defer j.mu.Unlock()
	return met, met.starves(max(1, (j.machines+runtime.NumCPU()-1)/runtime.NumCPU()))
}

func (j *Judge) addMachine() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.machines++
}

// timeLeft returns how long the suite may still wait for anything.
func (j *Judge) timeLeft() time.Duration {
	if t, ok := j.t.(*testing.T); ok {
		if end, limited := t.Deadline(); limited {
			return time.Until(end) - windUp
		}
	}
	return math.MaxInt64
}
