// Package chaos causes random faults in a real cluster in namespaces. Meanwhile it checks that never two nodes answer
// for one address, and that no acknowledged write is lost. After each round of faults it makes the checks of
// integration/atrest, and goes on with the same cluster. "make chaos" runs it; the same seed gives the same faults.
package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"text/tabwriter"
	"time"

	"systole/integration/atrest"
	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// Options of [Run].
type Options struct {
	Seed int64
	Time time.Duration // how long faults are injected; a round that has begun is finished
	Pair bool          // two nodes instead of three
}

const (
	healWithin      = 30 * time.Second // how long the nodes may take to be online after the last fault of a round
	strikesPerRound = 8
)

// Run causes the faults and prints what happened. It returns an error if the cluster has done something wrong.
func Run(ctx context.Context, out io.Writer, so nscluster.Options, o Options) error {
	if o.Seed == 0 {
		o.Seed = time.Now().UnixNano() % 1_000_000
	}
	settings := fmt.Sprintf("SEED=%d TIME=%v", o.Seed, o.Time)
	if o.Pair {
		so.Nodes, settings = 2, settings+" PAIR=1"
	}
	if so.DetectWithin > 0 {
		settings += fmt.Sprint(" D=", so.DetectWithin)
	}
	fmt.Fprintf(out, "chaos: seed %d, %v; repeat with: make chaos %s\n", o.Seed, o.Time, settings)
	s := &site{bin: so.Bin, out: out, random: rand.New(rand.NewPCG(uint64(o.Seed), 0)),
		counts: map[string]int{}, frozen: map[*netlab.Node]bool{}}
	so.Booted = s.booted
	c, err := nscluster.Start(ctx, so)
	if c != nil {
		defer c.Lab.Close()
	}
	if err != nil {
		return err
	}
	s.Cluster = c
	stopReceiving, err := s.receiveAlerts()
	if err != nil {
		return err
	}
	defer stopReceiving()
	watch, stop := context.WithCancel(ctx)
	defer stop()
	watched := make(chan error, 1)
	go func() { watched <- c.Wire.Run(watch) }()
	clientDone := make(chan struct{})
	go func() { c.Client.Run(watch); close(clientDone) }()
	if err := c.Configure(ctx, s.configuration()); err != nil {
		return err
	}
	if !c.Client.Await(ctx, time.Now(), healWithin, func(string) bool { return true }) {
		return errors.New("the page was not served before any fault")
	}

	writer := newWriter(c)
	writing, stopWriting := context.WithCancel(watch)
	defer stopWriting()
	written := make(chan struct{})
	go func() { writer.run(writing); close(written) }()

	for s.began = time.Now(); err == nil && time.Since(s.began) < o.Time; {
		err = s.round(ctx)
	}
	stopWriting()
	<-written
	err = errors.Join(err, writer.verify(ctx))
	stop()
	<-clientDone
	err = errors.Join(err, <-watched)
	s.report(ctx, writer)
	// A pair takes the address without proof, so both may answer until they meet. At rest, only one may have it.
	if v := c.Wire.Violations(); len(v) > 0 && !o.Pair {
		err = errors.Join(err, fmt.Errorf("SAFETY: two nodes answered for the address:\n  %s", strings.Join(v, "\n  ")))
	}
	if err != nil {
		return fmt.Errorf("chaos with seed %d: %w", o.Seed, err)
	}
	_, err = fmt.Fprintln(out, "chaos: ok")
	return err
}

// round causes some faults one after another, and checks the cluster at rest. The last fault lasts until the cluster has
// reacted to it. Meanwhile the recipient of the alerts may be down, and the web server broken.
func (s *site) round(ctx context.Context) error {
	if s.random.IntN(2) == 0 {
		s.note(recipientDown, "")
		s.recipient.SetDown(true)
	}
	if s.random.IntN(4) == 0 {
		s.note(webBroken, "")
		if err := s.breakWeb(true); err != nil {
			return err
		}
	}
	for range strikesPerRound - 1 {
		undo, err := s.strike(ctx, s.faults(ctx))
		if err = errors.Join(err, undo(), sleep(ctx, time.Duration(s.random.Int64N(int64(2*time.Second))))); err != nil {
			return err
		}
	}
	undo, err := s.strike(ctx, s.outages())
	alone := s.runningAlone(ctx)
	s.recipient.SetDown(false)
	if err = errors.Join(err, undo()); err != nil {
		return err
	}
	if err := s.rest(ctx, alone); err != nil || !s.webBroken {
		return err
	}
	if err := s.breakWeb(false); err != nil {
		return err
	}
	return s.rest(ctx, nil)
}

// strike causes a fault, or sometimes two on different nodes. It returns when it is time to undo them.
func (s *site) strike(ctx context.Context, kinds []fault) (undo func() error, err error) {
	var repairs []func() error
	undo = func() (err error) {
		for _, repair := range repairs {
			err = errors.Join(err, repair())
		}
		return err
	}
	struck := s.random.Perm(len(s.Nodes))[:1+s.random.IntN(2)*s.random.IntN(2)]
	for _, which := range struck {
		n, f := s.Nodes[which], kinds[s.random.IntN(len(kinds))]
		if s.random.IntN(2) == 0 {
			if owner := s.Owner(); owner != nil && len(struck) == 1 {
				n = owner // prefer the node that has the address
			}
		}
		s.note(f.name, n.Name)
		if err := f.strike(n); err != nil {
			return undo, fmt.Errorf("%s on %s: %w", f.name, n.Name, err)
		}
		repairs = append(repairs, func() error { return f.undo(n) })
		if err := sleep(ctx, f.min+time.Duration(s.random.Int64N(int64(f.max-f.min)))); err != nil {
			return undo, err
		}
	}
	return undo, nil
}

// rest waits until all nodes are online, and makes the checks.
func (s *site) rest(ctx context.Context, alone atrest.Running) error {
	s.note(checks, "")
	healed, cancel := context.WithTimeoutCause(ctx, healWithin, fmt.Errorf("not healed %v after the last fault", healWithin))
	defer cancel()
	if err := s.AwaitOnline(healed); err != nil {
		return err
	}
	return s.checkAtRest(ctx, alone)
}

func (s *site) note(what, node string) {
	fmt.Fprintf(s.out, "%6.1fs %-24s %s\n", time.Since(s.began).Seconds(), what, node)
	s.counts[what]++
}

func (s *site) report(ctx context.Context, w *writer) {
	table := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	total := 0
	for _, f := range append(s.faults(ctx), fault{name: recipientDown}, fault{name: webBroken}) {
		fmt.Fprintf(table, "%s\t%d\n", f.name, s.counts[f.name])
		total += s.counts[f.name]
	}
	probes, answered := s.Wire.Asked()
	asked, good := s.Client.Counts()
	fmt.Fprintf(table, "faults\t%d\nmoves of the address\t%d\nprobes answered\t%d of %d\npages got\t%d of %d\nwrites acknowledged\t%d\n",
		total, len(s.Wire.Speakers())-1, answered, probes, good, asked, w.acknowledged)
	fmt.Fprintf(table, "alerts received\t%d\n%s\t%d\n", s.alerts.Load(), checks, s.counts[checks])
	table.Flush()
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
