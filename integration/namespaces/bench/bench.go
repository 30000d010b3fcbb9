// Package bench measures on a real cluster in namespaces how long a command takes, how fast the resources of a dead
// node start elsewhere, how much CPU time an idle daemon needs, and how long three machines need from power-on
// until the web page is there. "make bench-load" runs it. It fails only if a figure is more than five times worse
// than its target.
package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// Options of [Run].
type Options struct {
	Resources int           // Dummy resources of the node that dies
	Calls     int           // of each tool
	Idle      time.Duration // how long the idle daemons are watched
	Native    bool          // only how fast such resources start, with the agent that is part of the daemon
	Pair      bool          // only the cold start and the idle daemons, of two machines that take addresses without proof
}

// slack is how many times worse than its target a figure may be on a busy machine.
const slack = 5

// waitTimeout is the longest time to wait for anything.
const waitTimeout = 60 * time.Second

// figure is one measured value with its target; both have the same unit.
type figure struct {
	what, unit    string
	value, target float64 // target 0: only to compare with
	atLeast       bool    // the target is a lower bound
}

func (f figure) bad() bool {
	if f.atLeast {
		return f.value < f.target/slack
	}
	return f.target > 0 && f.value > f.target*slack
}

func (f figure) String() string {
	target := ""
	if f.target > 0 {
		target = fmt.Sprintf("≤ %.0f %s", f.target, f.unit)
	}
	if f.atLeast {
		target = strings.Replace(target, "≤", "≥", 1)
	}
	return fmt.Sprintf("%s\t%.1f %s\t%s", f.what, f.value, f.unit, target)
}

// trial is one run with its results.
type trial struct {
	c       *nscluster.Cluster
	o       Options
	figures []figure
}

