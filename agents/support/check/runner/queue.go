package runner

import (
	"context"
	"time"

	"systole/agents/support/check"
	"systole/agents/support/check/probe"
)

// job is one distinct check, owned by Run's goroutine. It is in the jobQueue unless it waits for room in its pool.
type job struct {
	check         check.Check
	probe         probe.Prober
	state         *check.State
	subscriptions []*Subscription

	at     time.Time // when to probe next; during a probe, when that counts as failed
	index  int       // its position in the jobQueue
	began  time.Time
	cancel context.CancelFunc // cancels the running probe; nil if there is none
	late   bool               // the running probe has been counted as failed
}

// unused reports whether the job has no subscribers left.
func (j *job) unused() bool { return len(j.subscriptions) == 0 }

// jobQueue is a heap of jobs, the next one first.
type jobQueue []*job

func (t jobQueue) Len() int           { return len(t) }
func (t jobQueue) Less(i, j int) bool { return t[i].at.Before(t[j].at) }

func (t jobQueue) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].index, t[j].index = i, j
}

func (t *jobQueue) Push(x any) {
	j := x.(*job)
	j.index = len(*t)
	*t = append(*t, j)
}

func (t *jobQueue) Pop() any {
	old := *t
	j := old[len(old)-1]
	old[len(old)-1] = nil
	*t = old[:len(old)-1]
	return j
}
