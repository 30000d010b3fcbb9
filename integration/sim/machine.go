package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/control/controller"
	"systole/crm/control/pair"
	"systole/crm/node"
	"systole/crm/node/leaseholder"
	"systole/crm/service/events"
	"systole/crm/service/restarter"
	"systole/integration/sim/fabric"
	"systole/resources"
)

// machine is one simulated computer. Its disk survives a power cut. The files in /run, and what its
// agents started, survive only a restart of the daemon.
type machine struct {
	c      *cluster
	name   string
	member string  // the name of its node: its own, unless it runs a copy
	rate   float64 // of its clock: 1 is exact
	dial   atomic.Pointer[dial]

	witness atomic.Bool // its next daemon only votes
	journal journal     // this file and the next outlast a power cut
	ledger  runState

	// guarded by world.mu
	on      bool
	boot    int
	guard   *kernelGuard
	offside bool // it is cut off from the clients' network
	noPings bool // its firewall drops pings, and ARP still works
	starts  int  // how many it has seen
	stops   int
	falls   int                // how often it has lost its power, or its guard has silenced an address
	pdu     bool               // it may use the fencing device
	copies  map[thing]bool     // databases that run here, promoted or not
	orphans map[string]*orphan // by the mark of the operation

	dataStops int // how often something other than an address has stopped or was demoted
	excuse    excuse
	noCarrier bool
	lan       lanPort
	jammed    bool // its disks cannot be stopped
	stubborn  stubbornness
	shot      shot // the last one that has cut its power
	hitAt     time.Time

	hibernated bool
	foundOn    time.Time // by a fencing

	run struct { // the files in /run: a power cut deletes them
		state runState
		kept  runRecorder
		note  runNote
	}

	mu       sync.Mutex // guards what follows; never held while waiting
	disk     *store.Memory
	defect   fabric.Defect
	disks    int          // how many it has had
	held     bool         // the administrator keeps it switched off
	stranger bool         // its disk is not one of those with which the cluster was formed
	timing   lease.Timing // of its next daemon
	daemon   *daemon
	deputy   func()    // ends the deputy of the last daemon; nil without one
	ending   int       // how many daemons are about to end
	over     bool      // the simulation has ended: nobody would end another deputy
	due      time.Time // when the machine or its daemon comes back; zero means not planned
}

// daemon is one run of systoled.
type daemon struct {
	*node.Node
	fabric    *fabric.Node
	life      context.Context
	stop      context.CancelFunc
	ended     chan error
	config    node.Config
	dismissed *atomic.Bool // it has asked to be ended
	dead      *atomic.Bool // it was killed; scripts that it started may go on
}

// while makes the context of a request, which ends when the daemon ends that answers it.
func (d *daemon) while(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	ended := context.AfterFunc(d.life, cancel)
	return ctx, func() { ended(); cancel() }
}

// isDC says whether the daemon is the DC of the shared log.
func (d *daemon) isDC() bool {
	dc := d.Store().DC()
	return dc.Active && !dc.Apart
}

// shared calls look, and says whether that has seen the shared log and not the branch of a pair.
func (d *daemon) shared(read func()) bool {
	if d.state().Apart() {
		return false
	}
	read()
	return !d.state().Apart()
}

func (d *daemon) state() pair.State {
	r, _ := d.Pair()
	return r.State
}

func (m *machine) addr() string { return m.name + ":1" }

// up returns the running daemon, or nil.
func (m *machine) up() *daemon {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.daemon
}

// responsive is up, but nil while the machine is paused.
func (m *machine) responsive() *daemon {
	if m.paused() {
		return nil
	}
	return m.up()
}

func (m *machine) setTiming(t lease.Timing) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.timing = t
}

func (m *machine) nextTiming() lease.Timing {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.timing
}

// drive returns the disk that the machine has now.
func (m *machine) drive() *store.Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.disk
}

// powerOn switches the machine on and starts its daemon. first is the CIB of a new cluster, or nil.
func (m *machine) powerOn(first *cib.CIB) {
	m.run.state, m.run.note = runState{}, runNote{}
	m.run.kept.erase()
	w := m.c.world
	w.mu.Lock()
	m.on, m.hibernated = true, false
	m.boot++
	m.guard.open = false
	w.mu.Unlock()
	m.start(first)
}

