package store

import (
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// disk wraps raft's log and its small store for terms and votes. It does three things:
//   - It measures each write, so that a hanging disk is noticed (rule D2 in crm/consensus/lease/DESIGN.md).
//   - It keeps the duration of the last writes for the timing checks (I6 and I9).
//   - It writes a vote in one step. Raft writes the term and the candidate one after the other; after a crash
//     between the two the old candidate would seem to have the vote of the new term.
type disk struct {
	raft.LogStore
	stable raft.StableStore
	clock  lease.Clock
	fail   func(error) // stops the store

	mu       sync.Mutex
	started  map[int]time.Duration // when each unfinished write began
	next     int                   // key of the next write in started
	took     [256]time.Duration    // ring buffer with the durations of the last writes
	writes   int                   // number of finished writes
	voteTerm uint64                // written with the candidate

	long    chan time.Duration // holds the duration of one slow write; see Store.LongStalls
	failing atomic.Bool        // the last entries could not be written

	live atomic.Bool // raft has started, so its calls come from goroutines that may be ended

	last    atomic.Uint64 // index of the last entry written
	stored  func()        // called after each write; must not wait
	refused func()        // called when entries could not be written; must not wait
}

func newDisk(log raft.LogStore, stable raft.StableStore, clock lease.Clock, fail func(error)) *disk {
	return &disk{LogStore: log, stable: stable, clock: clock, fail: fail, started: make(map[int]time.Duration),
		long: make(chan time.Duration, 1), stored: func() {}, refused: func() {}}
}

// write does one write and measures it.
func (d *disk) write(do func() error) error {
	d.mu.Lock()
	id, start := d.next, d.clock()
	d.next++
	d.started[id] = start
	d.mu.Unlock()
	err := do()
	if took := d.stalled(); took >= longStall {
		select {
		case d.long <- took:
		default:
		}
	}
	d.mu.Lock()
	delete(d.started, id)
	d.took[d.writes%len(d.took)] = d.clock() - start
	d.writes++
	d.mu.Unlock()
	return err
}

// stalled is how long the oldest unfinished write has taken so far; 0 without one.
func (d *disk) stalled() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.started) == 0 {
		return 0
	}
	oldest := time.Duration(1<<63 - 1)
	for _, at := range d.started {
		oldest = min(oldest, at)
	}
	return d.clock() - oldest
}

// p99 is the 99th percentile of the duration of the last writes.
func (d *disk) p99() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := slices.Clone(d.took[:min(d.writes, len(d.took))])
	if len(last) == 0 {
		return 0
	}
	slices.Sort(last)
	return last[(len(last)-1)*99/100]
}

func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

func (d *disk) StoreLogs(logs []*raft.Log) error {
	err := d.write(func() error { return d.LogStore.StoreLogs(logs) })
	d.failing.Store(err != nil)
	if err != nil {
		d.refused()
	} else if len(logs) > 0 {
		d.last.Store(logs[len(logs)-1].Index)
		d.stored()
	}
	return err
}

func (d *disk) DeleteRange(first, last uint64) error {
	return d.write(func() error { return d.LogStore.DeleteRange(first, last) })
}

// GetLog stops the store if the entry is damaged.
func (d *disk) GetLog(index uint64, l *raft.Log) error {
	err := d.LogStore.GetLog(index, l)
	if errors.Is(err, errDamaged) {
		d.fail(err)
	}
	return err
}

// raftLog is the log as raft reads it. Raft would panic at a damaged entry, so GetLog ends the calling goroutine instead.
type raftLog struct{ *disk }

func (r raftLog) GetLog(index uint64, l *raft.Log) error {
	err := r.disk.GetLog(index, l)
	if errors.Is(err, errDamaged) && r.live.Load() {
		runtime.Goexit()
	}
	return err
}

// The first three keys are raft's. keyVote replaces two of them, see disk.
var (
	keyTerm     = []byte("CurrentTerm")
	keyVoteTerm = []byte("LastVoteTerm")
	keyVoteCand = []byte("LastVoteCand")
	keyVote     = []byte("systole:vote")
	keyID       = []byte("systole:id")
)

// Set implements raft.StableStore.
func (d *disk) Set(key, val []byte) error {
	if string(key) != string(keyVoteCand) {
		return d.mustWrite(func() error { return d.stable.Set(key, val) })
	}
	d.mu.Lock()
	vote := append(binary.BigEndian.AppendUint64(nil, d.voteTerm), val...)
	d.mu.Unlock()
	return d.mustWrite(func() error { return d.stable.Set(keyVote, vote) })
}

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) ([]byte, error) {
	if string(key) != string(keyVoteCand) {
		return d.stable.Get(key)
	}
	vote, err := d.stable.Get(keyVote)
	if err != nil || len(vote) < 8 {
		return nil, err
	}
	return vote[8:], nil
}

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, val uint64) error {
	if string(key) == string(keyVoteTerm) {
		d.mu.Lock()
		d.voteTerm = val
		d.mu.Unlock()
		return nil
	}
	return d.mustWrite(func() error { return d.stable.SetUint64(key, val) })
}

// GetUint64 implements raft.StableStore.
func (d *disk) GetUint64(key []byte) (uint64, error) {
	if string(key) != string(keyVoteTerm) {
		return d.stable.GetUint64(key)
	}
	vote, err := d.stable.Get(keyVote)
	if err != nil || len(vote) < 8 {
		return 0, err
	}
	return binary.BigEndian.Uint64(vote), nil
}

// mustWrite writes a value that raft needs. Raft would panic if this failed, for example on a full disk. So it
// reports the error and ends raft's goroutine here; the store then stops in good order.
func (d *disk) mustWrite(do func() error) error {
	err := d.write(do)
	if err != nil && d.live.Load() {
		d.fail(err)
		runtime.Goexit()
	}
	return err
}

// readUint64 reads a number that may not be there yet.
func readUint64(s raft.StableStore, key []byte) (uint64, error) {
	n, err := s.GetUint64(key)
	if isNotFound(err) {
		return 0, nil
	}
	return n, err
}

// isNotFound reports whether a key is missing. It compares the text, as raft does, because there is no error value for it.
func isNotFound(err error) bool {
	return err != nil && err.Error() == errNotFound.Error()
}

var errNotFound = errors.New("not found")
