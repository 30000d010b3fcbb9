package dlm

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/controld/kernel"
	"systole/crm/service/lockspace"
)

// device is the kernel's side, which outlasts the daemon.
type device struct {
	queue   chan kernel.Request
	answers chan kernel.Request
	closed  chan struct{}
	number  uint64
	taken   kernel.Request
	deaf    bool // as if the daemon had died before it could answer
}

func (d *device) Holds(number uint64) bool { return d.number == number }
func (d *device) Interrupt()               { close(d.closed) }
func (d *device) Close()                   {}

func (d *device) Take(number uint64, until time.Time) (kernel.Request, error) {
	var over <-chan time.Time
	if !until.IsZero() {
		over = time.After(time.Until(until))
	}
	if !d.Holds(number) {
		select {
		case d.taken = <-d.queue:
			d.number = number
		case <-over:
			return kernel.Request{}, os.ErrDeadlineExceeded
		case <-d.closed:
			return kernel.Request{}, os.ErrClosed
		}
	}
	return d.taken, nil
}

func (d *device) Answer(q kernel.Request) error {
	if !d.deaf {
		d.answers <- q
	}
	return nil
}

// member is a node of a pair that shares the lockspace web.
type member struct {
	*device
	t    *testing.T
	dir  string
	id   int
	peer *member
	stop func()

	mu     sync.Mutex
	server *lockServer // nil while the daemon is down
	nodes  []int       // the members that it knows
}

func newPair(t *testing.T) (a, b *member) {
	both := [2]*member{}
	for i := range both {
		both[i] = &member{t: t, dir: t.TempDir(), id: i + 1, nodes: []int{1, 2}, device: &device{queue: make(chan kernel.Request, 10), answers: make(chan kernel.Request, 10)}}
		both[i].start()
		t.Cleanup(func() { both[i].stop() })
	}
	both[0].peer, both[1].peer = both[1], both[0]
	return both[0], both[1]
}

func (m *member) start() {
	s := newLockServer(Config{Dir: m.dir, Log: slog.New(slog.DiscardHandler)}, m.known, m.ask)
	m.closed = make(chan struct{})
	s.openDevice = func() (requests, error) { return m.device, nil }
	if err := s.open(); err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.run(ctx) })
	m.locked(func() { m.server = s })
	m.stop = func() { m.locked(func() { m.server = nil }); cancel(); running.Wait(); synctest.Wait() }
}

func (m *member) locked(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *member) known() *loopState {
	k := &loopState{facts: lockspace.Facts{Name: string(rune('a' + m.id - 1)), KernelID: m.id}, record: lockspace.Record{
		Nodes: []lockspace.Node{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}}, Spaces: []lockspace.Space{{Name: "web"}}}}
	m.locked(func() {
		for _, id := range m.nodes {
			k.record.Spaces[0].Members = append(k.record.Spaces[0].Members, lockspace.Member{Node: id, Stage: lockspace.Recovered})
		}
	})
	return k
}

func (m *member) ask(_ context.Context, _ string, l lockspace.Lock) (c conflict, err error) {
	time.Sleep(time.Millisecond)
	defer time.Sleep(time.Millisecond)
	err = errors.New("no answer")
	m.peer.locked(func() {
		if m.peer.server != nil {
			c, err = m.peer.server.conflict(l)
		}
	})
	return c, err
}

// The requests, all for the whole of one file.
var (
	try    = kernel.Request{Op: kernel.Lock, Exclusive: true, Space: lockspace.ID("web"), End: math.MaxInt64, Owner: 1, PID: 7}
	wait   = like(func(q *kernel.Request) { q.Wait = true })
	unlock = like(func(q *kernel.Request) { q.Op = kernel.Unlock })
)

func like(change func(*kernel.Request)) kernel.Request {
	q := try
	change(&q)
	return q
}

// silence stands for no answer.
const silence = math.MinInt32

// result is that of the next answer within a minute.
func (m *member) result() int32 {
	select {
	case q := <-m.answers:
		return q.Result
	case <-time.After(time.Minute):
		return silence
	}
}

func failure(e unix.Errno) int32 { return -int32(e) }

func (m *member) gets(want int32, requests ...kernel.Request) {
	m.t.Helper()
	for _, q := range requests {
		m.queue <- q
	}
	if got := m.result(); got != want {
		m.t.Fatalf("node %d gets %d, want %d", m.id, got, want)
	}
}

func TestLocks(t *testing.T) {
	for name, story := range map[string]func(a, b *member){
		"a lock binds all others": func(a, b *member) {
			a.gets(0, try)
			a.gets(failure(unix.EAGAIN), like(func(q *kernel.Request) { q.Owner = 2 }))
			b.gets(failure(unix.EAGAIN), try)
			b.gets(1, like(func(q *kernel.Request) { q.Op = kernel.Test }))
			b.gets(silence, wait)
			a.gets(0, unlock)
			b.gets(0)
		},
		"of two at once one wins": func(a, b *member) {
			a.queue <- try
			b.queue <- try
			if x, y := a.result(), b.result(); max(x, y) != 0 || min(x, y) != failure(unix.EAGAIN) {
				a.t.Errorf("they get %d and %d", x, y)
			}
		},
		"a silent member may have the lock until it is dropped": func(a, b *member) {
			b.stop()
			a.gets(failure(unix.ENOLCK), try)
			a.gets(0, unlock)
			a.gets(silence, wait)
			a.locked(func() { a.nodes = []int{1} })
			a.gets(0)
		},
		"a node that is no member gets none": func(a, _ *member) {
			a.locked(func() { a.nodes = []int{2} })
			a.gets(failure(unix.ENOLCK), wait)
		},
		"locks and waiters outlast the daemon": func(a, b *member) {
			a.gets(0, try)
			b.gets(silence, wait)
			for _, m := range []*member{a, b} {
				m.stop()
				m.start()
			}
			a.gets(0) // once more, for nobody
			b.gets(silence)
			a.gets(0, unlock)
			b.gets(0)
		},
		"so does a request that was read": func(a, b *member) {
			b.stop()
			a.queue <- try
			time.Sleep(time.Second)
			a.stop()
			a.start()
			b.start()
			a.gets(0)
		},
		"and an answer that was not given": func(a, b *member) {
			a.deaf = true
			a.gets(silence, try)
			a.stop()
			a.deaf = false
			a.start()
			a.gets(0)
			b.gets(failure(unix.EAGAIN), try)
		},
		"a waiter that has gone gets nothing": func(a, b *member) {
			cancel := like(func(q *kernel.Request) { q.Op = kernel.Cancel })
			a.gets(0, try)
			b.gets(failure(unix.EINTR), wait, like(func(q *kernel.Request) { q.Op, q.Flags = kernel.Unlock, 1 }))
			b.gets(0, wait, cancel)
			b.gets(failure(unix.ENOENT), cancel)
			a.gets(0, unlock)
			b.gets(silence)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { story(newPair(t)) }) })
	}
}
