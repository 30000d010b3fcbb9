package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/integration/sim/fabric"
)

// This file breaks machines by half: they go on running, but a part of their network or their disk does not work.

// The defects of a disk. They have the type of the network's, so that one list has all.
const (
	diskErrors fabric.Defect = "disk errors"
	diskFull   fabric.Defect = "disk full"
	diskHangs  fabric.Defect = "disk hangs"
)

var (
	networkDefects = []fabric.Defect{
		fabric.NoDatagramsIn, fabric.NoDatagramsOut, fabric.NoStreamsIn, fabric.NoStreamsOut, fabric.NoStreams,
		fabric.NothingIn, fabric.NothingOut, fabric.Unplugged, fabric.SmallPackets,
	}
	diskDefects = []fabric.Defect{diskErrors, diskFull, diskHangs}
	defects     = slices.Concat(networkDefects, diskDefects)

	writeErrors = map[fabric.Defect]error{diskErrors: syscall.EIO, diskFull: store.ErrFull}
)

// impair gives the machine a defect in place of the one it had, or repairs it with "". The defect outlasts a reboot.
func (m *machine) impair(d fabric.Defect, on fabric.Link) {
	if d != "" {
		m.c.trace.add(m.name, "defect: %s, link %d", d, on)
	}
	m.mu.Lock()
	m.defect = d
	m.mu.Unlock()
	m.spoilDisk()
	m.c.net.ImpairLink(m.addr(), on, d)
}

// spoilDisk makes the disk behave as the defect says, but only under a daemon: one that cannot start would simply be off.
func (m *machine) spoilDisk() {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.defect
	if m.daemon == nil {
		d = ""
	}
	m.disk.Fail(writeErrors[d])
	m.disk.Hang(d == diskHangs)
}

func (m *machine) stalls() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.defect == diskHangs
}

// repair ends the defects of all machines.
func (c *cluster) repair() {
	c.plugAll()
	for _, n := range c.members() {
		c.machines[n].impair("", fabric.AllLinks)
	}
}

// reboot cuts the power of machines. Each is back within two seconds.
func (c *cluster) reboot(names ...string) {
	for _, n := range names {
		c.machines[n].powerOff()
		c.machines[n].comeBack(time.Now().Add(time.Duration(c.rng.IntN(2000)) * time.Millisecond))
	}
}

// draw returns one of several values at random.
func draw[T any](c *cluster, of []T) T { return of[c.rng.IntN(len(of))] }

// minority returns as many machines as the cluster can do without; one of a pair. With withDC the first one is the DC; otherwise none is.
func (c *cluster) minority(withDC bool) (out []*machine) {
	dc := c.dc()
	if withDC && dc != nil {
		out = append(out, dc)
	}
	for _, i := range c.rng.Perm(len(c.names())) {
		if m := c.machines[c.names()[i]]; m != dc {
			out = append(out, m)
		}
	}
	return out[:max(1, (len(c.names())-1)/2)]
}

// onset says when a defect begins.
type onset string

const (
	atWork    onset = "at work"
	atBoot    onset = "with the boot of the machine"
	atAllBoot onset = "with the boot of all machines"
)

var onsets = []onset{atWork, atWork, atBoot, atAllBoot}

// lastingDefects is the story of machines that stay half-broken: the first of a minority gets the defect, the others any. The
// rest are a healthy majority, so the site must run.
func lastingDefects(defect fabric.Defect, withDC bool, when onset) story {
	return func(c *cluster, ctx context.Context) {
		victims := c.minority(withDC)
		if when == atAllBoot {
			c.reboot(c.names()...)
		}
		for i, m := range victims {
			if when == atBoot {
				c.reboot(m.name)
			}
			if i == 0 {
				m.impair(defect, fabric.AllLinks)
			} else {
				m.impair(draw(c, defects), fabric.AllLinks)
			}
		}
		despite := fmt.Sprintf("%s has the defect %q %s", victims[0].name, defect, when)
		c.mustWork(ctx, despite)
		time.Sleep(time.Duration(c.rng.IntN(6000)) * time.Millisecond) // a machine that was fenced comes back
		c.mustWork(ctx, despite+", for a while")
	}
}

// electedWithDefect is the story of a machine that gets a defect and is then elected, over the connections that it has kept from an
// earlier term. One voter reboots meanwhile, so the machine has no connection to it. It needs three machines.
func electedWithDefect(defect fabric.Defect) story {
	return func(c *cluster, ctx context.Context) {
		victim := c.dc()
		victim.up().Store().HandOver(ctx)
		c.calm(ctx)
		dc := c.dc()
		if dc == victim {
			c.fail("%s cannot hand over the DC role: %s", dc.name, c.describe())
			return
		}
		for _, m := range c.everybody() {
			if m != dc && m != victim {
				m.powerOff()
				m.comeBack(time.Now().Add(2 * time.Second))
			}
		}
		victim.impair(defect, fabric.AllLinks)
		dc.up().Store().HandOver(ctx) // most defects make this fail, and the site must run then too
		c.mustWork(ctx, fmt.Sprintf("%s was to become DC with the defect %q", victim.name, defect))
	}
}

// worksWithin is how long broken machines may keep a healthy majority from working (docs/safety.md). It uses none of the
// product's times, so that they cannot move it.
const worksWithin = 45 * time.Second

// mustWork is the liveness check. Within worksWithin and the ride-out, the cluster must commit a change that is larger than a packet, run all
// services, and start them again after a crash.
func (c *cluster) mustWork(ctx context.Context, despite string) {
	if c.failed() {
		return
	}
	began := time.Now()
	limit := worksWithin + c.rideOut
	if c.rideOut > 0 && slices.ContainsFunc(c.everybody(), (*machine).stalls) {
		limit += lease.Stretch(diskTimeout)
	}
	within := func(cond func() bool) bool { return c.until(limit-time.Since(began), cond) }
	large := command.Op{Kind: cib.OpModify, Section: "crm_config", AllowCreate: true, Data: fmt.Sprintf(
		`<cluster_property_set id="note"><nvpair id="note-text" name="note" value="%d%s"/></cluster_property_set>`, began.UnixNano(), strings.Repeat("x", 4000))}
	if within(func() bool { return c.change(ctx, large) == nil }) && within(c.served) {
		c.world.crash()
		if within(c.served) {
			c.world.note(fmt.Sprintf("worked within %2.0f s", (time.Since(began).Truncate(5*time.Second) + 5*time.Second).Seconds()))
			return
		}
	}
	c.fail("%s, and the cluster does not work within %v: %s", despite, limit, c.describe())
}

// crash ends all addresses and mounts behind the cluster's back.
func (w *world) crash() {
	w.trace.add("", "all addresses and disks crash")
	w.mu.Lock()
	defer w.mu.Unlock()
	for t, on := range w.uses {
		if t.kind == address || t.kind == disk {
			clear(on)
		}
	}
}

// undisturbed does something that must cost no machine its lease.
func (c *cluster) undisturbed(despite string, do func()) {
	done := make(chan struct{})
	go func() { defer close(done); do() }()
	for {
		select {
		case <-done:
			return
		case <-time.After(5 * time.Millisecond):
		}
		for _, n := range c.names() {
			if d := c.machines[n].up(); !c.failed() && (d == nil || d.LeaseRemaining() == 0) {
				c.fail("%s, and %s has lost its lease", despite, n)
			}
		}
	}
}
