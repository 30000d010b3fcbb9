package silence

import (
	"slices"
	"time"
)

// This file reduces the samples of one round to a finding.

// finding is what a silent server is doing. The better excuses come first.
type finding int

const (
	serving finding = iota
	onStorage
	onServer
	onClients
	starved
	onFileLock
	working
	frozen
	spinning
	stuck
)

// evidence is what the samples of a round have shown. The zero value has seen none.
type evidence struct {
	samples    int
	shown      [stuck]int // in how many samples
	cpu        map[int]cpuUse
	clients    map[uint64]socket // of the last sample
	peak       int               // the most clients at once
	admissions admissions

	queue    bool // connections waited to be accepted in the last sample
	turnover bool // a connection has ended, perhaps only because its client gave up
	program  string
	backend  string
}

// cpuUse is a thread's use of the processor.
type cpuUse struct {
	samples  int // in which it could run
	from, to time.Duration
}

const (
	// spinTime is far more processor time than it takes to attend to a connection.
	spinTime = 500 * time.Millisecond
	// maxIdleBytes is more than a greeting or a heartbeat, which a server may send although it serves nobody.
	maxIdleBytes = 512
)

func (e *evidence) add(now sample, kind Kind) {
	clients := map[uint64]socket{}
	for _, p := range now.processes {
		for _, c := range p.clients {
			clients[c.cookie] = c
		}
		e.addCPUUse(p.threads)
	}
	advanced := e.advanced(clients, kind)
	finished := e.finished(now, clients)
	e.admissions.add(clients, advanced, now.closed)
	backend, waits := now.awaitedBackend()
	for f, shown := range map[finding]bool{
		serving:    e.samples > 0 && (finished || len(advanced) > 0),
		onStorage:  now.has(inStorage),
		onServer:   kind != Database && waits,
		onClients:  kind != Database && now.fullOfIdleClients(),
		onFileLock: now.lockedOut,
		working:    kind != Database && now.atWork(kind),
		frozen:     now.has(suspended),
	} {
		if shown {
			e.shown[f]++
		}
	}
	e.samples++
	e.clients = clients
	e.peak = max(e.peak, len(clients))
	e.queue = now.queue
	e.program = now.program
	e.backend = max(e.backend, backend)
}

func (e *evidence) addCPUUse(threads []thread) {
	if e.cpu == nil {
		e.cpu = map[int]cpuUse{}
	}
	for _, t := range threads {
		if t.activity != runnable {
			continue
		}
		r, known := e.cpu[t.id]
		if !known {
			r.from = t.cpu
		}
		e.cpu[t.id] = cpuUse{r.samples + 1, r.from, t.cpu}
	}
}

// finished tells whether the server has finished with a client since the last sample. It also notes turnover.
func (e *evidence) finished(now sample, clients map[uint64]socket) bool {
	for id := range e.clients {
		if _, open := clients[id]; open {
			continue
		}
		e.turnover = true
		if now.queue || now.closed[id] {
			return true
		}
	}
	return false
}

// advanced returns the connections on which a client has been served since the last sample.
func (e evidence) advanced(clients map[uint64]socket, kind Kind) map[uint64]bool {
	found := map[uint64]bool{}
	for id, c := range clients {
		before, known := e.clients[id]
		mayBeGreeting := kind == Database && !known
		replied := c.written > before.written && (before.turn == thisEnd || c.received > before.received)
		streamed := c.written > before.written+maxIdleBytes
		onlyHandshake := !known && c.turn == thisEnd
		if (replied || streamed) && !mayBeGreeting && !onlyHandshake {
			found[id] = true
		}
	}
	return found
}

func (e evidence) finding() finding {
	mostly := func(samples int) bool { return 2*samples > e.samples }
	spins, starves := false, false
	for _, r := range e.cpu {
		spins = spins || r.to-r.from >= spinTime
		starves = starves || mostly(r.samples) && r.to-r.from < spinTime
	}
	applies := map[finding]bool{serving: e.shown[serving] > 0, starved: starves, spinning: spins}
	for f := range stuck {
		if applies[f] || mostly(e.shown[f]) {
			return f
		}
	}
	// A server that alternates between excuses shows none of them most of the time.
	if mostly(e.shown[onStorage] + e.shown[onServer] + e.shown[onClients] + e.shown[working]) {
		return working
	}
	return stuck
}

// clearlyBusy tells whether the rest of a round could be spared.
func (e evidence) clearlyBusy() bool {
	f := e.finding()
	return f == serving || e.queue && (f == onServer || f == onClients)
}

func (p process) count(activities ...activity) (n int) {
	for _, t := range p.threads {
		if slices.Contains(activities, t.activity) {
			n++
		}
	}
	return n
}

// occupied counts the threads that may have a request in hand. Where others wait for a lock, one that loops and a timer that sleeps are not two workers.
func (p process) occupied() int {
	if p.count(inLock) > 0 {
		return max(p.count(runnable), p.count(asleep))
	}
	return p.count(runnable, asleep)
}

func (s sample) has(a activity) bool {
	return slices.ContainsFunc(s.processes, func(p process) bool { return p.count(a) > 0 })
}

// awaitedBackend finds another server that owes this one an answer. Among several it always names the same.
func (s sample) awaitedBackend() (backend string, found bool) {
	for _, p := range s.processes {
		if len(p.clients) == 0 || p.count(inSocket) == 0 {
			continue
		}
		for _, b := range p.backends {
			pooled := !s.queue && b.idle > stalledAfter
			if b.turn == otherEnd || b.turn == eitherEnd && !pooled {
				backend = max(backend, b.remote)
				found = true
			}
		}
	}
	return backend, found
}

// fullOfIdleClients tells whether the server is full of connections on which it owes nothing.
func (s sample) fullOfIdleClients() bool {
	all, idle := 0, 0
	for _, p := range s.processes {
		all += len(p.clients)
		attentive := p.count(inSocket) > 0
		for _, c := range p.clients {
			if attentive && c.turn != thisEnd {
				idle++
			}
		}
	}
	return s.queue && 2*idle > all
}

// atWork tells whether requests may merely be slow. A single thread that holds up a whole server is not given that benefit.
func (s sample) atWork(kind Kind) bool {
	if s.noSockets {
		return !s.has(suspended)
	}
	workers, occupied := 0, 0
	for _, p := range s.processes {
		if len(p.clients) == 0 {
			continue
		}
		workers++
		occupied += min(len(p.clients), p.occupied())
		if s.queue && p.count(inSocket) > 0 {
			return true // it attends to its connections, and takes no more
		}
	}
	return occupied > 1 || occupied == 1 && (workers > 1 || kind != General)
}
