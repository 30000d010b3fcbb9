package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/node"
	"systole/integration/sim/fabric"
)

// Options of one run.
type Options struct {
	Seed  uint64
	Nodes int           // 0 is 2 for every third seed, and draws 3 … 5 for the others
	Links int           // 1 or 2; 0 draws 2 for a third of the seeds
	Time  time.Duration // of the first phase; 0 is one minute, or half a minute for a pair

	lan         bool       // a pair has addresses on two networks, whatever the seed
	story       story      // happens in place of the faults, the clients and the administrator
	mode        *mode      // nil takes one by the seed
	deadlines   *deadlines // nil draws them
	auxiliaries int        // of a pair; 0 draws them, unless it has a story
	voters      int        // how many nodes vote; 0 is all
	swapped     bool       // the names are given out in reverse order; the seed decides for a pair without a story
	twice       bool       // with the overlay, a second run must have the same trace

	mesh   func(*transport.MeshOptions) // changes the options of each machine's links
	timing func(*lease.Timing)          // changes the timing
	only   func(fault) bool             // the faults to use, nil for all
	follow func(*trace)                 // gets the trace at the beginning, to print it if the run is stuck
}

// Report is what happened in one run.
type Report struct {
	Nodes    int
	Mode     string
	Faults   int
	Counts   map[string]int
	Problems []string // the rules that were broken; the first one matters, later ones may follow from it
	Trace    string   // the last events
	Events   []string // all of them
	history  *register
}

// cluster is one simulated cluster: its machines, their network and the world they act on.
type cluster struct {
	opts        Options
	rng         *rand.Rand // of the run; the world, the administrator and the clients have their own
	born        time.Time
	net         *fabric.Network
	world       *world
	trace       *trace
	timing      lease.Timing
	roll        atomic.Pointer[[]string] // see names
	auxiliaries []string
	machines    map[string]*machine
	links       int
	pace        time.Duration                // how often watch and revive look at the machines
	equip       func(*machine, *node.Config) // adds to each daemon; may be nil
	mode
	deadlines
	hiccups  sync.WaitGroup // those that are under way
	services []service
	register register
	quiet    atomic.Bool // the clients wait

	mu        sync.Mutex
	problems  []string
	discarded []*cib.CIB // what overruled machines have saved
}

// Run simulates one seed. It must be called in a testing/synctest bubble.
func Run(o Options) Report {
	c := newCluster(o)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	c.form(ctx)
	wg.Go(func() { c.watch(ctx) })
	wg.Go(func() { c.revive(ctx) })
	nodes, faults := len(c.names()), 0
	if o.story != nil {
		c.playStory(ctx, o.story)
	} else if faults = c.underFaults(ctx, &wg); o.only == nil {
		c.playStory(ctx, c.anyStory())
	}
	cancel()
	wg.Wait()
	c.close()
	return c.report(nodes, faults)
}

func (c *cluster) report(nodes, faults int) Report {
	settings := fmt.Sprintf("%v, ride-out %v, takeover-deadline %v, tied %v, requires=quorum %v, auxiliaries %d",
		c.mode, c.rideOut, c.takenAt, c.tied, c.unfenced, len(c.auxiliaries))
	return Report{Nodes: nodes, Mode: settings, Faults: faults, Counts: c.world.count, Problems: c.problems, Trace: c.trace.String(), Events: c.trace.all(), history: &c.register}
}

// underFaults is the first part of a usual run: faults, clients and the administrator, and then peace. It returns the number of faults.
func (c *cluster) underFaults(ctx context.Context, wg *sync.WaitGroup) int {
	clients, stop := context.WithCancel(ctx)
	var asking sync.WaitGroup
	for id := range 3 {
		asking.Go(func() { c.client(clients, id) })
	}
	a := newAdmin(c)
	working, rest := context.WithCancel(ctx)
	wg.Go(func() { defer rest(); a.work(working) })
	faults := c.injectFaults(ctx)
	rest()
	c.heal(ctx)
	c.reunite()
	if !c.failed() && a.putInOrder(ctx) {
		c.converge(ctx)
	}
	stop()
	asking.Wait()
	c.finish(ctx)
	return faults
}

// close ends all machines for good.
func (c *cluster) close() {
	for _, m := range c.machines {
		m.mu.Lock()
		m.over = true
		m.mu.Unlock()
		m.end(false)
		m.relieve()
		m.guard.timer.Stop()
	}
	c.world.commands.Wait()
}

