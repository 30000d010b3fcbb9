package node

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/node/leaseholder"
	"systole/crm/planning/scheduler"
	"systole/crm/service/events"
	"systole/integration/sim/fabric"
	"systole/integration/sim/replay"
	"systole/resources"
)

// These tests run complete nodes in virtual time, with a network in memory. Only the agents are
// simple replacements. With the overlay for Go's runtime, each test repeats exactly (integration/sim/replay).

type testCluster struct {
	t     *testing.T
	net   *fabric.Network
	born  time.Time
	nodes map[string]*testNode
	world *world
	// planning is how long the scheduler takes, in nanoseconds.
	planning atomic.Int64
}

// testNode is one machine. Its disk survives a crash of the daemon and a power
// cut; what it keeps in /run survives only the daemon.
type testNode struct {
	timing lease.Timing // of its next daemon; zero is halfSecond
	c      *testCluster
	name   string
	disk   *store.Memory
	state  *memoryState
	kept   *memoryRight
	fabric *fabric.Node
	kernel *kernelGuard
	// exclusive resources have no guard here.
	exclusive atomic.Bool
	watchdog  time.Duration // see watchdog_test.go
	note      *memoryNote
	deputy    func() // ends it; nil without one
	witness   bool
	unplugged atomic.Bool // from the addresses' network; see wire_test.go
	wireSwitches
	announced atomic.Int32 // how often it has announced an address there
	waiting   atomic.Value // the last text for the service manager

	seen atomic.Pointer[problem.Problem] // a problem that only this machine sees; see announce_test.go

	ledger          memoryLedger
	alertsFail      atomic.Bool           // this machine does not reach the recipients
	journal         events.Storage        // of its next daemon; may be nil
	watchdogRideOut atomic.Int64          // what its device may add
	watchdogStuck   atomic.Bool           // the device takes no new timeout
	flushGuard      func(context.Context) // of its next daemon; may be nil
	*Node
	stop  context.CancelFunc
	ended chan error
	cause chan string // Stop was called
}

// world is what runs where, and everything agents were asked to do.
type world struct {
	answersAfter time.Duration // the fence device reports its success so late
	unanswered   atomic.Int32  // agents that are waiting for a mute device

	mu     sync.Mutex
	active map[string]map[string]bool // resource → nodes
	open   map[string]bool            // resources that no guard silences
	calls  []string                   // "start r a"
	ports  []string                   // "start 1": parameter port of the calls that have one
	twice  []string                   // moments with a resource active twice
	slow   time.Duration              // every start and stop takes this long
	failOn map[string]resources.Code  // "start r a" → code
	reason string                     // what these calls say
	hang   string                     // the call that only its timeout ends
	works  map[string]time.Duration   // how long a call takes that shows progress meanwhile
	meta   string                     // metadata of every agent
	login  func(fencing.Call) error   // whether the fence device lets its agent in; may be nil
	device func(target string)        // what the fence device does before it answers; may be nil
	mute   atomic.Bool                // the fence device acts, but does not answer
	saysOn atomic.Bool                // the fence device reports that every machine has power
	during func(resources.Op)         // what an agent does first; may be nil
	limit  time.Duration              // the timeout of the last fencing
	alerts []string                   // "a mail: node b lost": who told whom what
}

// change sets fields while agents may be running.
func (w *world) change(set func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	set()
}

