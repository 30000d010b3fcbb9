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
	"systole/crm/consensus/wake"
	"systole/crm/service/lockspace"
	"systole/crm/service/rpc"
)

// This file serves the fcntl(2) locks that this node's processes take on GFS2. Each node stores only its own locks, and
// asks all other members for conflicts before it grants one. It must never grant a lock while a member has not answered. It
// must never leave a request unanswered, at whatever point the daemon is killed.

const (
	// memberTimeout is how long requests wait for a member that does not answer. It is long enough for the member's fencing, and
	// is added to the ride-out, the time for which the cluster tolerates a silent node.
	memberTimeout = 30 * time.Second
	// lockRetryInterval is the pause before a blocked request is tried again.
	lockRetryInterval = 100 * time.Millisecond
	// maxLocks bounds the held and the waiting locks together, because each request rewrites all of them to the state file.
	maxLocks = 10000
)

// requests is the kernel's queue of lock requests; see [kernel.Requests].
type requests interface {
	Holds(number uint64) bool
	Take(number uint64, until time.Time) (kernel.Request, error)
	Answer(kernel.Request) error
	Interrupt()
	Close()
}

// lockState is saved before the kernel gets an answer, so that a restarted daemon can continue.
type lockState struct {
	Held    lockspace.Locks  `json:"held"`
	Waiting []kernel.Request `json:"waiting"`
	// Taken counts the requests processed so far. Answers are the results of the last change, which the kernel may not have yet.
	Taken   uint64           `json:"taken"`
	Answers []kernel.Request `json:"answers"`
}

// conflict is a node's answer to the question whether a lock may be granted. The zero value means yes.
type conflict struct {
	Held *lockspace.Lock `json:"held,omitempty"`
	// Claimed is true if the node is itself about to take a conflicting lock.
	Claimed bool `json:"claimed,omitempty"`
}

// lockServer answers requests one at a time, as the kernel expects. Only its goroutine changes state and claim.
type lockServer struct {
	cfg          Config
	snapshot     func() *loopState                                                          // returns nil until the loop has read the replicated log
	ask          func(ctx context.Context, node string, l lockspace.Lock) (conflict, error) // queries another node for a conflict
	openDevice   func() (requests, error)
	opened       chan struct{} // closed once device is set
	lastAnswered time.Time     // when all members last answered, or when the first request that missed an answer began
	unanswered   bool          // the last query was not answered by all members

	mu     sync.Mutex // guards the fields below
	device requests   // nil until it is opened
	state  lockState
	claim  *lockspace.Lock // the lock that this node is asking the others about
	broken error           // the first fatal error; it makes the monitor of controld fail
}

func newLockServer(cfg Config, known func() *loopState, ask func(context.Context, string, lockspace.Lock) (conflict, error)) *lockServer {
	return &lockServer{cfg: cfg, snapshot: known, ask: ask, opened: make(chan struct{}),
		openDevice: func() (requests, error) { return kernel.OpenRequests(filepath.Join(cfg.Dir, "dlm-request")) }}
}

func (s *lockServer) file() string { return filepath.Join(s.cfg.Dir, "dlm-locks.json") }

// open loads the saved state and opens the kernel's device, unless that is done. It returns any error that stops the server.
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

// run serves lock requests until ctx is done. It waits for a call of open, unless an earlier daemon has left a state file.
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
	if !s.device.Holds(s.state.Taken + 1) { // no later request was read, so the previous daemon may have died before it sent its answers
		s.sendAnswers()
	}
	for retryAt := time.Now().Add(lockRetryInterval); ctx.Err() == nil; {
		var deadline time.Time // zero: without waiting requests, block until a new one arrives
		if len(s.state.Waiting) > 0 {
			if !time.Now().Before(retryAt) {
				s.retry(ctx)
				retryAt = time.Now().Add(lockRetryInterval)
			}
			deadline = retryAt
		}
		switch q, err := s.device.Take(s.state.Taken+1, deadline); {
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

// serve processes one new request from the kernel: it answers the request, or adds it to the waiting ones.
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
			return // the next daemon reads the request again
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
		// Older kernels report an interrupted wait as a close. The waiter may be another thread, so it needs an answer.
		for _, w := range s.state.Waiting {
			if lockOf(w).Meets(l) && next.removeWaiting(w) {
				next.answer(w, unix.EINTR)
			}
		}
	case kernel.Cancel:
		cancelled := q
		cancelled.Op = kernel.Lock
		if next.removeWaiting(cancelled) {
			next.answer(q, 0)
		} else {
			next.answer(q, unix.ENOENT)
		}
	default:
		next.answer(q, unix.ENOLCK)
	}
	s.commit(next)
}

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

