package dlm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/controld/kernel"
	"systole/crm/api"
	"systole/crm/consensus/wake"
	"systole/crm/service/lockspace"
)

// This file serves the POSIX locks of this node's processes. It must never grant one while a member has not answered, and never
// leave a request unanswered, wherever the daemon ends.

const (
	// memberTimeout is how long requests wait for a member that does not answer, beyond the ride-out: long enough for its fencing.
	memberTimeout = 30 * time.Second
	// lockRetryInterval is the pause before a request that waits is tried again.
	lockRetryInterval = 100 * time.Millisecond
	// maxLocks bounds those that are held and those that wait, because each request saves them all.
	maxLocks = 10000
)

// requests is the kernel's side; see [kernel.Requests].
type requests interface {
	Holds(number uint64) bool
	Take(number uint64, until time.Time) (kernel.Request, error)
	Answer(kernel.Request) error
	Interrupt()
	Close()
}

// lockState is what must outlast the daemon.
type lockState struct {
	Held    lockspace.Locks  `json:"held"`
	Waiting []kernel.Request `json:"waiting"`
	// Taken counts the requests that have been dealt with. Answers are those of the last change, which may not have been given.
	Taken   uint64           `json:"taken"`
	Answers []kernel.Request `json:"answers"`
}

// conflict is what a node has against a lock.
type conflict struct {
	Held *lockspace.Lock `json:"held,omitempty"`
	// Claimed says that the node is about to take one that excludes it.
	Claimed bool `json:"claimed,omitempty"`
}

// lockServer answers requests one after the other, as the kernel expects. Only its goroutine changes ledger and claim.
type lockServer struct {
	cfg          Config
	snapshot     func() *loopState
	ask          func(ctx context.Context, node string, l lockspace.Lock) (conflict, error)
	openDevice   func() (requests, error)
	opened       chan struct{}
	lastAnswered time.Time // when all members did last, or the first request since then came
	unanswered   bool      // some member has not answered since

	mu     sync.Mutex
	device requests // nil until it is opened
	state  lockState
	claim  *lockspace.Lock
	broken error
}

func newLockServer(cfg Config, known func() *loopState, ask func(context.Context, string, lockspace.Lock) (conflict, error)) *lockServer {
	return &lockServer{cfg: cfg, snapshot: known, ask: ask, opened: make(chan struct{}),
		openDevice: func() (requests, error) { return kernel.OpenRequests(filepath.Join(cfg.Dir, "dlm-request")) }}
}

func (s *lockServer) file() string { return filepath.Join(s.cfg.Dir, "dlm-locks.json") }

// open has the server begin its work, if it has not yet. It returns why the server does not work.
func (s *lockServer) open() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.device != nil {
		return s.broken
	}
	text, err := os.ReadFile(s.file())
	if errors.Is(err, fs.ErrNotExist) {
		err = s.save(s.state)
	} else if err == nil {
		err = json.Unmarshal(text, &s.state)
	}
	var device requests
	if err == nil {
		device, err = s.openDevice()
	}
	if err != nil {
		return fmt.Errorf("cannot handle POSIX lock requests: %w", err)
	}
	s.device = device
	close(s.opened)
	return nil
}

func (s *lockServer) save(l lockState) error {
	text, err := json.Marshal(l)
	if err == nil {
		err = os.WriteFile(s.file()+".new", text, 0o600)
	}
	if err != nil {
		return err
	}
	return os.Rename(s.file()+".new", s.file())
}

// run serves until ctx is done. It begins at once if an earlier run of the daemon has served.
func (s *lockServer) run(ctx context.Context) {
	if _, err := os.Stat(s.file()); err == nil {
		_ = s.open() // the monitor reports an error
	}
	select {
	case <-s.opened:
	case <-ctx.Done():
		return
	}
	defer s.device.Close()
	defer context.AfterFunc(ctx, s.device.Interrupt)()
	if !s.device.Holds(s.state.Taken + 1) {
		s.sendAnswers()
	}
	for due := time.Now().Add(lockRetryInterval); ctx.Err() == nil; {
		var until time.Time
		if len(s.state.Waiting) > 0 {
			if !time.Now().Before(due) {
				s.retry(ctx)
				due = time.Now().Add(lockRetryInterval)
			}
			until = due
		}
		switch q, err := s.device.Take(s.state.Taken+1, until); {
		case err == nil:
			s.serve(ctx, q)
		case !errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() == nil:
			s.fail(err)
			wake.Sleep(ctx, time.Second)
		}
	}
}

