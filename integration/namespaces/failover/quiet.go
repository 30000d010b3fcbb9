package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"systole/crm/api"
	"systole/integration/namespaces/nscluster"
)

// QuietOptions of [Quiet].
type QuietOptions struct {
	Time         time.Duration
	DetectWithin time.Duration
	Burn         int // other processes that never stop computing
}

// Quiet runs a cluster without any fault, on an idle machine or beside processes that use every core. It counts false
// alarms: lost nodes, ended leases, new DCs and moves of the address. It fails if there is one.
func Quiet(ctx context.Context, out io.Writer, so nscluster.Options, o QuietOptions) error {
	so.DetectWithin = o.DetectWithin
	c, err := nscluster.Start(ctx, so)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	watch, stop := context.WithCancel(ctx)
	defer stop()
	watched := make(chan error, 1)
	go func() { watched <- c.Wire.Run(watch) }()
	if err := c.Configure(ctx, c.GroupText()); err != nil {
		return err
	}
	time.Sleep(quiet)
	began := time.Now()
	for range o.Burn {
		burner := exec.CommandContext(watch, "/bin/sh", "-c", "while :; do :; done")
		burner.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := burner.Start(); err != nil {
			return err
		}
		defer func() { burner.Process.Kill(); burner.Wait() }()
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(o.Time):
	}
	alarms := c.CountSince(began, "node lost", "node lease ended: no DC has answered", "elected DC", "a node is not responding; waiting for it to return")
	moves := 0
	for _, u := range c.Wire.Speakers() {
		if u.At.After(began) {
			moves++
		}
	}
	fmt.Fprintf(out, "detect-within %v, %v, %d busy processes: nodes missed %d, nodes lost %d, leases ended %d, DCs elected %d, moves %d\n",
		o.DetectWithin, o.Time, o.Burn, alarms[3], alarms[0], alarms[1], alarms[2], moves)
	if err := printPace(ctx, out, c); err != nil {
		return err
	}
	stop()
	if err := <-watched; err != nil {
		return err
	}
	if v := c.Wire.Violations(); len(v) > 0 {
		return errors.New("SAFETY: " + v[0])
	}
	if slices.Max(alarms) > 0 || moves > 0 {
		return errors.New("there were false alarms")
	}
	return nil
}

// printPace prints what the daemons have measured of this machine.
func printPace(ctx context.Context, out io.Writer, c *nscluster.Cluster) error {
	for _, n := range c.Nodes {
		client := api.NewClient(c.Socket(n))
		t, err := client.Timing(ctx)
		client.Close()
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "  %s:", n.Name)
		for _, m := range t.Measured {
			fmt.Fprintf(out, " %s %v,", m.Name, m.Value.Duration().Round(time.Millisecond))
		}
		fmt.Fprintf(out, " smallest detect-within %v\n", t.Smallest.Duration())
	}
	return nil
}
