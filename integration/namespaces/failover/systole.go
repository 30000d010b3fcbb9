package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"systole/crm/control/pair"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// ours is a Systole cluster with an address and a web server.
type ours struct {
	nodes        int
	detectWithin time.Duration
	warm         bool      // the web server runs on every node, and only the address moves
	fenced       bool      // it has the stand-in device; a pair without one takes addresses without proof
	crashes      crashMark // if set, the faults are those of [deadlines]

	*nscluster.Cluster
	web      nscluster.Web
	resource string // the resource with the address
}

// withDevice makes a cluster fence. The client's address is a pair's tie-breaker, as a gateway would be.
func withDevice(nodes int) string {
	return fmt.Sprintf("primitive fence stonith:%s params pcmk_host_list=%q\nproperty stonith-enabled=true two-node-tiebreaker=%s\n",
		deviceAgent, hostList(nodes), netlab.ClientPrefix.Addr())
}

func hostList(nodes int) string { return strings.Join([]string{"a", "b", "c"}[:nodes], " ") }

func (u ours) run(ctx context.Context, out io.Writer, so nscluster.Options, o Options) error {
	so.Nodes, so.DetectWithin = u.nodes, u.detectWithin
	c, err := nscluster.Start(ctx, so)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	u.Cluster, u.web, u.resource = c, so.Web, nscluster.Group
	s := &site{wire: c.Wire, client: c.Client, nodes: c.Nodes, marks: c.MarksSince, settled: c.AwaitOnline}
	s.tool = func(ctx context.Context, n *netlab.Node, argv []string) error {
		_, err := c.Tool(ctx, n, argv[0], argv[1:]...)
		return err
	}
	name, text, causes := "Systole", c.GroupText(), u.causes()
	if u.warm {
		u.resource = nscluster.Address
		text, causes = c.AddressText(), u.losses()
		for _, n := range c.Nodes {
			if err := so.Web.Serve(n); err != nil {
				return err
			}
		}
	}
	more := ""
	if u.nodes == 2 {
		name, more, causes = "Systole, a pair, two-node-takeover=addresses", nscluster.TakeAddresses, s.ofAPair(machines{u.boot, c.ShutDown, u.alone})
	}
	if u.fenced {
		if u.nodes == 2 {
			name = "Systole, a pair with a tie-breaker"
		}
		name += fmt.Sprintf(", fencing in %v", deviceTakes)
		more = withDevice(u.nodes)
	}
	if u.crashes != "" {
		causes = s.deadlines(u.crashes, u.moveEarly, u.boot)
	}
	if err := c.Configure(ctx, text+more); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s, detect-within %v\n", name, u.detectWithin)
	if u.warm && u.nodes > 2 && !u.fenced {
		if err := tools(ctx, out, func(ctx context.Context, argv []string) error { return s.tool(ctx, c.Nodes[0], argv) }); err != nil {
			return err
		}
	}
	if err := s.measure(ctx, out, o, causes); err != nil {
		return err
	}
	if v := c.Wire.Violations(); len(v) > 0 {
		return fmt.Errorf("SAFETY: two nodes answered for the address:\n  %s", strings.Join(v, "\n  "))
	}
	return nil
}

// losses are the faults that are also used for the other cluster managers.
func (u *ours) losses() []cause {
	return []cause{
		{"power loss of a follower", u.place(false), cut, u.boot, true},
		{"power loss of the DC", u.place(true), cut, u.boot, true},
		{"planned move", nil, u.crm("standby"), u.crm("online"), true},
	}
}

// alone waits until a machine of a pair goes on without its peer.
func (u *ours) alone(ctx context.Context, n *netlab.Node) error {
	return u.AwaitPair(ctx, n, pair.ShownAlone, pair.ShownProvisional)
}

func (u *ours) causes() []cause {
	return append(u.losses(),
		cause{"link cut of a follower", u.place(false),
			func(_ context.Context, n *netlab.Node) error { return n.Cut(netlab.Both) },
			func(_ context.Context, n *netlab.Node) error { return n.Reconnect() }, true},
		cause{"web server killed", nil, func(_ context.Context, n *netlab.Node) error { return u.KillWeb(n) }, nothing, false})
}

func (u *ours) boot(_ context.Context, n *netlab.Node) error {
	if err := u.Boot(n); err != nil || !u.warm {
		return err
	}
	return u.web.Serve(n)
}

func (u *ours) crm(verb string) step {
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