// fail makes the monitor of controld fail.
func (s *lockServer) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken == nil {
		s.broken = fmt.Errorf("cannot handle POSIX lock requests until the daemon is restarted: %w", err)
		s.cfg.Log.Error("POSIX locks are failing", "err", err)
	}
}

// serve deals with a new request.
func (s *lockServer) serve(ctx context.Context, q kernel.Request) {
	next := lockState{Held: s.state.Held, Waiting: slices.Clone(s.state.Waiting), Taken: s.state.Taken + 1}
	l := lockOf(q)
	switch q.Op {
	case kernel.Lock, kernel.Test:
		if q.Op == kernel.Lock && len(next.Held)+len(next.Waiting) >= maxLocks {
			next.answer(q, unix.ENOLCK)
			break
		}
		held, err := s.findConflict(ctx, q)
		if ctx.Err() != nil {
			return // the next run finds the request
		}
		if !next.resolve(q, l, held, err) {
			next.Waiting = append(next.Waiting, q)
		}
	case kernel.Unlock:
		next.Held = next.Held.Without(l)
		if !q.Closes() {
			next.answer(q, 0)
			break
		}
		// Earlier kernels say in this way that a waiting process was interrupted. If it was another thread, it must not wait for ever.
		for _, w := range s.state.Waiting {
			if lockOf(w).Meets(l) && next.removeWaiting(w) {
				next.answer(w, unix.EINTR)
			}
		}
	case kernel.Cancel:
		w := q
		if w.Op = kernel.Lock; next.removeWaiting(w) {
			next.answer(q, 0)
		} else {
			next.answer(q, unix.ENOENT)
		}
	default:
		next.answer(q, unix.ENOLCK)
	}
	s.commit(next)
}

// retry tries the requests that wait, oldest first.
func (s *lockServer) retry(ctx context.Context) {
	for _, q := range s.state.Waiting {
		held, err := s.findConflict(ctx, q)
		next := lockState{Held: s.state.Held, Waiting: slices.Clone(s.state.Waiting), Taken: s.state.Taken}
		if ctx.Err() == nil && next.resolve(q, lockOf(q), held, err) {
			next.removeWaiting(q)
			s.commit(next)
		} else if err != nil {
			return
		}
	}
}

// resolve answers a request after an inquiry, unless it must wait.
func (b *lockState) resolve(q kernel.Request, l lockspace.Lock, held *lockspace.Lock, err error) (answered bool) {
	switch {
	case q.Wait && (held != nil || err != nil && !errors.Is(err, errNoMember)):
		return false
	case err != nil:
		b.answer(q, unix.ENOLCK)
	case held == nil && q.Op == kernel.Lock:
		b.Held = b.Held.With(l)
		fallthrough
	case held == nil:
		b.answer(q, 0)
	case q.Op == kernel.Lock:
		b.answer(q, unix.EAGAIN)
	default:
		q.Result, q.Exclusive, q.Node, q.PID, q.Start, q.End = 1, held.Exclusive, held.Node, held.PID, held.Start, held.End
		b.Answers = append(b.Answers, q)
	}
	return true
}

func (b *lockState) answer(q kernel.Request, result unix.Errno) {
	q.Result = -int32(result)
	b.Answers = append(b.Answers, q)
}

// removeWaiting takes a request out of those that wait, and says whether it was there.
func (b *lockState) removeWaiting(q kernel.Request) bool {
	i := slices.IndexFunc(b.Waiting, func(w kernel.Request) bool { w.Wait, w.Flags = q.Wait, q.Flags; return w == q })
	if i >= 0 {
		b.Waiting = slices.Delete(b.Waiting, i, i+1)
	}
	return i >= 0
}

