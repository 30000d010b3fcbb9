package fencing

import (
	"context"
	"sync"

	"systole/crm/consensus/wake"
	"systole/resources"
)

// Limiter keeps each device within its pcmk_action_limit. All fencing goes through the DC, so one Limiter there covers the whole
// cluster, whichever nodes run the device. Wrap every [Runner] with [Limiter.Around].
// The zero value is ready, and it is safe for concurrent use.
type Limiter struct {
	mu    sync.Mutex
	busy  map[string]int // calls under way, by device
	freed wake.Bell      // rings when one of them ends
}

// Around returns a Runner whose calls wait for a free slot. The wait does not count towards a call's timeout.
func (l *Limiter) Around(run Runner) Runner {
	return func(ctx context.Context, c Call) (resources.Result, string) {
		if c.Action == actionMetadata || c.Purpose() == Restoring { // these are answered without the device
			return run(ctx, c)
		}
		if c.Device.corrected { // the slot may be held by an attempt that hangs on the wrong address
			return run(ctx, c)
		}
		for freed := l.take(c.Device); freed != nil; freed = l.take(c.Device) {
			select {
			case <-freed:
			case <-ctx.Done():
				return resources.Result{Status: resources.StatusCancelled, Reason: "the device was still busy with other actions"}, ""
			}
		}
		defer l.release(c.Device)
		return run(ctx, c)
	}
}

// take returns nil if the caller has got a slot, and otherwise what to wait for.
func (l *Limiter) take(d Device) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy == nil {
		l.busy = map[string]int{}
	}
	if l.busy[d.ID] >= d.Limit() {
		return l.freed.Wait()
	}
	l.busy[d.ID]++
	return nil
}

func (l *Limiter) release(d Device) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy[d.ID]--
	l.freed.Ring()
}