// powerOff cuts the power. The other machines only notice that this one is silent.
func (m *machine) powerOff() {
	w := m.c.world
	w.mu.Lock()
	m.on, m.guard.open = false, false
	m.falls++
	m.jammed = false
	m.stubborn = stubbornness{}
	m.excuse = excuse{}
	m.guard.timer.Stop()
	m.pdu, m.copies = false, make(map[thing]bool)
	for _, on := range w.uses {
		delete(on, m.name)
	}
	w.mu.Unlock()
	m.c.trace.add(m.name, "power off")
	m.end(false)
	m.relieve()
}

// kill kills only the daemon. Its resources go on running, its connections are closed, and its deputy acts for it.
func (m *machine) kill() {
	m.c.trace.add(m.name, "daemon killed")
	m.end(true)
}

// depute lets the deputy of a dead daemon act until the returned function is called.
func (m *machine) depute(d *daemon) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	dead, ended := new(atomic.Bool), make(chan error, 1)
	c := d.config
	c.LeaseEndAlarm = nil
	c.Lookup = func(resources.AgentID) (resources.Agent, error) { return agent{m.c.world, m, dead}, nil }
	go func() { ended <- node.RunDeputy(ctx, c) }()
	return func() { dead.Store(true); cancel(); <-ended }
}

// relieve ends the deputy.
func (m *machine) relieve() {
	m.mu.Lock()
	end := m.deputy
	m.deputy = nil
	m.mu.Unlock()
	if end != nil {
		end()
	}
}

// end ends the daemon and waits until all its goroutines have ended: a dead process cannot write
// to the disk. politely closes its connections, as the kernel does for a killed process.
func (m *machine) end(politely bool) {
	m.mu.Lock()
	d := m.daemon
	m.daemon = nil
	if d != nil {
		m.ending++
	}
	m.mu.Unlock()
	if d == nil {
		return
	}
	if politely {
		d.fabric.Close()
	} else {
		m.c.net.PowerOff(m.addr())
	}
	d.config.Fabric.Close() // a Mesh has goroutines
	m.drive().Hang(false)
	d.dead.Store(true)
	d.stop()
	<-d.ended
	m.mu.Lock()
	if m.ending--; politely && !m.over {
		m.deputy = m.depute(d)
	}
	m.mu.Unlock()
}

// start starts the daemon on a machine that is on.
func (m *machine) start(first *cib.CIB) {
	m.relieve()
	m.spoilDisk()
	c := m.c
	f := c.net.Attach(m.addr(), m.member)
	sc := store.Config{Memory: m.drive(), Incarnation: fmt.Sprint(m.disks), Bootstrap: first}
	dead, dismissed := new(atomic.Bool), new(atomic.Bool)
	ctx, cancel := context.WithCancel(context.Background())
	nc := node.Config{
		Name: m.member, Cluster: "sim", Fabric: m.connect(f), Voters: c.opts.voters, Clock: m.clock, Timing: m.nextTiming(), Planner: c.planner(),
		Log:   slog.New(&listener{m: m}),
		Store: sc, Witness: m.witness.Load(),
		BeatAlarm: alarm{leaseholder.NewTimerAlarm(), m, ctx}, LeaseEndAlarm: alarm{leaseholder.NewTimerAlarm(), m, ctx},
		Lookup:   func(resources.AgentID) (resources.Agent, error) { return agent{c.world, m, dead}, nil },
		Harmless: func(a resources.AgentID) bool { return kind(a.Type) == address || kind(a.Type) == server },
		Fencer:   fencer{m, time.Now(), m.nextTiming().DetectWithin}, Guard: m.guard, Wire: wire{m},
		Suicide: func(string) { m.comeBack(time.Now().Add(2 * time.Second)); go m.powerOff() },
		State:   &m.run.state, SavedLease: &m.run.kept, Outlived: m.outlived, Deputy: &m.run.note,
		Stop: func(cause string) { c.trace.add(m.name, "asked to stop: %s", cause); dismissed.Store(true) },
	}
	if c.equip != nil {
		c.equip(m, &nc)
	}
	n, err := node.New(nc)
	if err != nil {
		c.fail("%s does not start: %v", m.name, err)
		nc.Fabric.Close()
		cancel()
		return
	}
	d := &daemon{Node: n, fabric: f, life: ctx, stop: cancel, ended: make(chan error, 1), dead: dead, dismissed: dismissed, config: nc}
	go func() {
		var beside sync.WaitGroup
		running, ended := context.WithCancel(ctx)
		if c.equip != nil { // only then are there commands to finish
			restarts := restarter.Restarter{CIB: n.CIB, Changed: n.Changed, Backend: n.Backend(), Log: nc.Log}
			beside.Go(func() { restarts.Run(running) })
		}
		err := n.Run(ctx)
		ended()
		beside.Wait()
		if d.ended <- err; m.up() == d {
			m.died(d, err)
		}
	}()
	m.mu.Lock()
	m.daemon, m.due = d, time.Time{}
	newcomer := m.stranger
	m.mu.Unlock()
	m.spoilDisk()
	if newcomer { // the first disks were taken in by form
		go m.enter(d)
	}
}