func newCluster(o Options) *cluster {
	rng := rand.New(rand.NewPCG(o.Seed, 0x5157))
	c := &cluster{
		opts: o, rng: rng, born: time.Now(), net: fabric.New(o.Seed), timing: lease.Default(),
		machines: make(map[string]*machine), mode: mode{fencing: rng.IntN(2) == 0}, pace: time.Millisecond,
	}
	if o.mode != nil {
		c.mode = *o.mode
	}
	if o.timing != nil {
		o.timing(&c.timing)
	}
	c.trace = &trace{born: c.born}
	if o.follow != nil {
		o.follow(c.trace)
	}
	c.world = &world{
		born: c.born, fail: c.fail, trace: c.trace, rng: rand.New(rand.NewPCG(o.Seed, 0xa9e7)),
		machines: c.machines, uses: make(map[thing]map[string]use), last: make(map[string]string), count: make(map[string]int),
		broken: make(map[string]bool),
	}
	n := o.Nodes
	if n == 0 {
		if n = 3 + rng.IntN(3); o.Seed%3 == 0 {
			n = 2
		}
	}
	var names []string
	for i := range n {
		names = append(names, string(rune('a'+i)))
	}
	if n == 2 && o.story == nil {
		round := o.Seed / 3 / uint64(len(modes)) // so that each mode gets both orders
		o.swapped = (o.Seed+round)%2 == 0
	}
	if o.swapped {
		slices.Reverse(names)
	}
	c.roll.Store(&names)
	all := append(slices.Clone(names), spare)
	if c.paired() {
		c.mode, all = *cmp.Or(o.mode, &modes[o.Seed/3%uint64(len(modes))]), append(all, third)
		c.opts.Time = cmp.Or(o.Time, 30*time.Second)
		c.world.takeover = c.takeover
		c.world.hasLAN = o.drawLAN()
		c.world.note("seeds with a pair")
		c.auxiliaries = o.drawAuxiliaries()
		all = append(all, c.auxiliaries...)
	}
	c.opts.Time = cmp.Or(c.opts.Time, time.Minute)
	for _, name := range all {
		m := &machine{c: c, name: name, member: name, rate: 0.91 + 0.18*rng.Float64(), disk: store.NewMemory(), disks: 1, timing: c.timing, copies: make(map[thing]bool), orphans: make(map[string]*orphan)}
		m.dial.Store(&dial{})
		m.guard = &kernelGuard{w: c.world, m: m}
		m.guard.timer = time.AfterFunc(time.Hour, m.guard.fall)
		c.machines[name] = m
	}
	if c.isFarm() {
		c.world.note("seeds with auxiliaries")
	}
	c.deadlines = c.drawDeadlines()
	c.services = c.firstServices()
	if c.links = o.Links; c.links == 0 {
		c.links = 1 + rng.IntN(3)/2
	}
	if c.links > 1 {
		c.world.note("seeds with two links")
	}
	return c
}

// names returns the members of the cluster. The caller must not change the list.
func (c *cluster) names() []string { return *c.roll.Load() }

// safety begins the message of a broken safety rule. make verify lets no second run make up for one.
const safety = "SAFETY: "

// fail records that a rule was broken.
func (c *cluster) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	c.trace.add("***", "%s", text)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.problems) < 10 {
		c.problems = append(c.problems, fmt.Sprintf("at %.3f s: %s", time.Since(c.born).Seconds(), text))
	}
}

func (c *cluster) failed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.problems) > 0
}

// form starts the cluster with its usual services.
func (c *cluster) form(ctx context.Context) {
	c.assemble(ctx, c.firstCIB())
	if !c.failed() && !c.until(30*time.Second, c.served) {
		c.fail("the services do not start within 30 s: %s", c.describe())
	}
	if c.isFarm() && !c.failed() && !c.until(30*time.Second, func() bool { return c.setAside() && c.together() }) {
		c.fail("the further machines keep their votes: %s", c.describe())
	}
}

// assemble boots the machines and makes them members.
func (c *cluster) assemble(ctx context.Context, first *cib.CIB) {
	for i, n := range c.members() {
		m := c.machines[n]
		if i == 0 {
			m.powerOn(first)
		} else {
			m.powerOn(nil)
		}
		dc := c.dcWithin(30 * time.Second)
		if dc == nil {
			c.fail("there is no DC 30 s after %s has started", n)
			return
		}
		if i == 0 {
			continue
		}
		id := m.up().Store().ID()
		err := dc.up().Store().AddNonvoter(ctx, id, m.addr())
		if err == nil && !m.isAuxiliary() && (c.opts.voters == 0 || i < c.opts.voters) {
			err = dc.up().Store().Promote(ctx, id)
		}
		if err != nil {
			c.fail("%s cannot join: %v", n, err)
		}
	}
}

// dc returns the machine whose daemon is the DC of the shared log, or nil.
func (c *cluster) dc() *machine {
	for _, n := range c.members() {
		if d := c.machines[n].responsive(); d != nil && d.isDC() {
			return c.machines[n]
		}
	}
	return nil
}

func (c *cluster) dcWithin(limit time.Duration) (dc *machine) {
	c.until(limit, func() bool {
		dc = c.dc()
		return dc != nil
	})
	return dc
}

// until waits for a condition, at most for limit. It checks every 5 ms.
func (c *cluster) until(limit time.Duration, cond func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if cond() {
			return true
		}
	}
	return false
}

// served says whether every resource is active on exactly one machine.
func (c *cluster) served() bool {
	return !slices.ContainsFunc(c.services, func(s service) bool { return len(c.world.where(s.id)) != 1 })
}

func (c *cluster) describe() string {
	var b strings.Builder
	for _, n := range c.members() {
		m := c.machines[n]
		d := m.up()
		if d == nil {
			fmt.Fprintf(&b, "\n  %s: no daemon, on %v", n, m.on)
			continue
		}
		dc, st, ctl := d.Store().DC(), d.Store().Stats(), d.Controller()
		if r, paired := d.Pair(); paired {
			fmt.Fprintf(&b, "\n  %s: %v, %+v", n, r.State, r.Facts)
		}
		fmt.Fprintf(&b, "\n  %s: %s term %d, DC %v, index %d, lease %v, controller %v, in flight %v, waits for %v", n, st.State, st.Term, dc.Active, st.Applied, d.LeaseRemaining(), ctl.State, ctl.Pending(), ctl.Waiting)
	}
	for _, s := range c.services {
		fmt.Fprintf(&b, "\n  %s on %v", s.id, c.world.where(s.id))
	}
	if dc := c.dc(); dc != nil {
		for s := range dc.up().CIB().Status().Each("node_state") {
			fmt.Fprintf(&b, "\n  %s", s.WithChildren())
			for nv := range cib.Pairs(s.Path("transient_attributes"), "instance_attributes") {
				fmt.Fprintf(&b, " %s=%s", nv.Get("name"), nv.Get("value"))
			}
		}
	}
	return b.String()
}
