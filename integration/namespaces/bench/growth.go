package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// GrowthOptions of [Growth].
type GrowthOptions struct {
	Nodes, Resources []int         // sizes of the clusters, and what each grows to step by step
	Timeout          time.Duration // until all resources of a step run
	Idle             time.Duration // how long the daemons are watched after each step
}

// alarms are the log messages of daemons that were too busy to send their beats in time.
var alarms = []string{"node lost", "no longer DC", "node lease ended: no DC has answered", "this node is stopping its resources without instructions from the DC"}

// Growth forms a cluster of each size and adds resources to it, each step in one commit. That must not disturb what runs
// already: no lease may end, no node may be lost, and the DC must stay.
func Growth(ctx context.Context, out io.Writer, so nscluster.Options, o GrowthOptions) error {
	fmt.Fprintln(out, "| nodes | resources | all run after | leases lost | idle DC | idle others |")
	fmt.Fprintln(out, "|---|---|---|---|---|---|")
	lost, dir := 0, so.Dir
	for _, so.Nodes = range o.Nodes {
		so.Dir = filepath.Join(dir, strconv.Itoa(so.Nodes))
		count, err := grow(ctx, out, so, o)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", so.Nodes, err)
		}
		lost += count
	}
	if lost > 0 {
		return errors.New("the daemons were too busy to send their beats in time")
	}
	return nil
}

// grow measures one cluster. It returns how many leases have ended.
func grow(ctx context.Context, out io.Writer, so nscluster.Options, o GrowthOptions) (lost int, err error) {
	c, err := nscluster.Start(ctx, so)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return 0, err
	}
	if err := c.Configure(ctx, "property stonith-enabled=false no-quorum-policy=stop\nrsc_defaults resource-stickiness=100\n"); err != nil {
		return 0, err
	}
	have := 0
	for _, want := range o.Resources {
		var text strings.Builder
		for i := have; i < want; i++ {
			fmt.Fprintf(&text, "primitive d%d ocf:systole:Dummy op monitor interval=10min\n", i)
		}
		start := time.Now()
		if err := c.Configure(ctx, text.String()); err != nil {
			return lost, err
		}
		took, err := startsTake(ctx, c, start, want-have, o.Timeout)
		if err != nil {
			return lost, err
		}
		have = want
		if _, err := c.Tool(ctx, c.Nodes[0], "crm_resource", "--wait"); err != nil {
			return lost, err
		}
		dc, others, err := idle(ctx, c, o.Idle)
		if err != nil {
			return lost, err
		}
		for _, n := range []*netlab.Node{c.Nodes[0], c.Nodes[len(c.Nodes)-1]} { // what an administrator does next
			if _, err := c.Crm(ctx, n, "status"); err != nil {
				return lost, err
			}
		}
		bad := 0
		for _, count := range c.CountSince(start, alarms...) {
			bad += count
		}
		lost += bad
		fmt.Fprintf(out, "| %d | %d | %.1f s | %d | %v | %v |\n", so.Nodes, want, took.Seconds(), bad, dc, others)
	}
	return lost, nil
}

// startsTake waits until so many resources have started and returns how long after since the last start ended.
func startsTake(ctx context.Context, c *nscluster.Cluster, since time.Time, want int, timeout time.Duration) (time.Duration, error) {
	for end := time.Now().Add(timeout); ; {
		count, _, last := c.StartsSince(since)
		if count >= want {
			return last.Sub(since), nil
		}
		if time.Now().After(end) {
			return 0, fmt.Errorf("%d of %d resources started within %v", count, want, timeout)
		}
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
}

// need is how much CPU time and memory a daemon needs while nothing happens.
type need struct {
	share float64 // of a core
	rss   int64   // bytes
}

func (n need) String() string { return fmt.Sprintf("%.2f %%, %d MB", 100*n.share, n.rss/1e6) }

// idle measures all daemons for a while. It returns the need of the DC's daemon and the median of the others.
func idle(ctx context.Context, c *nscluster.Cluster, d time.Duration) (dc, others need, _ error) {
	before := map[*netlab.Node]nscluster.Usage{}
	for _, n := range c.Nodes {
		u, err := c.DaemonUsage(ctx, n)
		if err != nil {
			return dc, others, err
		}
		before[n] = u
	}
	select {
	case <-ctx.Done():
		return dc, others, context.Cause(ctx)
	case <-time.After(d):
	}
	var shares []float64
	var sizes []int64
	leader := c.DC(ctx)
	for _, n := range c.Nodes {
		u, err := c.DaemonUsage(ctx, n)
		if err != nil {
			return dc, others, err
		}
		share := float64(u.CPU-before[n].CPU) / float64(d)
		if n == leader {
			dc = need{share, u.RSS}
			continue
		}
		shares, sizes = append(shares, share), append(sizes, u.RSS)
	}
	slices.Sort(shares)
	slices.Sort(sizes)
	if len(shares) > 0 {
		others = need{shares[len(shares)/2], sizes[len(sizes)/2]}
	}
	return dc, others, nil
}
