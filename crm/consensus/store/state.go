package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// machine applies the committed entries of the log to the CIB. Raft calls it from one goroutine. Everybody
// else reads the published snapshot. Every node must get the same result from the same entries.
type machine struct {
	fail       func(error)   // stops the store: this node cannot apply an entry
	onProgress func()        // called when reached has grown; must not wait
	applied    func(Applied) // see [Config.Applied]

	reached atomic.Uint64 // index of the last entry applied

	cib     *cib.CIB
	index   uint64
	term    uint64
	mark    mark // see [Store.MarkDC]
	history history
	failed  bool // an entry could not be applied, so no later one is

	out watched[Snapshot] // what [Store.Snapshot] returns

	mu             sync.Mutex    // protects the fields below
	published      state         // the state after the last batch
	branchSnapshot *Snapshot     // shown to readers instead of published while the node works on a private copy (branch.go)
	slow           time.Duration // the longest ApplyBatch or Restore so far
}

// state is the replicated state at one index; immutable.
type state struct {
	cib     *cib.CIB
	index   uint64
	term    uint64
	mark    mark
	history history
}

// mark is the last DC that has recorded that its own services stop when its DC lease ends, and its term; see MarkDC.
type mark struct {
	Node string
	Term uint64
}

func newMachine(fail func(error)) *machine {
	m := &machine{fail: fail, onProgress: func() {}, applied: func(Applied) {}, cib: cib.Empty()}
	m.publish()
	return m
}

// Apply implements raft.FSM. Raft calls ApplyBatch instead.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies committed entries, then publishes the new state once.
func (m *machine) ApplyBatch(logs []*raft.Log) []any {
	start := time.Now()
	out := make([]any, len(logs))
	for i, l := range logs {
		if m.failed {
			break // the node is stopping; what follows was not applied here
		}
		if l.Type == raft.LogCommand {
			out[i] = m.apply(l)
		}
		if !m.failed {
			m.index, m.term = l.Index, l.Term
		}
	}
	m.publish()
	m.noteDuration(time.Since(start))
	return out
}

func (m *machine) apply(l *raft.Log) any {
	if len(l.Extensions) > 0 {
		node, err := decodeMark(l.Extensions)
		if err != nil {
			m.stop(l.Index, err)
			return err
		}
		m.mark = mark{node, l.Term}
		return nil
	}
	e, err := command.Decode(l.Data)
	if err != nil {
		m.stop(l.Index, err)
		return err
	}
	before := m.cib
	after, reply := command.Apply(before, e)
	m.cib = after
	m.applied(Applied{Index: l.Index, Entry: e, Before: before, After: after})
	if after.Configuration() != before.Configuration() {
		m.history = m.history.with(l.Index, after, e)
	}
	return reply
}

// stop ends the store. If this node went on without the entry, its CIB would differ from that of the others.
func (m *machine) stop(index uint64, err error) {
	m.failed = true
	m.fail(&EntryError{Index: index, Err: err})
}

func (m *machine) publish() {
	m.mu.Lock()
	m.published = state{m.cib, m.index, m.term, m.mark, m.history}
	m.reached.Store(m.index)
	m.updateSnapshot()
	m.mu.Unlock()
	m.onProgress()
}

// overlay shows a branch's snapshot to readers in place of the log's state; nil ends that.
func (m *machine) overlay(snapshot *Snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.branchSnapshot = snapshot
	m.updateSnapshot()
}

// updateSnapshot publishes the current snapshot to readers. The caller holds the lock.
func (m *machine) updateSnapshot() {
	s := Snapshot{CIB: m.published.cib, Index: m.published.index, Logged: m.published.index, Term: m.published.term}
	if m.branchSnapshot != nil {
		s = *m.branchSnapshot
	}
	m.out.set(func(next <-chan struct{}) Snapshot {
		s.Next = next
		return s
	})
}

// state returns what was published last.
func (m *machine) state() state {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.published
}

func (m *machine) noteDuration(d time.Duration) {
	m.mu.Lock()
	m.slow = max(m.slow, d)
	m.mu.Unlock()
}

// slowest is the longest ApplyBatch or Restore so far.
func (m *machine) slowest() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.slow
}

// watched holds a value of which only the newest matters. Readers can wait for the next one.
type watched[T any] struct {
	mu   sync.Mutex
	v    T
	next chan struct{}
}

// set replaces the value. with makes the new value; it gets the channel that the following set closes.
func (l *watched[T]) set(with func(next <-chan struct{}) T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.next
	l.next = make(chan struct{})
	l.v = with(l.next)
	if old != nil {
		close(old)
	}
}

func (l *watched[T]) get() T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.v
}
