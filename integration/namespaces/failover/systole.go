package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/stage"
)

// ours is the Systole cluster that is measured.
type ours struct {
	*stage.Cluster
	web      stage.Web
	resource string // the resource with the address
	warm     bool   // the web server runs on every node, and only the address moves
}

// systole measures a cluster with an address and a web server. If warm is true, the web server runs on all nodes and
// only the address moves.
func systole(ctx context.Context, out io.Writer, so stage.Options, o Options, warm bool) error {
	so.DetectWithin = o.DetectWithin
	c, err := stage.Start(ctx, so)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	u := ours{c, so.Web, stage.Group, warm}
	text, causes := c.GroupText(), u.causes()
	if warm {
		u.resource = stage.Address
		text, causes = c.AddressText(), u.losses()
		for _, n := range c.Nodes {
			if err := so.Web.Serve(n); err != nil {
				return err
			}
		}
	}
	name := "Systole"
	if len(c.Nodes) == 2 {
		name, text, causes = "Systole, a pair", text+"property two-node-takeover=addresses\n", u.ofAPair()
	}
	if err := c.Configure(ctx, text); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s, detect-within %v\n", name, o.DetectWithin)
	if warm && len(c.Nodes) > 2 {
		if err := tools(ctx, out, func(ctx context.Context, argv []string) error {
			_, err := c.Tool(ctx, c.Nodes[0], argv[0], argv[1:]...)
			return err
		}); err != nil {
			return err
		}
	}
	s := &site{wire: c.Wire, client: c.Client, nodes: c.Nodes, marks: c.MarksSince, settled: c.AwaitOnline}
	if err := s.measure(ctx, out, o, causes); err != nil {
		return err
	}
	if v := c.Wire.Violations(); len(v) > 0 {
		return fmt.Errorf("two nodes answered for the address:\n  %s", strings.Join(v, "\n  "))
	}
	return nil
}

// losses are the faults that are also used for the other cluster managers.
func (u *ours) losses() []cause {
	cut := func(_ context.Context, n *netlab.Node) error { n.PowerCut(); return nil }
	return []cause{
		{"power loss of a follower", u.place(false), cut, u.boot, true},
		{"power loss of the DC", u.place(true), cut, u.boot, true},
		{"planned move", nil, u.crm("standby"), u.crm("online"), true},
	}
}

// ofAPair are the faults of two machines without fencing. When the idle one dies, the outage is the time between two requests.
func (u *ours) ofAPair() []cause {
	idle := func(active *netlab.Node) *netlab.Node { return u.Nodes[1-slices.Index(u.Nodes, active)] }
	stop := func(ctx context.Context, n *netlab.Node) error {
		err := u.SignalDaemon(n, syscall.SIGTERM)
		for left := 1; err == nil && left > 0 && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			left, err = n.KillAll("systoled", 0)
		}
		n.PowerCut()
		return err
	}
	return []cause{
		{"power loss", nil, func(_ context.Context, n *netlab.Node) error { n.PowerCut(); return nil }, u.boot, true},
		{"power loss of the idle one", nil, func(_ context.Context, n *netlab.Node) error { idle(n).PowerCut(); time.Sleep(quiet); return nil },
			func(ctx context.Context, n *netlab.Node) error { return u.boot(ctx, idle(n)) }, false},
		{"orderly reboot", nil, stop, u.boot, true},
	}
}

func (u *ours) causes() []cause {
	nothing := func(context.Context, *netlab.Node) error { return nil }
	return append(u.losses(),
		cause{"link cut of a follower", u.place(false),
			func(_ context.Context, n *netlab.Node) error { return n.Cut(netlab.Both) },
			func(_ context.Context, n *netlab.Node) error { return n.Mend() }, true},
		cause{"web server killed", nil, func(_ context.Context, n *netlab.Node) error { return u.KillWeb(n) }, nothing, false})
}

func (u *ours) boot(_ context.Context, n *netlab.Node) error {
	if err := u.Boot(n); err != nil || !u.warm {
		return err
	}
	return u.web.Serve(n)
}

func (u *ours) crm(verb string) func(context.Context, *netlab.Node) error {
	return func(ctx context.Context, n *netlab.Node) error {
		_, err := u.Crm(ctx, n, "node", verb, n.Name)
		return err
	}
}

// place moves the service to the DC, or away from it.
func (u *ours) place(onDC bool) func(context.Context) error {
	return func(ctx context.Context) error {
		dc, active := u.DC(ctx), u.Owner()
		if dc == nil || active == nil {
			return errors.New("there is no DC, or no node has the address")
		}
		if onDC == (dc == active) {
			return nil
		}
		want := dc
		for _, n := range u.Nodes {
			if !onDC && n != dc {
				want = n
			}
		}
		if _, err := u.Crm(ctx, want, "-w", "resource", "move", u.resource, want.Name); err != nil {
			return err
		}
		_, err := u.Crm(ctx, want, "resource", "clear", u.resource)
		return err
	}
}
