package sim

import (
	"context"
	"math"
	"time"

	"systole/crm/control/fencing"
	"systole/resources"
)

// deviceFaults says how fencing devices misbehave now. The zero value is a perfect device.
type deviceFaults struct {
	fails  float64       // how often fencing fails, 0 … 1
	slow   time.Duration // the longest it takes
	lag    time.Duration // how long the power lasts after that; the command cannot be called back meanwhile
	late   time.Duration // how long after the power cut the device answers
	status powerStatus
}

// powerStatus is what a device says when it is asked whether a machine is on.
type powerStatus int

const (
	truthful powerStatus = iota
	alwaysOn             // as after a crash of the kernel
	alwaysOff
)

// deviceTime is how long a perfect device takes.
const deviceTime = 100 * time.Millisecond

// fencer calls the fencing devices for one run of a daemon.
type fencer struct {
	m            *machine
	started      time.Time
	detectWithin time.Duration
}

// Fence implements node.Fencer: it cuts the target's power, and gives it back for a reboot.
func (f fencer) Fence(ctx context.Context, c fencing.Call) resources.Result {
	w := f.m.c.world
	if !f.m.awake(ctx) {
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
	}
	switch c.Action {
	case "off", "reboot":
	case "status":
		w.mu.Lock()
		defer w.mu.Unlock()
		m := w.machines[c.Target]
		off := m == nil || !m.on
		if w.fence.status == alwaysOff || w.fence.status == truthful && off {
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
	shot := shot{by: f, began: time.Now(), parted: w.lastContact}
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
	answered := make(chan struct{})
	w.commands.Go(func() {
		defer close(answered)
		time.Sleep(faults.lag)
		w.hit(target, shot)
		target.powerOff()
		time.Sleep(faults.late)
		if c.Action == "reboot" {
			target.comeBack(time.Now().Add(2 * time.Second))
		}
	})
	if faults.lag == 0 { // this kind of device reports a success even to a caller that has given up
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-answered:
		return resources.Result{}
	case <-ctx.Done():
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
	}
}

func (w *world) setDevices(f deviceFaults) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fence = f
}

// shot is one attempt to fence.
type shot struct {
	by    fencer
	began time.Time
	// parted is when the two machines of a pair were last in contact.
	parted time.Time
}

// hit records that a device cuts a machine's power, and checks that the two of a pair do not switch each other off.
func (w *world) hit(target *machine, s shot) {
	w.trace.add(target.name, "fenced by %s", s.by.m.name)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count["fenced"]++
	target.shot, target.hitAt = s, time.Now()
	other := s.by.m.shot
	crossed := other.by.m == target && s.by.m.hitAt.After(s.began)
	switch {
	case !crossed || !target.c.paired():
	case inTurns(s, other):
		w.fail("%s and %s have switched each other off", s.by.m.name, target.name)
	default:
		w.count["two fenced each other outside the assumptions"]++
	}
}

// turnGap is the least time between the attempts of the two with the default delay.
const turnGap = 5 * time.Second * 2 / 3

// inTurns says whether the assumptions of claim 4 in crm/control/pair/DESIGN.md have held for two attempts that have just ended.
func inTurns(a, b shot) bool {
	restarted := a.by.started.After(a.parted) || b.by.started.After(b.parted)
	drift := time.Duration(math.Abs(a.by.m.rate-b.by.m.rate) * float64(a.began.Sub(a.parted)))
	quick := max(time.Since(a.began), a.by.m.hitAt.Sub(b.began))+drift < turnGap
	stood := a.by.m.dial.Load().woke.After(a.parted) || b.by.m.dial.Load().woke.After(b.parted)
	return quick && !stood && !restarted && a.by.detectWithin == b.by.detectWithin
}
