package hangcheck

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"systole/resources"
)

func showing(f finding, queue bool) evidence {
	e := evidence{samples: 1, queue: queue}
	if f != stuck {
		e.shown[f] = 1
	}
	e.admissions.answered = f == serving
	return e
}

func TestEveryWaitEnds(t *testing.T) {
	const never = 0
	type course struct{ critical, fails, failsAgain int } // in seconds, with rounds of 5
	for name, c := range map[string]struct {
		seen evidence
		in   circumstances
		want course
	}{
		"rush":                      {showing(serving, true), circumstances{about: page, spare: true, firm: true}, course{}},
		"one page is stuck":         {showing(serving, false), circumstances{about: page}, course{never, 605, never}},
		"locked table":              {showing(onServer, true), circumstances{spare: true}, course{35, 605, never}},
		"this machine's backend":    {showing(onServer, false), circumstances{spare: true}, course{never, 5, 10}},
		"shared backend":            {showing(onServer, false), circumstances{}, course{35, 605, never}},
		"storage":                   {showing(onStorage, true), circumstances{}, course{35, never, never}},
		"storage beside a spare":    {showing(onStorage, true), circumstances{spare: true}, course{never, 5, 10}},
		"doubt":                     {showing(working, true), circumstances{}, course{35, 65, 670}},
		"doubt with a firm limit":   {showing(working, true), circumstances{firm: true}, course{never, 5, 10}},
		"deadlock":                  {showing(stuck, true), circumstances{}, course{never, 5, 10}},
		"another resource's server": {showing(frozen, true), circumstances{kind: Watched}, course{35, never, never}},
	} {
		var got course
		var s episode
		for second := 5; second < 900 && got.failsAgain == never; second += 5 {
			c.in.began = time.Unix(int64(second-5), 0)
			c.in.now = time.Unix(int64(second), 0)
			var v verdict
			v, s = decide(c.seen, s, c.in)
			switch {
			case v.hung() && got.fails == never:
				got.fails = second
			case v.hung():
				got.failsAgain = second
			case v.busy == resources.BusyStalled && got.critical == never:
				got.critical = second
			}
		}
		if got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOnlyNewClientsPutOffTheCriticalState(t *testing.T) {
	// n counts the samples, of which there are two a second.
	stream := func(id, n uint64) socket {
		return socket{cookie: id, written: (n + 1) << 16, received: 80, turn: otherEnd}
	}
	asking := func(id uint64) socket { return socket{cookie: id, received: 80, turn: thisEnd} }
	answered := func(id uint64) socket { return socket{cookie: id, written: 200, received: 80, turn: otherEnd} }
	chat := func(n uint64) []socket {
		return []socket{{cookie: 1, written: 50 * (n + 1), received: n + 1, turn: otherEnd}}
	}
	dwindling := func(n uint64) (all []socket) {
		for id := n / 20; id < 30; id++ {
			all = append(all, stream(id, n))
		}
		return all
	}
	busy := errors.New("busy")
	const never = 0
	for name, c := range map[string]struct {
		in       circumstances
		queue    bool
		clients  func(n uint64) []socket
		critical int // in seconds
	}{
		"deadlock beside a stream": {critical: 35, clients: func(n uint64) []socket {
			return []socket{stream(1, n), asking(100 + n)}
		}},
		"the same with a page and a spare": {critical: 35, in: circumstances{about: page, firm: true, spare: true},
			clients: func(n uint64) []socket { return []socket{stream(1, n), asking(100 + n)} }},
		"the same with handshakes": {critical: 35, clients: func(n uint64) []socket {
			return []socket{stream(1, n), {cookie: 100 + n/2, written: n % 2 * 4000, received: 80, turn: thisEnd}}
		}},
		"a stream that begins late counts once": {critical: 55, clients: func(n uint64) []socket {
			return []socket{stream(1, n), stream(1+min(n/35, 1), n)}
		}},
		"deadlock beside a chat":           {critical: 35, clients: chat},
		"streams end, and nobody gets in":  {critical: 35, clients: dwindling},
		"the same while connections queue": {critical: 35, queue: true, clients: dwindling},
		"all workers send endless downloads": {critical: 35, queue: true, in: circumstances{kind: Pool},
			clients: func(n uint64) []socket { return []socket{stream(1, n), stream(2, n)} }},
		"downloads of 20 s follow each other": {clients: func(n uint64) []socket {
			return []socket{stream(1+n/40, n%40)}
		}},
		"requests of 20 s beside a stream": {clients: func(n uint64) []socket {
			return []socket{stream(1, n), answered(100 + n/40), asking(101 + n/40)}
		}},
		"a full pool on a Unix socket": {queue: true, in: circumstances{kind: Pool}, clients: func(n uint64) []socket {
			return []socket{{cookie: 1 + n/5}}
		}},
		"database without room": {critical: 35, clients: chat,
			in: circumstances{kind: Database, refusal: busy, noRoom: true}},
		"database with a lock": {in: circumstances{kind: Database, refusal: busy}, clients: chat},
	} {
		var s episode
		critical := never
		for second := 5; second < 200; second += 5 {
			e := s.nextRound()
			for n := uint64(2*second - 10); n < uint64(2*second-2); n++ { // the last second is between the rounds
				p := process{threads: []thread{{activity: inSocket}}, clients: c.clients(n)}
				if c.queue {
					p.threads[0].activity = asleep
				}
				e.add(sample{processes: []process{p}, queue: c.queue}, c.in.kind)
			}
			c.in.began = time.Unix(int64(second-5), 0)
			c.in.now = time.Unix(int64(second), 0)
			v, next := decide(e, s, c.in)
			if v.hung() {
				t.Fatalf("%s: after %d s, %v", name, second, v.err())
			}
			if v.busy == resources.BusyStalled && critical == never {
				critical = second
			}
			stored, _ := json.Marshal(next)
			s = episode{}
			if err := json.Unmarshal(stored, &s); err != nil {
				t.Fatal(err)
			}
		}
		if critical != c.critical {
			t.Errorf("%s: critical after %d s, want %d", name, critical, c.critical)
		}
	}
}

func TestFindings(t *testing.T) {
	worker := func(a activity, clients ...socket) process {
		return process{threads: []thread{{activity: a}}, clients: clients}
	}
	asking := socket{cookie: 1, received: 80, turn: thisEnd}
	for name, c := range map[string]struct {
		kind Kind
		at   func(n uint64) process
		want finding
	}{
		"download":          {General, func(n uint64) process { return worker(inSocket, socket{written: n << 16}) }, serving},
		"heartbeats":        {Database, func(n uint64) process { return worker(inSocket, socket{written: 50 * n, turn: otherEnd}) }, stuck},
		"queries":           {Database, func(n uint64) process { return worker(inSocket, socket{written: 50 * n, received: n}) }, serving},
		"handshakes":        {General, func(n uint64) process { return worker(inSocket, socket{cookie: n, written: 4000, turn: thisEnd}) }, stuck},
		"sleeping loop":     {General, func(uint64) process { return worker(asleep, asking) }, stuck},
		"sleeping worker":   {Pool, func(uint64) process { return worker(asleep, asking) }, working},
		"deadlocked worker": {Pool, func(uint64) process { return worker(inLock, asking) }, stuck},
		"overloaded host":   {General, func(uint64) process { return worker(runnable) }, starved},
		"endless loop": {General, func(n uint64) process {
			return process{threads: []thread{{activity: runnable, cpu: time.Duration(n) * sampleEvery}}, clients: []socket{asking}}
		}, spinning},
		"loop with a lock, beside a timer": {General, func(n uint64) process {
			threads := []thread{{activity: runnable, cpu: time.Duration(n) * sampleEvery}, {id: 1, activity: asleep}, {id: 2, activity: inLock}}
			return process{threads: threads, clients: []socket{asking, asking}}
		}, spinning},
		"deadlocked proxy": {General, func(uint64) process {
			p := worker(inLock, asking)
			p.backends = []socket{{turn: otherEnd}}
			return p
		}, stuck},
	} {
		var e evidence
		for n := range uint64(8) {
			e.add(sample{processes: []process{c.at(n)}}, c.kind)
		}
		if got := e.finding(); got != c.want {
			t.Errorf("%s: %q, want %q", name, got.describe(""), c.want.describe(""))
		}
	}
}

func FuzzProcFiles(f *testing.F) {
	f.Add("7 (a) b) S 1 7 7 0 -1 0 0 0 0 0 3 4", "1: FLOCK ADVISORY WRITE 5 0:1:2 0 EOF\n1: -> FLOCK ADVISORY WRITE 7 0:1:2 0 EOF\n")
	f.Fuzz(func(t *testing.T, stat, locks string) {
		if thread, alive := parseThread(stat, "futex_wait"); alive && thread.activity == asleep {
			t.Error("the lock was missed")
		}
		if lockedOut(locks, nil) {
			t.Error("a server without processes waits")
		}
	})
}