// commit makes a change, and gives its answers. If it cannot be saved the monitor fails, and the locks stay right for this run.
func (s *lockServer) commit(next lockState) {
	if err := s.save(next); err != nil {
		s.fail(err)
	}
	s.mu.Lock()
	s.state, s.claim = next, nil
	s.mu.Unlock()
	s.sendAnswers()
}

func (s *lockServer) sendAnswers() {
	for _, q := range s.state.Answers {
		if err := s.device.Answer(q); err != nil && !errors.Is(err, os.ErrClosed) {
			s.fail(err)
		}
	}
}

// lockOf returns a request's lock as this node has it: without the node's number.
func lockOf(q kernel.Request) lockspace.Lock {
	return lockspace.Lock{Space: q.Space, Inode: q.Inode, Start: q.Start, End: q.End, Exclusive: q.Exclusive, Owner: q.Owner, PID: q.PID}
}

var (
	errNoMember  = errors.New("this node is not a member of the lockspace")
	errContended = errors.New("another node is requesting the lock at the same time")
)

// findConflict returns a lock, on any node, that excludes the request. If there is none, a request for a lock stays claimed until the
// next commit. A request that does not wait is tried until there is an outcome, or lockPatience is over.
func (s *lockServer) findConflict(ctx context.Context, q kernel.Request) (*lockspace.Lock, error) {
	l := lockOf(q)
	if held := s.state.Held.Conflict(l); held != nil {
		held.Node = int32(s.snapshot().me().ID)
		return held, nil
	}
	for pause := time.Millisecond; ; pause = min(2*pause, lockRetryInterval) {
		if !s.unanswered {
			s.lastAnswered = time.Now()
		}
		if q.Op == kernel.Lock {
			s.setClaim(&l)
		}
		held, err := s.askAll(ctx, l, q.Op == kernel.Lock)
		if held != nil || err != nil {
			s.setClaim(nil)
		}
		s.unanswered = err != nil && err != errContended && err != errNoMember
		if err != errContended && (!s.unanswered || q.Wait || time.Since(s.lastAnswered) > s.timeout()) || !wake.Sleep(ctx, rand.N(pause)) {
			return held, err
		}
	}
}

func (s *lockServer) timeout() time.Duration {
	if k := s.snapshot(); k != nil {
		return memberTimeout + k.rideOut
	}
	return memberTimeout
}

func (s *lockServer) setClaim(l *lockspace.Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.claim = l
}

// askAll asks the other members. They are looked up after the claim was made: a node that joins later will ask this one.
func (s *lockServer) askAll(ctx context.Context, l lockspace.Lock, claims bool) (*lockspace.Lock, error) {
	k := s.snapshot()
	if k == nil {
		return nil, errors.New("the members of the lockspace are not known yet")
	}
	me := k.me().ID
	i := slices.IndexFunc(k.record.Spaces, func(s lockspace.Space) bool { return lockspace.ID(s.Name) == l.Space && s.Stage(me) != "" })
	if i < 0 {
		return nil, errNoMember
	}
	var others []string
	ids := map[string]int{}
	for _, id := range k.record.Spaces[i].Nodes() {
		if name := k.record.Node(id).Name; id != me {
			others, ids[name] = append(others, name), id
		}
	}
	l.Node = int32(me)
	type answer struct {
		conflict
		err error
	}
	var failed error
	for i, a := range api.FromAll(others, func(node string) (a answer) { a.conflict, a.err = s.ask(ctx, node, l); return a }) {
		switch {
		case a.err != nil:
			failed = a.err
		case a.Held != nil:
			a.Held.Node = int32(ids[others[i]])
			return a.Held, nil
		case a.Claimed && claims:
			failed = cmp.Or(failed, errContended)
		}
	}
	return nil, failed
}

// conflict answers another node's question.
func (s *lockServer) conflict(l lockspace.Lock) (conflict, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.device == nil {
		if _, err := os.Stat(s.file()); !errors.Is(err, fs.ErrNotExist) {
			return conflict{}, errors.New("the daemon has restarted and has not yet read the existing locks")
		}
	}
	return conflict{Held: s.state.Held.Conflict(l), Claimed: s.claim != nil && s.claim.Excludes(l)}, nil
}