func (w *world) Execute(ctx context.Context, op resources.Op) resources.Result {
	call := fmt.Sprintf("%s %s %s", op.Action, op.Resource, op.Node)
	w.mu.Lock()
	slow, hang, during, work := w.slow, w.hang, w.during, w.works[call]
	w.mu.Unlock()
	if during != nil {
		during(op)
	}
	if op.Action == resources.ActionStart || op.Action == resources.ActionStop {
		if !wake.Sleep(ctx, slow) {
			return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
		}
	}
	for ; work > 0; work -= time.Second {
		resources.Progress(ctx, "recovering")
		if !wake.Sleep(ctx, time.Second) {
			return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
		}
	}
	if call == hang {
		<-ctx.Done()
		return resources.Result{Status: resources.StatusTimeout, Code: resources.ErrGeneric}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if op.Interval == 0 {
		w.calls = append(w.calls, call)
		if port := op.Params["port"]; port != "" {
			w.ports = append(w.ports, string(op.Action)+" "+port)
		}
	}
	if code, ok := w.failOn[call]; ok {
		return resources.Result{Code: code, Reason: w.reason}
	}
	on := w.active[op.Resource]
	if on == nil {
		on = map[string]bool{}
		w.active[op.Resource] = on
	}
	switch op.Action {
	case resources.ActionStart:
		on[op.Node] = true
		w.open[op.Resource] = op.Agent.Type == "Slow"
		if len(on) > 1 {
			w.twice = append(w.twice, call)
		}
	case resources.ActionStop:
		delete(on, op.Node)
	case resources.ActionMonitor:
		if !on[op.Node] {
			return resources.Result{Code: resources.NotRunning}
		}
	}
	return resources.Result{}
}

// Kill ends a service without its stop.
func (w *world) Kill(_ context.Context, op resources.Op) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls = append(w.calls, fmt.Sprintf("kill %s %s", op.Resource, op.Node))
	delete(w.active[op.Resource], op.Node)
	return nil
}

