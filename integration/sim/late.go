package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// lateOrder delays the order to start a service on a machine. Meanwhile the machine is lost and the
// service starts elsewhere. Then the machine comes back, with the same daemon, and gets a
// lease again. Only now the old order arrives: the machine must not follow it.
func (c *cluster) lateOrder(ctx context.Context) bool {
	dc, kept, away := c.split()
	if dc == nil {
		return false
	}
	late := append(kept, away...)[0]
	i := slices.IndexFunc(c.services, func(s service) bool { return s.kind == address && !slices.Contains(c.world.where(s.id), late.name) })
	if i < 0 {
		return false
	}
	defer c.pauseClients()()
	// Only one message of orders is on its way to a machine. It must have the start, so there must be nothing to stop there.
	defer c.want(ctx, c.services[i].id, "")
	if c.ban(ctx, ".", late.name) != nil {
		return false
	}
	time.Sleep(500 * time.Millisecond)
	release := c.net.Hold(dc.addr(), late.addr())
	defer release()
	if c.ban(ctx, "!^"+c.services[i].id+"$", late.name) != nil || c.want(ctx, c.services[i].id, late.name) != nil {
		return false
	}
	time.Sleep(time.Duration(50+c.rng.IntN(100)) * time.Millisecond)
	c.net.Isolate(late.addr())
	arrive := c.net.HoldOpen(dc.addr(), late.addr()) // the machine comes back only when new streams pass
	release()
	time.Sleep(c.timing.DetectWithin + c.timing.GiveUp)
	c.ban(ctx, ".", late.name)
	time.Sleep(time.Duration(100+c.rng.IntN(200)) * time.Millisecond)
	c.net.HealAll()
	c.until(3*time.Second, func() bool { d := late.up(); return d == nil || d.LeaseRemaining() > 0 })
	arrive()
	time.Sleep(100 * time.Millisecond)
	return true
}

// want makes a resource run on one machine, or lets it run on any with "".
func (c *cluster) want(ctx context.Context, rsc, on string) error {
	op := command.Op{Kind: cib.OpReplace, Section: "constraints", Data: c.constraints()}
	if on != "" {
		op = command.Op{Kind: cib.OpModify, Section: "constraints", AllowCreate: true, Data: `<constraints><rsc_location id="here" rsc="` + rsc + `" node="` + on + `" score="INFINITY"/></constraints>`}
	}
	return c.change(ctx, op)
}

// ban keeps the resources that match a pattern off a machine, in place of an earlier ban.
func (c *cluster) ban(ctx context.Context, pattern, on string) error {
	return c.change(ctx, command.Op{Kind: cib.OpModify, Section: "constraints", AllowCreate: true,
		Data: `<constraints><rsc_location id="off" rsc-pattern="` + pattern + `" node="` + on + `" score="-INFINITY"/></constraints>`})
}

// change changes the CIB through the DC.
func (c *cluster) change(ctx context.Context, ops ...command.Op) error {
	var d *daemon
	if dc := c.dc(); dc != nil {
		d = dc.up()
	}
	if d == nil {
		return errors.New("no DC")
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	reply, err := d.Store().Propose(ctx, command.Entry{
		Kind: command.KindCIB, Time: time.Now(), User: "admin", Client: "sim", Origin: "sim", Change: &command.Change{Ops: ops},
	})
	if err != nil {
		return err
	}
	return reply.Err()
}
