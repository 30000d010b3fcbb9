package agents

import (
	"context"
	"fmt"
	"time"

	"systole/agents/entrance"
	"systole/agents/internal/drain"
	"systole/agents/ipvs/control"
	"systole/agents/vip"
	"systole/resources"
)

// This file carries out the orders of the entrance agent, which keeps clients away while a service moves. An order makes this
// node's IPVS load balancers hold back or admit new connections, or waits for open connections to end.

// Obey returns when the order has been carried out, or when its time is up.
func (r *Registry) Obey(ctx context.Context, o entrance.Order) error { return r.cfg.execute(ctx, o) }

// HasWaitingVisitors reports whether this node still has to pass visitors on to the next owner of an address.
func (r *Registry) HasWaitingVisitors() bool { return r.cfg.waiting.HasVisitors() }

func (cfg Config) execute(ctx context.Context, o entrance.Order) error {
	d := drain.Drain{Addr: o.Address, Log: cfg.Log, Urgent: func() bool { return false }}
	switch o.Step {
	case entrance.Hold:
		cfg.waiting.Collect(o.Address)
		return control.AskAll(ctx, cfg.tmp(), control.Request{Do: control.Hold, Address: o.Address})
	case entrance.Admit:
		if err := control.AskAll(ctx, cfg.tmp(), control.Request{Do: control.Admit, Address: o.Address}); err != nil {
			return err
		}
		if visitors := cfg.waiting.Take(o.Address); len(visitors) > 0 && cfg.Visitors != nil {
			back := entrance.Order{Step: entrance.Return, Address: o.Address, Within: o.Within, Visitors: visitors}
			go cfg.askForReturn(context.WithoutCancel(ctx), back) // the entrance's start does not wait for it
		}
	case entrance.Return:
		return vip.Return(o.Address, o.Visitors)
	case entrance.Finish:
		d.Await(ctx, drain.Until(time.Now().Add(o.Within)))
	case entrance.Leave:
		d.Urgent = func() bool { return resources.OccasionOf(ctx) == resources.Urgent }
		release := d.Finish(ctx, drain.Until(time.Now().Add(o.Within)))
		release()
	default:
		return fmt.Errorf("unknown step %q", o.Step)
	}
	return nil
}

func (cfg Config) askForReturn(ctx context.Context, o entrance.Order) {
	if err := cfg.Visitors(ctx, o); err != nil {
		cfg.Log.Info("waiting visitors are served only when they try again", "vip", o.Address, "err", err)
	}
}

// entrances returns the entrance agent. Without a daemon to send them to other nodes, its orders reach only this machine.
func (cfg Config) entrances() entrance.Agent {
	a := entrance.Agent{Dir: cfg.tmp(), Send: cfg.Visitors, Log: cfg.Log}
	if a.Send == nil {
		a.Send = cfg.execute
	}
	return a
}
