package fencing

import (
	"context"
	"sync"

	"systole/crm/consensus/wake"
	"systole/resources"
)

// Turns keeps each device within its pcmk_action_limit. All fencing goes through the DC, so one Turns there covers the whole
// cluster, whichever nodes run the device. The zero value is ready, and it is safe for concurrent use.
type Turns struct {
	mu    sync.Mutex
	busy  map[string]int // calls under way, by device
	freed wake.Bell      // rings when one of them ends
}

// Around returns a Runner whose calls wait for their turn. The wait does not count towards a call's timeout.
func (t *Turns) Around(run Runner) Runner {
	return func(ctx context.Context, c Call) (resources.Result, string) {
		if c.Action == actionMetadata || c.Purpose() == Restoring { // these are answered without the device
			return run(ctx, c)
		}
		if c.Device.corrected { // the turn may be held by an attempt that hangs on the wrong address
			return run(ctx, c)
		}
		for freed := t.take(c.Device); freed != nil; freed = t.take(c.Device) {
			select {
			case <-freed:
			case <-ctx.Done():
				return resources.Result{Status: resources.StatusCancelled, Reason: "the device was still busy with other actions"}, ""
			}
		}
		defer t.release(c.Device)
		return run(ctx, c)
	}
}

// take returns nil if the caller has got a turn, and otherwise what to wait for.
func (t *Turns) take(d Device) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.busy == nil {
		t.busy = map[string]int{}
	}
	if t.busy[d.ID] >= d.Limit() {
		return t.freed.Wait()
	}
	t.busy[d.ID]++
	return nil
}

func (t *Turns) release(d Device) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy[d.ID]--
	t.freed.Ring()
}
