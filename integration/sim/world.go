package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/control/pair"
	"systole/crm/node/leaseholder"
	"systole/integration/atrest"
)

// world knows what really runs on which machine, whatever the daemons believe. Only agents,
// the kernel guard, fencing and power cuts change it. Each change is checked: see exclusive.
type world struct {
	born  time.Time
	fail  func(format string, args ...any)
	trace *trace
	// takeover is what a pair may run twice while it is not together.
	takeover pair.Reach

	mu          sync.Mutex
	rng         *rand.Rand
	machines    map[string]*machine
	uses        map[thing]map[string]use // in use on which machines
	last        map[string]string        // resource → where it was started last
	agentFaults agentFaults
	fence       deviceFaults
	count       map[string]int
	misled      bool // the administrator has confirmed something false, so anything may run twice
	forked      bool // see permitFork

	divided, dropsPings bool // faults of the clients' network
	noRouter            bool // it has none
	hasLAN              bool // some addresses are on a second network

	broken map[string]bool               // the resources that cannot start
	doomed map[atrest.Instance]time.Time // when they will crash

	parts *parts // nil before their story

	lastContact time.Time      // of a pair
	commands    sync.WaitGroup // those that fence devices have accepted
}

// use says which resource uses a thing on one machine.
type use struct {
	rsc    string
	params map[string]string // with which it was started
	number int               // of that start, among all
	// For a guest that arrived by live migration: its node may not know of it until then (resources/executor,
	// "Live migration").
	unseen time.Time
}

// heard says whether a thing in use on a machine has an effect outside it: the machine is
// on, and the kernel guard does not silence the address. The caller holds the lock.
func (w *world) heard(t thing, m *machine) bool {
	_, used := w.uses[t][m.name]
	return used && m.on && (t.kind != address || m.guard.open)
}

// counts is heard without what is excused.
func (w *world) counts(t thing, m *machine) bool {
	return w.heard(t, m) && !m.excused(t, w.uses[t][m.name])
}

// where lists the machines on which a resource has an effect.
func (w *world) where(rsc string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.active(rsc, w.heard)
}

// active is where, for callers that hold the lock.
func (w *world) active(rsc string, matters func(thing, *machine) bool) []string {
	var out []string
	for t, on := range w.uses {
		for name, u := range on {
			if u.rsc == rsc && matters(t, w.machines[name]) && !slices.Contains(out, name) {
				out = append(out, name)
			}
		}
	}
	slices.Sort(out)
	return out
}

// arriving says whether a resource may run on a machine whose daemon does not know of it yet.
func (w *world) arriving(rsc, machine string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, on := range w.uses {
		if u := on[machine]; u.rsc == rsc && time.Now().Before(u.unseen) {
			return true
		}
	}
	return false
}

// exclusive fails the run if a thing, or the resource that uses it, is active on two
// machines. It is called after every change of the world. The caller holds the lock.
func (w *world) exclusive(t thing, cause string) {
	if !w.mayShare(t) {
		w.single(t, cause)
	}
}

// single is exclusive without the exceptions of a pair.
func (w *world) single(t thing, cause string) {
	var on []string
	for name, u := range w.uses[t] {
		if !w.counts(t, w.machines[name]) {
			continue
		}
		on = append(on, name)
		if both := w.active(u.rsc, w.counts); len(both) > 1 {
			w.fail(safety+"%s is active on %v (%s)", u.rsc, both, cause)
			return
		}
	}
	if len(on) > 1 {
		slices.Sort(on)
		w.fail(safety+"%v is in use on %v (%s)", t, on, cause)
	}
}

// start records that a resource uses a thing, and checks that it was allowed to start.
// The caller holds the lock.
func (w *world) start(t thing, m *machine, u use) {
	if _, adopted := w.uses[t][m.name]; adopted {
		return
	}
	for other := range w.uses[t] {
		if o := w.machines[other]; w.counts(t, o) && !w.mayShare(t) {
			w.fail(safety+"%s starts on %s too early: %s is on and still uses %v", u.rsc, m.name, other, t)
		}
	}
	w.trace.add(m.name, "start %s (%v)", u.rsc, t)
	w.count["starts"]++
	u.number = w.count["starts"]
	m.starts++
	if old := w.last[u.rsc]; old != "" && old != m.name {
		w.count["moves"]++
		if w.uses[t][old].rsc != "" {
			w.count["moves past a fallen guard"]++
		}
	}
	w.last[u.rsc] = m.name
	w.take(t, m, u)
	w.exclusive(t, "started on "+m.name)
}

func (w *world) take(t thing, m *machine, u use) {
	if w.uses[t] == nil {
		w.uses[t] = make(map[string]use)
	}
	w.uses[t][m.name] = u
}

// stop records that a resource no longer uses a thing. An agent stops only what its parameters
// name: if they differ from those of the start, something stays in use for ever, and the run
// fails. The caller holds the lock.
func (w *world) stop(t thing, m *machine, rsc string) {
	if _, used := w.uses[t][m.name]; used {
		w.trace.add(m.name, "stop %s (%v)", rsc, t)
		delete(w.uses[t], m.name)
		m.stops++
		if t.kind != address {
			m.dataStops++
		}
	}
	for other, on := range w.uses {
		if u, left := on[m.name]; left && u.rsc == rsc && other.kind == t.kind {
			w.fail(safety+"%s was started on %s with %v, and is stopped there with %v", rsc, m.name, other, t)
		}
	}
}

// kernelGuard is the simulated kernel guard. It silences a machine's addresses when the
// node lease ends, whatever the daemon does. It counts on the machine's clock, as a kernel does.
type kernelGuard struct {
	w     *world
	m     *machine
	open  bool
	end   time.Time
	timer *time.Timer
}

// Renew implements leaseholder.Guard.
func (g *kernelGuard) Renew(remaining time.Duration) {
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	if !g.m.on || g.m.paused() {
		return
	}
	g.open = remaining > 0
	g.fallIn(time.Duration(float64(remaining) / g.m.rate))
	if remaining == leaseholder.Forever && (g.m.c.unfenced || g.m.c.fencing && g.m.isAuxiliary()) { // requires=quorum waits for no proof
		g.m.excuse.addresses = true
	}
	if g.open {
		for t := range g.w.uses {
			if t.kind == address {
				g.w.exclusive(t, "guard renewed on "+g.m.name)
			}
		}
	}
}

// fallIn needs the lock.
func (g *kernelGuard) fallIn(d time.Duration) {
	g.end = time.Now().Add(d)
	g.timer.Reset(d)
}

func (g *kernelGuard) fall() {
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	if g.open {
		g.w.trace.add(g.m.name, "guard falls")
		for t := range g.w.uses {
			if t.kind == address && g.w.heard(t, g.m) {
				g.m.falls++
			}
		}
	}
	g.open = false
}

func (w *world) note(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count[what]++
}

func (w *world) counted(what string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count[what]
}

// trace keeps the events of a run.
type trace struct {
	born   time.Time
	mu     sync.Mutex
	events []string
}

// traceLines is how many events are printed when a run fails.
const traceLines = 400

func (t *trace) add(node, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events = append(t.events, fmt.Sprintf("%9.3f %-3s %s", time.Since(t.born).Seconds(), node, fmt.Sprintf(format, args...)))
}

func (t *trace) all() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clip(t.events)
}

// String returns the last events.
func (t *trace) String() string {
	events := t.all()
	return strings.Join(events[max(0, len(events)-traceLines):], "\n")
}