// Run measures everything and prints the table.
func Run(ctx context.Context, out io.Writer, so nscluster.Options, o Options) error {
	if o.Pair {
		so.Nodes = 2
	}
	c, err := nscluster.Start(ctx, so)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	watch, stop := context.WithCancel(ctx)
	defer stop()
	go c.Client.Run(watch)
	t := &trial{c: c, o: o}
	parts := []func(context.Context) error{t.coldStart, t.tools, t.load, t.idle, t.bareBeats, t.deadNode}
	if o.Native {
		parts = []func(context.Context) error{t.coldStart, t.load, t.deadNode}
	}
	if o.Pair {
		parts = []func(context.Context) error{t.takeAddresses, t.coldStart, t.idle}
	}
	for _, part := range parts {
		if err := part(ctx); err != nil {
			return err
		}
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	var bad []string
	for _, f := range t.figures {
		fmt.Fprintln(table, f)
		if f.bad() {
			bad = append(bad, f.what)
		}
	}
	table.Flush()
	if len(bad) > 0 {
		return fmt.Errorf("worse than %d times the target: %s", slack, strings.Join(bad, ", "))
	}
	return nil
}

func (t *trial) note(f figure) { t.figures = append(t.figures, f) }

func (t *trial) takeAddresses(ctx context.Context) error {
	return t.c.Configure(ctx, nscluster.TakeAddresses)
}

// coldStart cuts the power of all nodes of a serving cluster and switches them on together.
func (t *trial) coldStart(ctx context.Context) error {
	start := time.Now()
	if err := t.c.Configure(ctx, t.c.GroupText()); err != nil {
		return err
	}
	if !t.served(ctx, start) {
		return errors.New("the page was not served after the group was configured")
	}
	for _, n := range t.c.Nodes {
		n.PowerCut()
	}
	start = time.Now()
	for _, n := range t.c.Nodes {
		if err := t.c.Boot(n); err != nil {
			return err
		}
	}
	if !t.served(ctx, start) {
		return fmt.Errorf("the page was not served within %v after all nodes were switched on", waitTimeout)
	}
	t.note(figure{what: fmt.Sprintf("cold start of %d nodes to the page", len(t.c.Nodes)), unit: "ms", value: millis(time.Since(start)), target: 3000})
	return t.c.AwaitOnline(ctx)
}

func (t *trial) served(ctx context.Context, since time.Time) bool {
	return t.c.Client.Await(ctx, since, waitTimeout, func(string) bool { return true })
}

// tools measures commands that change the configuration, on the DC and on another node.
func (t *trial) tools(ctx context.Context) error {
	dc := t.c.DC(ctx)
	for _, n := range t.c.Nodes {
		where := "on " + n.Name
		if n == dc {
			where += ", the DC"
		}
		var took []time.Duration
		for i := range t.o.Calls {
			start := time.Now()
			if _, err := t.c.Tool(ctx, n, "crm_attribute", "--name", "bench", "--update", fmt.Sprint(i)); err != nil {
				return err
			}
			took = append(took, time.Since(start))
		}
		slices.Sort(took)
		t.note(figure{what: "crm_attribute, a process, " + where + " (median)", unit: "ms", value: millis(took[len(took)/2]), target: 15})
	}
	return nil
}

// victim is the node that will die: neither the DC nor the one that serves the page.
func (t *trial) victim(ctx context.Context) (*netlab.Node, error) {
	dc := t.c.DC(ctx)
	page, _ := t.c.Client.Last()
	for _, n := range t.c.Nodes {
		if n != dc && n.Name != page.Body {
			return n, nil
		}
	}
	return nil, errors.New("no node is free to die")
}

// load configures the Dummy resources, all on the victim. They are monitored seldom, because a process for each monitor would
// cost more than the idle daemons that are measured.
func (t *trial) load(ctx context.Context) error {
	victim, err := t.victim(ctx)
	if err != nil {
		return err
	}
	agent := "ocf:heartbeat:Dummy"
	if _, err := os.Stat("/usr/lib/ocf/resource.d/heartbeat/Dummy"); err != nil || t.o.Native {
		agent = "ocf:systole:Dummy"
	}
	var text strings.Builder
	for i := range t.o.Resources {
		fmt.Fprintf(&text, "primitive d%d %s op monitor interval=10min\nlocation on-d%d d%d 1000: %s\n", i, agent, i, i, victim.Name)
	}
	start := time.Now()
	if err := t.c.Configure(ctx, text.String()); err != nil {
		return err
	}
	return t.rate(ctx, "first starts of "+agent, start, waitTimeout)
}

// rate waits until all resources have started and notes how many started in a second.
func (t *trial) rate(ctx context.Context, what string, since time.Time, timeout time.Duration) error {
	for end := time.Now().Add(timeout); ; {
		count, first, last := t.c.StartsSince(since)
		if count >= t.o.Resources {
			t.note(figure{what: fmt.Sprintf("%s, %d", what, count), unit: "/s", value: float64(count) / last.Sub(first).Seconds(), target: 50, atLeast: true})
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s: %d of %d within %v", what, count, t.o.Resources, timeout)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// idle measures the daemons while nothing happens except heartbeats and the web server's monitor.
func (t *trial) idle(ctx context.Context) error {
	if _, err := t.c.Tool(ctx, t.c.Nodes[0], "crm_resource", "--wait"); err != nil {
		return err
	}
	before := map[*netlab.Node]nscluster.Usage{}
	for _, n := range t.c.Nodes {
		u, err := t.c.DaemonUsage(ctx, n)
		if err != nil {
			return err
		}
		before[n] = u
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(t.o.Idle):
	}
	for _, n := range t.c.Nodes {
		u, err := t.c.DaemonUsage(ctx, n)
		if err != nil {
			return err
		}
		share := float64(u.CPU-before[n].CPU) / float64(t.o.Idle)
		t.note(figure{what: "memory of idle systoled on " + n.Name, unit: "MB", value: float64(u.RSS) / 1e6, target: 60})
		t.note(figure{what: "CPU of idle systoled on " + n.Name, unit: "%", value: 100 * share, target: 1})
	}
	return nil
}

// deadNode cuts the power of the node with the resources.
func (t *trial) deadNode(ctx context.Context) error {
	victim, err := t.victim(ctx)
	if err != nil {
		return err
	}
	start := time.Now()
	victim.PowerCut()
	return t.rate(ctx, "restarts of a dead node's resources", start, waitTimeout)
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
