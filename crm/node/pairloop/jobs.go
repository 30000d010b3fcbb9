package pairloop

import (
	"context"
	"sync"
	"time"

	"systole/crm/consensus/wake"
)

// jobs runs the slow work of the loop in named goroutines. Only the loop's goroutine starts and ends them.
type jobs struct {
	life    context.Context
	running map[string]context.CancelFunc
	wait    sync.WaitGroup
}

// ensure starts the job when wanted becomes true, and cancels it when wanted becomes false. It never repeats a job that has
// returned while it is still wanted.
func (j *jobs) ensure(name string, wanted bool, run func(context.Context)) {
	switch _, started := j.running[name]; {
	case !wanted:
		j.end(name)
	case !started:
		ctx, cancel := context.WithCancel(j.life)
		j.running[name] = cancel
		j.wait.Go(func() { run(ctx) })
	}
}

// end cancels a job, and does not wait for it.
func (j *jobs) end(name string) {
	if cancel, started := j.running[name]; started {
		cancel()
		delete(j.running, name)
	}
}

// retryAfter is the pause after a step has failed.
const retryAfter = time.Second

// retry repeats a step until it succeeds, and says whether it has.
func (p *Loop) retry(ctx context.Context, what string, step func() error) bool {
	lastErr := ""
	return wake.Until(ctx, retryAfter, func() bool {
		err := step()
		if err != nil && ctx.Err() == nil && err.Error() != lastErr {
			lastErr = err.Error()
			p.cfg.Log.Error(what+" failed; retrying", "err", err)
		}
		return err == nil
	})
}