// died handles a daemon that has ended by itself. Only a failed write is a reason for that, or a log that has lost against the peer's.
func (m *machine) died(d *daemon, err error) {
	m.c.trace.add(m.name, "the daemon ends: %v", err)
	if errors.Is(err, store.ErrDiscarded) && m.c.world.mayFork() {
		saved, _, err := d.Store().Tail() // as Discard does; a disk in memory has no files
		m.c.must(err)
		m.c.mu.Lock()
		m.c.discarded = append(m.c.discarded, saved)
		m.c.mu.Unlock()
		m.mu.Lock()
		m.stranger = true
		m.mu.Unlock()
	} else if !errors.Is(err, store.ErrCorrupt) && !errors.Is(err, store.ErrFull) {
		m.c.fail("the daemon of %s has ended: %v", m.name, err)
	}
	m.comeBack(time.Now().Add(2 * time.Second))
	m.kill()
}

// planner calls the scheduler as systoled does. The DC survives a fault of the scheduler, but the simulation fails.
func (c *cluster) planner() controller.Planner {
	ask := controller.Scheduler()
	return func(input *cib.CIB, now time.Time) (p controller.Plan, err error) {
		defer func() {
			if p.Graph == nil || len(p.Faults) > 0 {
				c.fail(safety+"the scheduler panicked or planned something unsafe: %q", p.Faults)
			}
		}()
		return ask(input, now)
	}
}

// runState and runKeeper simulate two files in /run.
type runState struct {
	mu sync.Mutex
	b  []byte
}

func (s *runState) Load() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b, nil
}

func (s *runState) Save(b []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.b = b
	return nil
}

type runRecorder struct {
	mu   sync.Mutex
	kept leaseholder.Saved
	ok   bool
}

func (k *runRecorder) Load() (leaseholder.Saved, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.kept, k.ok
}

func (k *runRecorder) Save(kept leaseholder.Saved) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.kept, k.ok = kept, true
	return nil
}

func (k *runRecorder) erase() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.kept = leaseholder.Saved{}
	k.ok = false
}

type runNote struct{ less atomic.Int64 }

func (n *runNote) Load() time.Duration     { return time.Duration(n.less.Load()) }
func (n *runNote) Save(less time.Duration) { n.less.Store(int64(less)) }

// listener receives the daemon's log, copies it to the trace and counts some decisions.
type listener struct {
	m     *machine
	attrs []slog.Attr
}

func (l *listener) Enabled(_ context.Context, level slog.Level) bool {
	return level >= events.LevelFact
}
func (l *listener) WithGroup(string) slog.Handler { return l }
func (l *listener) WithAttrs(a []slog.Attr) slog.Handler {
	return &listener{l.m, append(l.attrs[:len(l.attrs):len(l.attrs)], a...)}
}

func (l *listener) Handle(_ context.Context, r slog.Record) error {
	line := r.Message
	part := false
	show := func(a slog.Attr) bool {
		part = part || a.Key == "part"
		line += " " + a.String()
		return true
	}
	for _, a := range l.attrs {
		show(a)
	}
	r.Attrs(show)
	// Too frequent for the trace: the clients' writes, raft's own messages and its refused connections.
	if !part && !strings.Contains(line, " set register to ") && r.Message != "raft stream refused" {
		l.m.c.trace.add(l.m.name, "%s", line)
	}
	switch r.Message {
	case "the lost node's resources are now known to be stopped":
		l.m.c.world.note("proofs")
	case "DC":
		r.Attrs(func(a slog.Attr) bool {
			if a.Key == "active" && a.Value.Bool() {
				l.m.c.world.note("DC changes")
			}
			return true
		})
	}
	return nil
}
