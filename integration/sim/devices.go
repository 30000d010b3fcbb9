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
	start  startFault
}

// startFault is what a device does when it is to switch a machine on.
type startFault int

const (
	obeys startFault = iota
	refusesToStart
	waitsInVain // the machine stays off, as with a dead mainboard
)

// hypervisor is the device of virtual machines. Systole knows such agents by their names.
const hypervisor kind = "fence_virt_sim"

// device is a hypervisor in half of the runs with drawn faults. The stories expect that fencing starts a dead machine.
func (c *cluster) device() kind {
	if c.opts.story == nil && c.opts.Seed%4 >= 2 {
		return hypervisor
	}
	return device
}

const deviceMetadata = `<resource-agent name="fence_sim"><actions>
<action name="on"/><action name="off"/><action name="reboot"/><action name="status"/></actions></resource-agent>`

// powerStatus is what a device says when it is asked whether a machine is on.
type powerStatus int

const (
	truthful powerStatus = iota
	alwaysOn             // as after a crash of the kernel
	alwaysOff
)

// deviceTime is how long a perfect device takes.
const deviceTime = 100 * time.Millisecond

// bootTime is how long a machine needs after a device has switched it on.
const bootTime = 2 * time.Second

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
	case "metadata":
		return resources.Result{Stdout: []byte(deviceMetadata)}
	case "status":
		return w.powerStatus(c)
	case "on":
		return w.switchOn(ctx, c)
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
			target.comeBack(time.Now().Add(bootTime))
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

func (w *world) powerStatus(c fencing.Call) resources.Result {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.machines[c.Target]
	status := w.fence.status
	isProof := kind(c.Device.Agent) == hypervisor && c.Purpose() != fencing.Watching
	if isProof { // no cluster is safe from a lie here that no check has seen before
		status = truthful
	}
	if m == nil || status == alwaysOff || status == truthful && !m.on {
		return resources.Result{Code: 2} // off (fence agent API)
	}
	if isProof {
		m.foundOn = time.Now()
	}
	return resources.Result{}
}

func (w *world) switchOn(ctx context.Context, c fencing.Call) resources.Result {
	w.mu.Lock()
	m, fault := w.machines[c.Target], w.fence.start
	if m != nil && m.hibernated && c.Purpose() != fencing.Requested {
		w.fail(safety+"fencing has resumed the hibernated %s", m.name)
	}
	w.mu.Unlock()
	if fault == waitsInVain {
		<-ctx.Done()
	}
	if m == nil || fault != obeys {
		w.note("a fenced machine stayed off")
		return resources.Result{Code: resources.ErrGeneric, Reason: "the machine does not power on"}
	}
	if !m.isOn() {
		m.comeBack(time.Now().Add(bootTime))
	}
	return resources.Result{}
}

// fencingLasts covers a fencing with all its tries to switch the machine on.
const fencingLasts = 30 * time.Second

// hibernate stops a virtual machine until the administrator discards its saved state and boots it. It returns false during a
// fencing of that machine, which the manual calls unsafe.
func (m *machine) hibernate(until time.Time) bool {
	w := m.c.world
	w.mu.Lock()
	safe := time.Since(m.foundOn) > fencingLasts
	m.hibernated = safe
	w.mu.Unlock()
	if safe {
		m.comeBack(until)
		m.powerOff()
	}
	return safe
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
		w.fail(safety+"%s and %s have switched each other off", s.by.m.name, target.name)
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
