package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"systole/crm/consensus/lease"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// peer is another cluster manager, as its packages install it. It runs only on the machines of the lab and ends with
// them.
type peer struct {
	name     string
	nodes    int
	programs []string  // what it needs
	packages string    // the packages with these programs
	slow     bool      // an outage takes seconds, so a quarter of the trials is enough
	tools    bool      // it has our commands
	crashes  crashMark // if set, the faults are those of [deadlines]

	// install writes a node's configuration; it is called before each boot.
	install func(n *netlab.Node, all []*netlab.Node) error
	// start starts the daemons on a node with power.
	start step
	// configure is called once, when all nodes have started.
	configure step
	// members counts the nodes that are members, as one of them sees it; nil if the program does not say.
	members func(context.Context, *netlab.Node) (int, error)
	// leave makes the address move away from a node; back lets it return.
	leave, back step
	// stop ends the daemons in good order.
	stop step
}

// setting says how the timers of a peer are set.
type setting int

const (
	byDefault setting = iota
	fast
)

// compare measures an address without a web server, on three nodes and on pairs: first with Systole, by default and with
// its fastest setting, then with the others.
func compare(ctx context.Context, out io.Writer, so nscluster.Options, o Options) error {
	var clusters []ours
	var peers []peer
	usual, fastest := o.DetectWithin, lease.MinDetectWithin
	if !o.Pairs {
		clusters = []ours{{nodes: 3, detectWithin: usual}, {nodes: 3, detectWithin: fastest}}
		peers = []peer{keepalived(3, fast), pacemaker(3, fast), pacemaker(3, byDefault)}
	}
	clusters = append(clusters, ours{nodes: 2, detectWithin: usual}, ours{nodes: 2, detectWithin: fastest}, ours{nodes: 2, detectWithin: usual, fenced: true})
	peers = append(peers, keepalived(2, fast), keepalived(2, byDefault), pacemaker(2, fast), pacemaker(2, byDefault))
	if o.Fencing {
		clusters = nil
		peers = nil
	}
	mark := crashMark(filepath.Join(so.Dir, "crashed"))
	for _, nodes := range []int{3, 2} {
		if nodes == 2 || !o.Pairs {
			clusters = append(clusters, ours{nodes: nodes, detectWithin: usual, fenced: true, crashes: mark})
			peers = append(peers, fencingPacemaker(nodes, mark))
		}
	}
	if err := installDevice(filepath.Join(so.Dir, "sbin"), mark); err != nil {
		return err
	}
	dir := so.Dir
	for i, u := range clusters {
		so.Dir, u.warm = filepath.Join(dir, fmt.Sprint(i)), true
		if err := u.run(ctx, out, so, o); err != nil {
			return err
		}
	}
	for i, p := range peers {
		if missing := p.missing(); missing != "" {
			fmt.Fprintf(out, "%s\nnot measured: %s is not installed; remedy: apt-get install %s\n", p.name, missing, p.packages)
			continue
		}
		if err := p.run(ctx, out, filepath.Join(dir, fmt.Sprint("peer", i)), so.Web, o); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// missing returns the first program that is not installed.
func (p peer) missing() string {
	for _, program := range p.programs {
		if _, err := exec.LookPath(program); err != nil {
			return program
		}
	}
	return ""
}

func (p peer) run(ctx context.Context, out io.Writer, dir string, web nscluster.Web, o Options) error {
	lab, err := netlab.New(dir)
	if err != nil {
		return err
	}
	defer lab.Close()
	s := &site{client: nscluster.NewClient()}
	s.tool = func(ctx context.Context, n *netlab.Node, argv []string) error {
		_, err := n.Run(ctx, nil, argv...)
		return err
	}
	for i := range p.nodes {
		n, err := lab.Add(string(rune('a'+i)), i+1)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, n)
	}
	s.wire = lab.NewWire(nscluster.VIP.Addr())
	boot := func(ctx context.Context, n *netlab.Node) error {
		n.Binds = map[string]string{}
		if err := errors.Join(web.Install(n), p.install(n, s.nodes), n.Boot()); err != nil {
			return err
		}
		return errors.Join(web.Serve(n), p.start(ctx, n))
	}
	for _, n := range s.nodes {
		if err := boot(ctx, n); err != nil {
			return err
		}
	}
	s.settled = func(ctx context.Context) error { return p.await(ctx, s.nodes...) }
	if err := s.settled(ctx); err != nil {
		return err
	}
	if p.configure != nil {
		if err := p.configure(ctx, s.nodes[0]); err != nil {
			return err
		}
	}
	fmt.Fprintln(out, p.name)
	if p.tools {
		if err := tools(ctx, out, func(ctx context.Context, argv []string) error { return s.tool(ctx, s.nodes[0], argv) }); err != nil {
			return err
		}
	}
	if p.slow {
		o.Trials = max(1, o.Trials/4)
	}
	causes := []cause{{"power loss", nil, cut, boot, true}, {"planned move", nil, p.leave, p.back, true}}
	if p.nodes == 2 {
		causes = s.ofAPair(machines{boot, inTurn(p.stop, cut), func(ctx context.Context, n *netlab.Node) error { return p.await(ctx, n) }})
	}
	if p.crashes != "" {
		causes = p.deadlines(s, boot)
	}
	return s.measure(ctx, out, o, causes)
}

// await waits until each of these nodes sees as many members as they are.
func (p peer) await(ctx context.Context, nodes ...*netlab.Node) error {
	if p.members == nil {
		time.Sleep(time.Duration(len(nodes)) * time.Second / 3)
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 6*waitTimeout, fmt.Errorf("there were not %d members within %v", len(nodes), 6*waitTimeout))
	defer cancel()
	for _, n := range nodes {
		var count int
		var err error
		complete := func() bool {
			count, err = p.members(ctx, n)
			return err == nil && count == len(nodes)
		}
		if !waittest.Until(ctx, 100*time.Millisecond, complete) {
			return fmt.Errorf("%w: %s sees %d, %v", context.Cause(ctx), n.Name, count, err)
		}
	}
	return nil
}

// terminate returns the step that ends a program in good order.
func terminate(program string) step {
	return func(ctx context.Context, n *netlab.Node) error {
		if _, err := n.KillAll(program, syscall.SIGTERM); err != nil {
			return err
		}
		return n.AwaitExit(ctx, program)
	}
}

// private replaces a directory of this machine with an own one on a node. The directory must exist.
func private(n *netlab.Node, target, name string) (string, error) {
	if _, err := os.Stat(target); err != nil {
		return "", err
	}
	dir := filepath.Join(n.Dir, name)
	n.Binds[target] = dir
	return dir, os.MkdirAll(dir, 0o755)
}
