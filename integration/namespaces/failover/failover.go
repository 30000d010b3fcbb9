// Package failover measures on a real cluster in namespaces how long a web page is away after different faults. A
// client opens a new connection every 5 ms; the result is the time from the last good answer to the next one. "make
// bench-failover" runs it. It fails only if the page does not come back at all, or if two nodes answer for the address.
package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// Options of [Run].
type Options struct {
	Trials       int
	DetectWithin time.Duration
	Only         []string // names of causes; all if empty
	Peers        bool     // compare with other cluster managers, with only an address
	Pairs        bool     // compare only pairs
	Fencing      bool     // compare only the failovers of a cluster with fencing
}

// waitTimeout is how long to wait for the page or for a node.
const waitTimeout = 20 * time.Second

// quiet is the pause before the next trial, so that one trial does not influence the next.
const quiet = 700 * time.Millisecond

// site is the place for the trials: some machines, one of which has the address, and a client.
type site struct {
	wire   *netlab.Wire
	client *netlab.Client
	nodes  []*netlab.Node
	// marks returns when each phase ended, as far as the cluster manager logs it.
	marks func(since time.Time) map[string]time.Time
	// tool runs one of the commands that Systole and Pacemaker have in common.
	tool func(ctx context.Context, n *netlab.Node, argv []string) error
	// settled waits until all nodes are members again.
	settled func(context.Context) error
}

// owner returns the node that answers for the address now.
func (s *site) owner() *netlab.Node {
	name, _ := s.wire.Owner()
	for _, n := range s.nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// step does something to a node.
type step func(context.Context, *netlab.Node) error

func cut(_ context.Context, n *netlab.Node) error { n.PowerCut(); return nil }

func nothing(context.Context, *netlab.Node) error { return nil }

// cause is one kind of fault.
type cause struct {
	name string
	// place moves the service to the node where the fault needs it; nil if any node will do.
	place func(context.Context) error
	// happen causes the fault on the node that has the service; heal ends it.
	happen, heal step
	moves        bool // the page must come from another node
}

// Run measures every cause and prints the table.
func Run(ctx context.Context, out io.Writer, so nscluster.Options, o Options) error {
	fmt.Fprintf(out, "A new connection every 5 ms; milliseconds from the last good answer to the first. Failed is the most requests that one trial lost.\nThe phases are those of the median trial.\n")
	row(out, "", slices.Concat([]any{"trials", "median", "min", "max", "failed"}, names(phaseNames)))
	if o.Peers || o.Pairs || o.Fencing {
		return compare(ctx, out, so, o)
	}
	return ours{nodes: 3, detectWithin: o.DetectWithin}.run(ctx, out, so, o)
}

// measure tries all causes and prints a line for each.
func (s *site) measure(ctx context.Context, out io.Writer, o Options, causes []cause) error {
	watch, stop := context.WithCancel(ctx)
	defer stop()
	watched := make(chan error, 1)
	go func() { watched <- s.wire.Run(watch) }()
	go s.client.Run(watch)
	if !s.client.Await(ctx, time.Now(), 3*waitTimeout, func(string) bool { return true }) {
		return errors.New("the page was not served after the cluster was configured")
	}
	time.Sleep(quiet) // by then the watch knows which node has the address
	for _, cause := range causes {
		if len(o.Only) > 0 && !slices.ContainsFunc(o.Only, func(s string) bool { return strings.Contains(cause.name, s) }) {
			continue
		}
		var trials []trial
		for range o.Trials {
			t, err := s.try(ctx, cause)
			if err != nil {
				return fmt.Errorf("%s: %w", cause.name, err)
			}
			trials = append(trials, t)
		}
		print(out, cause.name, trials)
	}
	stop()
	return <-watched
}

func (s *site) try(ctx context.Context, cause cause) (trial, error) {
	ctx, cancel := context.WithTimeout(ctx, 6*waitTimeout)
	defer cancel()
	if cause.place != nil {
		if err := cause.place(ctx); err != nil {
			return trial{}, err
		}
	}
	time.Sleep(quiet)
	active := s.owner()
	if active == nil {
		return trial{}, errors.New("no node has the address")
	}
	since, failed := time.Now(), s.client.Failed()
	if err := cause.happen(ctx, active); err != nil {
		return trial{}, err
	}
	served := func(body string) bool { return !cause.moves || body != active.Name }
	if !s.client.Await(ctx, since, 3*waitTimeout, served) {
		return trial{}, fmt.Errorf("the page was not served again within %v after the fault on %s", 3*waitTimeout, active.Name)
	}
	time.Sleep(quiet / 2)
	from, to := s.client.Gap(since)
	ends := map[string]time.Time{}
	if s.marks != nil {
		ends = s.marks(since)
	}
	for _, u := range s.wire.Speakers() {
		if u.At.After(since) {
			ends["announce"] = u.At
			break
		}
	}
	t := trial{to.Sub(from), s.client.Failed() - failed, divide(from, to, ends)}
	if err := cause.heal(ctx, active); err != nil {
		return t, err
	}
	return t, s.settled(ctx)
}

// print prints one line of the table.
func print(w io.Writer, name string, trials []trial) {
	mid := middle(trials)
	worst := slices.MaxFunc(trials, func(a, b trial) int { return a.failed - b.failed })
	cells := []any{len(trials), mid.outage.Milliseconds(), trials[0].outage.Milliseconds(), trials[len(trials)-1].outage.Milliseconds(), worst.failed}
	for _, phase := range phaseNames {
		if took, ok := mid.phases[phase]; ok {
			cells = append(cells, took.Round(time.Millisecond).Milliseconds())
		} else {
			cells = append(cells, "-")
		}
	}
	row(w, name, cells)
}

// row prints one line of the table, as soon as it is known.
func row(w io.Writer, name string, cells []any) {
	fmt.Fprintf(w, "%-26s", name)
	for _, c := range cells {
		fmt.Fprintf(w, "%9v", c)
	}
	fmt.Fprintln(w)
}

func names(of []string) (cells []any) {
	for _, name := range of {
		cells = append(cells, name)
	}
	return cells
}
