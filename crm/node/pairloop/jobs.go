package pairloop

import (
	"context"
	"sync"
	"time"

	"systole/crm/consensus/wake"
)

// This file runs the slow work of the pair's loop in the background, because the loop itself must never wait. In each
// step the loop says which jobs it wants, and jobs starts or cancels goroutines to match.

// jobs is a set of named goroutines. Only the loop's goroutine starts and ends them.
type jobs struct {
	life    context.Context               // ends with the loop
	running map[string]context.CancelFunc // by name; a job that has returned stays here until it is ended
	wait    sync.WaitGroup
}

// ensure starts the job when wanted becomes true, and cancels it when wanted becomes false. It never repeats a job that
// has returned while it is still wanted.
func (j *jobs) ensure(name string, wanted bool, run func(context.Context)) {
	if !wanted {
		j.end(name)
	} else if _, started := j.running[name]; !started {
		j.restart(name, run)
	}
}

// restart starts a job, and cancels an earlier one of that name.
func (j *jobs) restart(name string, run func(context.Context)) {
	j.end(name)
	ctx, cancel := context.WithCancel(j.life)
	j.running[name] = cancel
	j.wait.Go(func() { run(ctx) })
}

// end cancels a job, and does not wait for it.
func (j *jobs) end(name string) {
	if cancel, started := j.running[name]; started {
		cancel()
		delete(j.running, name)
	}
}

// retryAfter is the pause after an attempt has failed.
const retryAfter = time.Second

// retry repeats an attempt until it succeeds or ctx ends, and says whether it has succeeded. It logs an error only if
// it differs from the last one.
func (p *Loop) retry(ctx context.Context, what string, attempt func() error) bool {
	lastErr := ""
	return wake.Until(ctx, retryAfter, func() bool {
		err := attempt()
		if err != nil && ctx.Err() == nil && err.Error() != lastErr {
			lastErr = err.Error()
			p.cfg.Log.Error(what+" failed; retrying", "err", err)
		}
		return err == nil
	})
}
