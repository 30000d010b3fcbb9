package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/control/pair"
	"systole/integration/atrest"
	"systole/integration/sim/fabric"
	"systole/integration/waittest"
)

// This file chains rounds of faults on one cluster, and makes the checks of integration/atrest after each. Nobody cleans up
// between the rounds, so each begins with the fail counts, alerts and history that the earlier ones have left.

// chain is a cluster that outlives its faults.
type chain struct {
	*cluster
	recipients map[string]*atrest.Recipient
	commands   sync.WaitGroup // those of the administrator that still run

	// The rest is about the current round.
	victim  *machine // the one that is cut off or has no power; nil if there is none
	excused []string // the resources that are broken, or stopped on purpose
	stopped []string // those that the administrator has asked to stop
	lasting []func() // the repairs that end these excuses
}

// chainModes are those that the templates write for a pair.
var chainModes = []mode{
	{false, pair.Addresses, true}, {true, pair.Addresses, true}, {false, pair.Everything, true},
	{false, pair.Addresses, false}, {true, pair.Nothing, true}, {false, pair.Nothing, true},
}

const (
	// runsWithin is how long the services may take after a repair. It is less than atrest.FailureTimeout, which would hide a ban.
	runsWithin = 90 * time.Second
	// notifiedWithin is how long the alerts may take after that. A problem that comes and goes is announced after a minute, and so is its end.
	notifiedWithin = 3 * time.Minute
	// holdsFor is how long a check must hold without a break.
	holdsFor = 10 * time.Second
	// reactsWithin is how long the cluster may go on stopping services because of a fault: a ride-out, a fencing or the longest retry.
	reactsWithin = 35 * time.Second
)

// runChain simulates one seed for Options.Time. Three of four seeds are pairs.
func runChain(o Options) Report {
	o.Nodes, o.mode = 2, &chainModes[o.Seed/4%uint64(len(chainModes))]
	if o.Seed%4 == 0 {
		o.Nodes, o.mode = 3, &mode{fencing: o.Seed%8 == 0}
	}
	o.Links, o.swapped, o.deadlines = 1, o.Seed%2 == 0, &deadlines{rideOut: defaultRideOut, unfenced: true}
	o.story = func(*cluster, context.Context) {}                               // no auxiliaries
	o.timing = func(t *lease.Timing) { *t, _ = lease.Derive(2 * time.Second) } // fewer beats save processor time
	ch := &chain{cluster: newCluster(o), recipients: map[string]*atrest.Recipient{}}
	for _, name := range recipientNames {
		ch.recipients[name] = new(atrest.Recipient)
	}
	ch.cluster.equip, ch.pace = ch.equip, 50*time.Millisecond
	ch.services = []service{{id: "ip1"}, {id: "ip2"}, {id: "app"}}
	ch.net.SetFaults(fabric.Faults{Delay: 2 * time.Millisecond}) // a commit takes as long as with real disks
	ch.world.setAgents(agentFaults{slow: 300 * time.Millisecond, stops: 500 * time.Millisecond})

	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	ch.assemble(ctx, ch.chainCIB())
	wg.Go(func() { ch.watch(ctx) })
	wg.Go(func() { ch.revive(ctx) })
	ch.checkAtRest(ctx, nil)
	faults := 0
	for end := time.Now().Add(o.Time); time.Now().Before(end) && !ch.failed(); {
		faults += ch.round(ctx)
	}
	cancel()
	wg.Wait()
	ch.close()
	return ch.report(o.Nodes, faults)
}

