package hangcheck

import (
	"slices"
	"time"
)

// This file works out why a server does not answer. While a monitor waits (a round), the server's threads and sockets
// are sampled twice a second, and the samples are reduced to one finding. It does no I/O.

// finding is what a server is doing while it does not answer. If several apply, the first one counts.
type finding int

const (
	serving    finding = iota // it answers other clients
	onStorage                 // a thread is in uninterruptible sleep
	onServer                  // it waits for a backend
	onClients                 // it is full of idle keep-alive connections
	starved                   // it gets hardly any processor time
	onFileLock                // another program holds a file lock
	working                   // its workers are busy with requests
	frozen                    // its threads are suspended
	spinning                  // it uses the processor without progress
	stuck                     // none of the above
)

// evidence is what the samples of a round have shown. The zero value has seen none.
type evidence struct {
	samples    int
	shown      [stuck]int        // by finding, how many samples showed it
	cpu        map[int]cpuUse    // by thread ID
	clients    map[uint64]socket // of the last sample
	peak       int               // the most clients at once
	admissions admissions

	mayAnswer bool   // some sample has shown no sign of a hang; see [sample.mayAnswer]
	queue     bool   // connections waited to be accepted in the last sample
	turnover  bool   // a connection has ended, perhaps only because its client gave up
	program   string // the name of the listening process
	backend   string // the address of the backend that it waits for
}

// cpuUse is a thread's use of the processor.
type cpuUse struct {
	samples  int           // in which it was runnable
	from, to time.Duration // its total processor time in the first and the last of those
}

const (
	// spinTime is far more processor time than it takes to attend to a connection.
	spinTime = 500 * time.Millisecond
	// maxIdleBytes is more than a greeting or a heartbeat, which a server may send although it serves nobody.
	maxIdleBytes = 512
)

// add compares a sample with the one before, and counts the findings that it shows.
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
	e.mayAnswer = e.mayAnswer || now.mayAnswer()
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

// finished reports whether the server has finished with a client since the last sample: it closed the connection itself, or the
// connection ended while others were queuing. It also sets e.turnover if any connection has ended.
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

// finding returns the first finding, in declaration order, that most samples show. For serving, one sample is enough.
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
	// A server that alternates between these findings shows none of them in most samples.
	if mostly(e.shown[onStorage] + e.shown[onServer] + e.shown[onClients] + e.shown[working]) {
		return working
	}
	return stuck
}

// clearlyBusy reports whether the evidence is strong enough to end the round early.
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

// occupied counts the threads that may be handling a request. If some threads wait for a lock, runnable and sleeping threads are
// not added up: a deadlocked server with one looping thread and one timer thread must not seem to have two workers.
func (p process) occupied() int {
	if p.count(inLock) > 0 {
		return max(p.count(runnable), p.count(asleep))
	}
	return p.count(runnable, asleep)
}

func (s sample) has(a activity) bool {
	return slices.ContainsFunc(s.processes, func(p process) bool { return p.count(a) > 0 })
}

// awaitedBackend returns the address of a backend whose reply the server awaits. Of several, it picks the greatest address.
func (s sample) awaitedBackend() (backend string, found bool) {
	for _, p := range s.processes {
		if len(p.clients) == 0 || p.count(inSocket) == 0 {
			continue
		}
		for _, b := range p.backends {
			pooled := !s.queue && b.idle > stalledAfter // an unused connection in a pool
			if b.turn == otherEnd || b.turn == eitherEnd && !pooled {
				backend = max(backend, b.remote)
				found = true
			}
		}
	}
	return backend, found
}

// fullOfIdleClients reports whether connections queue while most of the accepted ones have had their answer.
func (s sample) fullOfIdleClients() bool {
	all, idle := 0, 0
	for _, p := range s.processes {
		all += len(p.clients)
		pollsSockets := p.count(inSocket) > 0
		for _, c := range p.clients {
			if pollsSockets && c.turn != thisEnd {
				idle++
			}
		}
	}
	return s.queue && 2*idle > all
}

// atWork reports whether the server's workers may just be handling slow requests. A General server with only one worker process
// and one busy thread does not count, because that cannot be distinguished from a hang.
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
			return true // the process is polling its connections, but is too full to accept more
		}
	}
	return occupied > 1 || occupied == 1 && (workers > 1 || kind != General)
}