// Fence implements Fencer: it switches a machine off.
func (w *world) Fence(ctx context.Context, c fencing.Call) resources.Result {
	if c.Action == "metadata" {
		return resources.Result{}
	}
	if c.Action == "status" && w.saysOn.Load() {
		return resources.Result{}
	}
	if c.Action == "status" {
		return resources.Result{Code: 2} // off
	}
	if w.login != nil {
		if err := w.login(c); err != nil {
			return resources.Result{Code: resources.ErrGeneric, Reason: err.Error()}
		}
	}
	if w.device != nil {
		w.device(c.Target)
	}
	if w.answersAfter > 0 {
		select {
		case <-time.After(w.answersAfter):
			return resources.Result{}
		case <-ctx.Done():
			return resources.Result{Status: resources.StatusCancelled}
		}
	}
	if w.mute.Load() {
		w.unanswered.Add(1)
		defer w.unanswered.Add(-1)
		<-ctx.Done()
		return resources.Result{Status: resources.StatusCancelled}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	call := "fence " + c.Target
	w.limit = c.Timeout
	w.calls = append(w.calls, call)
	if code, ok := w.failOn[call]; ok {
		return resources.Result{Code: code}
	}
	for _, on := range w.active {
		delete(on, c.Target)
	}
	return resources.Result{}
}

func (w *world) MetaData(context.Context) ([]byte, error) { return []byte(w.meta), nil }

// silence is what the kernel guard of a machine does at the end of its lease.
func (w *world) silence(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for rsc, on := range w.active {
		if !w.open[rsc] {
			delete(on, node)
		}
	}
}

// off ends everything on a machine, as a power cut does.
func (w *world) off(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, on := range w.active {
		delete(on, node)
	}
}

func (w *world) where(rsc string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for n := range w.active[rsc] {
		out = append(out, n)
	}
	slices.Sort(out)
	return out
}

func (w *world) count(call string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, c := range w.calls {
		if c == call {
			n++
		}
	}
	return n
}

type memoryState struct {
	b    []byte
	slow time.Duration // to read
}

func (m *memoryState) Load() ([]byte, error) { time.Sleep(m.slow); return m.b, nil }
func (m *memoryState) Save(b []byte) error   { m.b = b; return nil }

type memoryRight struct {
	kept atomic.Pointer[leaseholder.Saved]
}

func (m *memoryRight) Load() (leaseholder.Saved, bool) {
	if k := m.kept.Load(); k != nil {
		return *k, true
	}
	return leaseholder.Saved{}, false
}
func (m *memoryRight) Save(k leaseholder.Saved) error { m.kept.Store(&k); return nil }

type memoryNote struct{ less atomic.Int64 }

func (m *memoryNote) Load() time.Duration     { return time.Duration(m.less.Load()) }
func (m *memoryNote) Save(less time.Duration) { m.less.Store(int64(less)) }

// grow starts n nodes a, b, c … with resources r1, r2 …
func grow(t *testing.T, n, rsc int, options ...string) *testCluster {
	t.Helper()
	var names []string
	for i := range n {
		names = append(names, string(rune('a'+i)))
	}
	return growNamed(t, names, rsc, options)
}

// growNamed is grow with given names. The first node is DC.
func growNamed(t *testing.T, names []string, rsc int, options []string) *testCluster {
	t.Helper()
	replay.InBubble(t)
	c := &testCluster{t: t, net: fabric.New(1), born: time.Now(), nodes: map[string]*testNode{},
		world: &world{active: map[string]map[string]bool{}, open: map[string]bool{}, failOn: map[string]resources.Code{}}}
	t.Cleanup(c.end)
	for i, name := range names {
		nd := &testNode{c: c, name: name, disk: store.NewMemory()}
		c.nodes[name] = nd
		if i == 0 {
			nd.start(testCIB(names, rsc, options))
			c.until(name+" leads", func() bool { return nd.Store().DC().Active })
			continue
		}
		nd.start(nil)
		if err := c.nodes[names[0]].Store().AddNonvoter(t.Context(), nd.Store().ID(), nd.addr()); err != nil {
			t.Fatal(err)
		}
		if err := c.nodes[names[0]].Store().Promote(t.Context(), nd.Store().ID()); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func testCIB(nodes []string, rsc int, options []string) *cib.CIB {
	var b strings.Builder
	b.WriteString(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config><cluster_property_set id="o">`)
	for i := 0; i+1 < len(options); i += 2 {
		fmt.Fprintf(&b, `<nvpair id="o-%s" name="%s" value="%s"/>`, options[i], options[i], options[i+1])
	}
	if !slices.Contains(options, "ride-out") { // these tests time what follows a loss; rideout_test.go has the wait before it
		b.WriteString(`<nvpair id="o-ride-out" name="ride-out" value="0"/>`)
	}
	b.WriteString(`</cluster_property_set></crm_config><nodes>`)
	for i, n := range nodes {
		fmt.Fprintf(&b, `<node id="%d" uname="%s"/>`, i+1, n)
	}
	b.WriteString(`</nodes><resources>`)
	if !slices.Contains(options, "two-node-takeover") && !slices.Equal(options, noFencing) && !slices.Contains(options, "stonith-watchdog-timeout") {
		b.WriteString(`<primitive id="power" class="stonith" type="fence_toy"><instance_attributes id="power-i"><nvpair id="power-i-c" name="pcmk_host_check" value="none"/></instance_attributes></primitive>`)
	}
	for i := range rsc {
		b.WriteString(toy(i + 1))
	}
	b.WriteString(`</resources><constraints/><rsc_defaults><meta_attributes id="d"><nvpair id="d-s" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults></configuration><status/></cib>`)
	c, err := cib.ParseCIB([]byte(b.String()))
	if err != nil {
		panic(err)
	}
	return c
}

// toy is a primitive that is watched.
func toy(i int) string {
	return fmt.Sprintf(`<primitive id="r%d" class="ocf" provider="test" type="Toy"><operations><op id="r%d-m" name="monitor" interval="10s" timeout="20s"/></operations></primitive>`, i, i)
}

// plan is the scheduler.
func (c *testCluster) plan(doc *cib.CIB, now time.Time) (controller.Plan, error) {
	time.Sleep(time.Duration(c.planning.Load()))
	r := scheduler.Schedule(doc.Root(), now, scheduler.Options{})
	if r.Status.MayRetry() {
		return controller.Scheduler()(doc, now)
	}
	return controller.Plan{Graph: r.Graph, RecheckBy: r.RecheckBy, Intents: r.Intents()}, nil
}

// lastOp is the newest one-shot operation a node's history has, nil without one.
func lastOp(c *cib.CIB, node, rsc string) *cib.Element {
	for s := range c.Status().Each("node_state") {
		if s.Get("uname") != node {
			continue
		}
		for h := range s.Child("lrm").Child("lrm_resources").Each("lrm_resource") {
			for op := range h.Each("lrm_rsc_op") {
				if op.ID() == rsc+"_last_0" {
					return op
				}
			}
		}
	}
	return nil
}

func (n *testNode) addr() string { return n.name + ":1" }

// start boots the machine (a fresh /run) with its daemon.
func (n *testNode) start(bootstrap *cib.CIB) {
	n.state, n.kept, n.note = &memoryState{}, &memoryRight{}, &memoryNote{}
	n.daemon(bootstrap)
}

// daemon starts the daemon alone.
func (n *testNode) daemon(bootstrap *cib.CIB) {
	t := n.c.t
	t.Helper()
	n.endDeputy()
	n.fabric = n.c.net.Attach(n.addr(), n.name)
	n.cause = make(chan string, 1)
	nd, err := New(Config{
		Name: n.name, Fabric: n.fabric, Timing: cmp.Or(n.timing, halfSecond()), Planner: n.c.plan, Log: testLog().With("node", n.name),
		Clock:    func() time.Duration { return time.Hour + time.Since(n.c.born) },
		Store:    store.Config{Memory: n.disk, Incarnation: "1", Bootstrap: bootstrap},
		Lookup:   func(resources.AgentID) (resources.Agent, error) { return n.c.world, nil },
		Harmless: func(id resources.AgentID) bool { return !n.exclusive.Load() && id.Type != "Slow" }, Fencer: n.c.world, Kill: n.c.world.Kill,
		Alerts: n.deliverAlert, AlertLedger: &n.ledger, Problems: n.seenProblems,
		Witness: n.witness, Waiting: func(text string) { n.waiting.Store(text) },
		State: n.state, SavedLease: n.kept, Guard: n.guard(), Watchdog: n.watchdog,
		FlushGuard: n.flushGuard, Deputy: n.note, Wire: testWire{n}, Events: n.journal,
		AllowWatchdog: func(span time.Duration) error {
			if n.watchdogStuck.Load() {
				return os.ErrInvalid
			}
			n.watchdogRideOut.Store(int64(span))
			return nil
		},
		Stop: func(cause string) {
			select {
			case n.cause <- cause:
			default:
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	n.Node = nd
	ctx, cancel := context.WithCancel(context.Background())
	n.stop, n.ended = cancel, make(chan error, 1)
	go func() { n.ended <- nd.Run(ctx) }()
}

// testLog is shown if SYSTOLE_TEST_LOG is set. A seeded test always writes it, because formatting a map takes a random number,
// and a replay with the log must take the same course as the run without it.
func testLog() *slog.Logger {
	switch {
	case os.Getenv("SYSTOLE_TEST_LOG") != "":
		return slog.New(slog.NewTextHandler(os.Stderr, nil))
	case replay.Seeded():
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	return slog.New(slog.DiscardHandler)
}

// kernelGuard is what the kernel does for an address: it falls silent when the
// lease ends, whether or not the daemon lives.
type kernelGuard struct {
	mu    sync.Mutex
	timer *time.Timer
}

func (g *kernelGuard) Renew(remaining time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer.Reset(remaining)
}

func (n *testNode) guard() leaseholder.Guard {
	if n.kernel == nil {
		n.kernel = &kernelGuard{timer: time.AfterFunc(time.Hour, func() { n.c.world.silence(n.name) })}
	}
	return n.kernel
}

// kill ends the daemon as kill -9 does: its resources go on running.
func (n *testNode) kill() {
	n.c.net.PowerOff(n.addr())
	n.halt()
}

// killBoth ends the daemon and its deputy: nobody stops the resources.
func (n *testNode) killBoth() {
	n.kill()
	n.endDeputy()
}

func (n *testNode) endDeputy() {
	if n.deputy != nil {
		n.deputy()
		n.deputy = nil
	}
}

// powerOff ends the machine.
func (n *testNode) powerOff() {
	n.c.world.off(n.name)
	n.killBoth()
	n.c.world.off(n.name)
}

// halt ends the daemon; its deputy takes over.
func (n *testNode) halt() {
	if n.stop == nil {
		return
	}
	n.stop()
	<-n.ended
	n.stop = nil
	n.fabric.Close()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	cfg := n.cfg
	go func() { ended <- RunDeputy(ctx, cfg) }()
	n.deputy = func() { cancel(); <-ended }
}

func (c *testCluster) end() {
	for _, n := range c.nodes {
		n.halt()
		n.endDeputy()
		if n.kernel != nil {
			n.kernel.timer.Stop()
		}
	}
	// net/http keeps a connection with an unread request for half a second, and no goroutine may outlive the test.
	time.Sleep(time.Second)
	// Two runs of a seed that have differed in anything are all but sure to draw different numbers here.
	testLog().Info("the test has ended", "calls", c.world.calls, "random", rand.Uint64())
}

// holder is the node a resource runs on, and it is not the DC.
func (c *testCluster) holder(rsc string) *testNode {
	c.t.Helper()
	c.until(rsc+" runs on one node", func() bool { return len(c.world.where(rsc)) == 1 && c.settled() })
	n := c.nodes[c.world.where(rsc)[0]]
	if n != c.dc() {
		return n
	}
	if err := n.Store().HandOver(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	c.until("another DC", func() bool { return c.dc() != nil && c.dc() != n && c.settled() })
	return n
}

// until waits in virtual time for a condition, at most a minute.
func (c *testCluster) until(what string, cond func() bool) time.Duration {
	c.t.Helper()
	began := time.Now()
	for !cond() {
		if time.Since(began) > time.Minute {
			c.t.Fatalf("not within a minute: %s\n%s", what, c.dump())
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
	}
	return time.Since(began)
}

func (c *testCluster) dump() string {
	var b strings.Builder
	for _, name := range []string{"a", "b", "c"} {
		if n := c.nodes[name]; n != nil && n.stop != nil {
			ctl := n.Controller()
			fmt.Fprintf(&b, "%s: dc %+v controller %v, index %d, cause %q, waits for %v %+v, lease %v\n",
				name, n.Store().DC(), ctl.State, ctl.Index, ctl.Trigger, ctl.Waiting, ctl.Pending(), n.LeaseRemaining())
			if n.Store().DC().Active {
				b.WriteString(n.CIB().String())
			}
		}
	}
	fmt.Fprintf(&b, "active: %v\ncalls: %v\n", c.world.active, c.world.calls)
	return b.String()
}

// dc is the present DC; nil without one.
func (c *testCluster) dc() *testNode {
	for _, n := range c.nodes {
		if n.stop != nil && n.Store().DC().Active {
			return n
		}
	}
	return nil
}

func (c *testCluster) settled() bool {
	d := c.dc()
	return d != nil && d.Controller().Settled() && d.Controller().Index >= d.Store().Snapshot().Index
}

// runsOn waits until a resource is active on one node and the cluster is settled.
func (c *testCluster) runsOn(rsc, node string) {
	c.t.Helper()
	c.until(rsc+" on "+node, func() bool { return slices.Equal(c.world.where(rsc), []string{node}) && c.settled() })
}

// never fails when something was active twice.
func (c *testCluster) neverTwice() {
	c.t.Helper()
	if len(c.world.twice) > 0 {
		c.t.Errorf("active twice at: %v", c.world.twice)
	}
}

// halfSecond is the timing of these tests: its spans are round.
func halfSecond() lease.Timing {
	t, err := lease.Derive(500 * time.Millisecond)
	if err != nil {
		panic(err)
	}
	return t
}

func (n *Node) backend() backend { return n.api }