// round lets some faults overlap, repairs them, and checks the cluster. It returns the number of faults.
func (ch *chain) round(ctx context.Context) int {
	faults := 2 + ch.rng.IntN(4)
	for range faults {
		f := draw(ch.cluster, chainFaults)
		ch.trace.add("", "fault: %s", f.name)
		ch.world.note(f.name)
		f.strike(ch, ctx)
		time.Sleep(ch.between(0, draw(ch.cluster, []time.Duration{time.Second, 15 * time.Second})))
	}
	ch.commands.Wait()

	var alone atrest.Running
	if ch.rng.IntN(4) > 0 { // otherwise the repair meets a cluster that is still reacting, and may rightly stop something
		alone = ch.runningAlone()
	}
	ch.trace.add("", "all faults end, except those of %v", ch.excused)
	ch.net.HealAll()
	ch.plugAll()
	for _, m := range ch.everybody() {
		m.hold(false)
	}
	for _, r := range ch.recipients {
		r.SetDown(false)
	}
	ch.victim = nil
	ch.checkAtRest(ctx, alone)

	if ch.lasting != nil && !ch.failed() {
		alone = ch.runningAlone()
		ch.trace.add("", "the faults of %v end", ch.excused)
		for _, repair := range ch.lasting {
			repair()
		}
		ch.lasting, ch.excused, ch.stopped = nil, nil, nil
		ch.checkAtRest(ctx, alone)
	}
	return faults
}

// runningAlone waits until the cluster has reacted to the faults, and returns what their repair must not stop.
func (ch *chain) runningAlone() atrest.Running {
	time.Sleep(reactsWithin / 2)
	earlier := ch.world.running()
	time.Sleep(reactsWithin / 2)
	alone := ch.world.running().Alone(chainServices, earlier)
	// A stop whose command was cut off in a split may be committed only at the reunion.
	maps.DeleteFunc(alone, func(i atrest.Instance, _ string) bool { return slices.Contains(ch.stopped, i.Resource) })
	if ch.victim != nil && len(alone) > 0 {
		ch.world.note("returns of a machine to running services")
	}
	return alone
}

// checkAtRest makes the three checks.
func (ch *chain) checkAtRest(ctx context.Context, alone atrest.Running) {
	runs := ch.holdsWithin(runsWithin, ch.checkRunning)
	var notified error
	if runs == nil {
		notified = ch.holdsWithin(notifiedWithin, func() error { return ch.checkNotified(ctx) })
	}
	if err := errors.Join(alone.Survive(ch.world.running()), runs, notified); err != nil {
		ch.fail("%v%s", err, ch.describe())
	}
	ch.trace.add("", "checked at rest")
	ch.world.note("checks at rest")
}

// holdsWithin returns nil as soon as a check has passed for holdsFor, and its last error if it does not begin to within the limit.
func (ch *chain) holdsWithin(limit time.Duration, check func() error) (last error) {
	failedAt := time.Now()
	held := waittest.Within(limit+holdsFor, time.Second, func() bool {
		if err := check(); err != nil {
			last, failedAt = err, time.Now()
		}
		return time.Since(failedAt) >= holdsFor || ch.failed()
	})
	if held {
		return nil
	}
	return last
}

func (ch *chain) checkRunning() error {
	running := ch.world.running()
	for _, m := range ch.everybody() {
		d := m.up()
		if d == nil || ch.dc() == nil || ch.paired() && !ch.together() {
			return errors.New("the cluster is not whole")
		}
		if err := running.Matches(d.ShownCIB(), time.Now()); err != nil {
			return fmt.Errorf("on %s: %w", m.name, err)
		}
	}
	wanted := slices.DeleteFunc(slices.Clone(chainServices), func(s atrest.Service) bool {
		return slices.ContainsFunc(s.Resources, func(id string) bool { return slices.Contains(ch.excused, id) })
	})
	return running.Serves(wanted, len(ch.names()))
}

func (ch *chain) checkNotified(ctx context.Context) error {
	for _, m := range ch.everybody() {
		d := m.up()
		if d == nil {
			return errNoNode
		}
		open, err := d.Backend().Problems(root(ctx))
		for _, name := range slices.Sorted(maps.Keys(ch.recipients)) {
			if err := cmp.Or(err, ch.recipients[name].Knows(open)); err != nil {
				return fmt.Errorf("%s, compared with the problems on %s: %w", name, m.name, err)
			}
		}
	}
	return nil
}