// resolve answers q, given the results of findConflict: the conflicting lock held, and err. It returns false if q must keep waiting.
func (b *lockState) resolve(q kernel.Request, l lockspace.Lock, held *lockspace.Lock, err error) (answered bool) {
	mayPassLater := held != nil || (err != nil && !errors.Is(err, errNoMember))
	switch {
	case q.Wait && mayPassLater:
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
	default: // F_GETLK returns the conflicting lock
		q.Result, q.Exclusive, q.Node, q.PID, q.Start, q.End = 1, held.Exclusive, held.Node, held.PID, held.Start, held.End
		b.Answers = append(b.Answers, q)
	}
	return true
}

func (b *lockState) answer(q kernel.Request, result unix.Errno) {
	q.Result = -int32(result)
	b.Answers = append(b.Answers, q)
}

// removeWaiting removes a request from Waiting, and reports whether it was there.
func (b *lockState) removeWaiting(q kernel.Request) bool {
	i := slices.IndexFunc(b.Waiting, func(w kernel.Request) bool {
		w.Wait, w.Flags = q.Wait, q.Flags // ignore these two fields in the comparison
		return w == q
	})
	if i >= 0 {
		b.Waiting = slices.Delete(b.Waiting, i, i+1)
	}
	return i >= 0
}

// commit saves the new state, and then sends its answers. A failed save fails controld's monitor, but the change still applies.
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

// lockOf returns the lock that a request describes. Node stays 0, because the stored locks are all this node's.
func lockOf(q kernel.Request) lockspace.Lock {
	return lockspace.Lock{Space: q.Space, Inode: q.Inode, Start: q.Start, End: q.End, Exclusive: q.Exclusive, Owner: q.Owner, PID: q.PID}
}

var (
	errNoMember  = errors.New("this node is not a member of the lockspace")
	errContended = errors.New("another node is requesting the lock at the same time")
)

// findConflict returns a lock, on any node, that conflicts with q. Before asking the other members, it sets a claim: a note,
// visible to them, that this node is about to take the lock. If there is no conflict, the claim stays until the next commit.
// If two nodes claim at once, they retry after a random pause. A non-blocking request also retries a silent member until
// the timeout; a blocking one is retried later from the waiting list.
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
		retryMember := s.unanswered && !q.Wait && time.Since(s.lastAnswered) <= s.timeout()
		again := err == errContended || retryMember
		if !again || !wake.Sleep(ctx, rand.N(pause)) {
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

// askAll asks all other members for a conflict. It reads the members after the claim is set, so that a node that joins
// later finds the claim. If claims is true, another node's claim is the error errContended.
func (s *lockServer) askAll(ctx context.Context, l lockspace.Lock, claims bool) (*lockspace.Lock, error) {
	state := s.snapshot()
	if state == nil {
		return nil, errors.New("the members of the lockspace are not known yet")
	}
	me := state.me().ID
	i := slices.IndexFunc(state.record.Spaces, func(s lockspace.Space) bool { return lockspace.ID(s.Name) == l.Space && s.Stage(me) != "" })
	if i < 0 {
		return nil, errNoMember
	}
	var others []string
	ids := map[string]int{}
	for _, id := range state.record.Spaces[i].Nodes() {
		if name := state.record.Node(id).Name; id != me {
			others, ids[name] = append(others, name), id
		}
	}
	l.Node = int32(me)
	type answer struct {
		conflict
		err error
	}
	var failed error
	answers := rpc.FromAll(others, func(node string) answer {
		c, err := s.ask(ctx, node, l)
		return answer{c, err}
	})
	for i, a := range answers {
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

// conflict answers another node's query: it returns what this node holds or claims against l.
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
