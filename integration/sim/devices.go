package sim

import (
	"context"
	"time"

	"systole/crm/fencing"
	"systole/resources"
)

// deviceFaults says how fencing devices misbehave now. The zero value is a perfect device.
type deviceFaults struct {
	fails float64       // how often fencing fails, 0 … 1
	slow  time.Duration // the longest it takes
	late  time.Duration // how long after the power cut the device answers
}

// deviceTime is how long a perfect device takes.
const deviceTime = 100 * time.Millisecond

// fencer calls the fencing devices for a machine.
type fencer struct{ w *world }

// Fence implements node.Fencer: it cuts the target's power, and gives it back for a reboot.
func (f fencer) Fence(ctx context.Context, c fencing.Call) resources.Result {
	w := f.w
	switch c.Action {
	case "off", "reboot":
	case "status":
		w.mu.Lock()
		defer w.mu.Unlock()
		if m := w.machines[c.Target]; m == nil || !m.on {
			return resources.Result{Code: 2} // off (fence agent API)
		}
		return resources.Result{}
	default:
		return resources.Result{}
	}
	w.mu.Lock()
	faults := w.fence
	failed := w.rng.Float64() < faults.fails
	took := deviceTime + time.Duration(w.rng.Int64N(int64(faults.slow)+1))
	target := w.machines[c.Target]
	w.mu.Unlock()
	select {
	case <-time.After(took):
	case <-ctx.Done():
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
	}
	if failed || target == nil {
		w.note("fencing failed")
		return resources.Result{Code: resources.ErrGeneric, Reason: "the device does not answer"}
	}
	w.trace.add(c.Target, "fenced")
	w.note("fenced")
	target.powerOff()
	time.Sleep(faults.late)
	if c.Action == "reboot" {
		target.comeBack(time.Now().Add(2 * time.Second))
	}
	return resources.Result{}
}
