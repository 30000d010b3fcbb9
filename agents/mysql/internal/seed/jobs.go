package seed

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"systole/agents/mysql/internal/timing"
)

// This file tracks seedings: background jobs that fetch a copy of the primary's data. A restart of the daemon forgets them.

// Stage is how far a [Seeding] has come; "" if there is none.
type Stage string

// The stages, in order.
const (
	StageCopying   Stage = "copying"
	StagePreparing Stage = "preparing"
	StageReady     Stage = "ready"     // the copy is complete; the next monitor or start installs it
	StageInstalled Stage = "installed" // the server starts, and catches up
	StageDone      Stage = "done"
	StageFailed    Stage = "failed" // the data directory is unchanged
)

// Seeding is the replacement of an instance's data with a copy of the primary's.
type Seeding struct {
	Stage Stage
	From  string
	// Received and Size are bytes. Size is an estimate.
	Received, Size int64
	// Old is the directory with the former data, from StageInstalled on.
	Old string
	// Error says why the seeding has failed or, without a Stage, what has ended it.
	Error string
}

// String describes the progress in steps of 10%, because each new text of a monitor causes a cluster event.
func (s Seeding) String() string {
	switch s.Stage {
	case StageCopying:
		if s.Size == 0 {
			return "asking " + s.From + " for a copy"
		}
		return fmt.Sprintf("copying %s from %s: %d%%", mebibytes(s.Size), s.From, min(9, s.Received*10/s.Size)*10)
	case StagePreparing:
		return "preparing the copy"
	case StageReady:
		return "installing the copy"
	case StageInstalled:
		return "catching up with the primary"
	case StageFailed:
		return "the copy has failed: " + s.Error
	}
	return string(s.Stage)
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%d MiB", bytes>>20) }

// IsRunning reports whether a copy is still being fetched or prepared.
func IsRunning(s Seeding) bool { return s.Stage == StageCopying || s.Stage == StagePreparing }

// Jobs has the latest seeding of each resource. The zero value is ready, and safe for concurrent use.
type Jobs struct {
	mu   sync.Mutex
	jobs map[string]*job
	// abandoned says what became of the last job that is no longer in jobs.
	abandoned map[string]Seeding
}

// job is one attempt. Jobs.mu guards its state.
type job struct {
	Seeding
	// cancel ends the fetch. It may be called at any stage.
	cancel context.CancelFunc
	// ended is closed when the fetch has returned.
	ended chan struct{}
	// pause is the backoff after a failure. The next job inherits it, and it never exceeds maxPause.
	pause time.Duration
	// next is the earliest time for an automatic retry. It counts only in StageFailed.
	next time.Time
}

// minPause and maxPause bound the backoff. A copy loads the primary, so the pause doubles after each that began and failed.
const minPause, maxPause = 5 * time.Second, time.Hour

// reporter lets a running fetch update its Seeding. It calls change under the lock.
type reporter func(change func(*Seeding))

// latest returns a resource's current seeding. due means that an automatic attempt may begin now.
func (all *Jobs) latest(resource string) (_ Seeding, due bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	j := all.jobs[resource]
	if j == nil {
		return Seeding{}, true
	}
	return j.Seeding, j.Stage == StageFailed && time.Now().After(j.next)
}

// begin runs fetch in the background, unless a seeding is running.
func (all *Jobs) begin(resource, from string, fetch func(context.Context, reporter) error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	j := &job{Seeding: Seeding{Stage: StageCopying, From: from}, ended: make(chan struct{}), pause: minPause}
	if last := all.jobs[resource]; last != nil {
		if IsRunning(last.Seeding) {
			return
		}
		j.pause = last.pause
	}
	if all.jobs == nil {
		all.jobs, all.abandoned = map[string]*job{}, map[string]Seeding{}
	}
	ctx, cancel := context.WithCancel(context.Background())
	all.jobs[resource], j.cancel = j, cancel
	report := func(change func(*Seeding)) {
		all.mu.Lock()
		defer all.mu.Unlock()
		change(&j.Seeding)
	}
	go func() {
		defer close(j.ended)
		defer cancel()
		err := fetch(ctx, report)
		report(func(*Seeding) { j.finish(err) })
	}()
}

func (j *job) finish(err error) {
	switch {
	case !IsRunning(j.Seeding): // a monitor has installed it already
	case err == nil:
		j.Stage = StageReady
	default:
		j.fail(err)
	}
}

func (j *job) fail(err error) {
	if j.Size > 0 { // the copying had begun, and so has loaded the primary
		j.pause = min(2*j.pause, maxPause)
	}
	j.Stage, j.Old, j.Error, j.next = StageFailed, "", err.Error(), time.Now().Add(j.pause)
}

// update changes a resource's job, if there is one. The receiver may be nil, as it is outside a daemon.
func (all *Jobs) update(resource string, change func(*job)) {
	if all == nil {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if j := all.jobs[resource]; j != nil {
		change(j)
	}
}

// outcome returns the latest seeding, even if it was abandoned.
func (all *Jobs) outcome(resource string) Seeding {
	all.mu.Lock()
	defer all.mu.Unlock()
	if j := all.jobs[resource]; j != nil {
		return j.Seeding
	}
	return all.abandoned[resource]
}

// abandon ends a seeding, and keeps only its outcome.
func (all *Jobs) abandon(resource, why string) {
	all.mu.Lock()
	j := all.jobs[resource]
	switch {
	case j == nil:
	case j.Stage == StageFailed:
		all.abandoned[resource] = j.Seeding
	default:
		all.abandoned[resource] = Seeding{Error: cmp.Or(j.Error, why)}
	}
	delete(all.jobs, resource)
	all.mu.Unlock()
	if j != nil {
		j.end()
	}
}

// AbandonAll ends all seedings, and forgets them.
func (all *Jobs) AbandonAll() {
	all.mu.Lock()
	jobs := all.jobs
	all.jobs = nil
	all.mu.Unlock()
	for _, j := range jobs {
		j.end()
	}
}

// end cancels the job and waits for it, but not for ever, since a disk may hang.
func (j *job) end() {
	j.cancel()
	select {
	case <-j.ended:
	case <-time.After(timing.KillGrace):
	}
}
