package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Memory is the disk of a simulated node, for tests. What a Store has written is still there after
// it was stopped. Hang makes writes wait, as on a dying disk.
type Memory struct {
	store *raft.InmemStore
	snaps memorySnapshots

	mu   sync.Mutex
	hang chan struct{}   // not nil while writes hang
	err  error           // returned by every write; nil while the disk works
	keys map[string]bool // the keys written to store; true if the value is a uint64, false for bytes
}

// NewMemory makes an empty disk.
func NewMemory() *Memory { return &Memory{store: raft.NewInmemStore(), keys: map[string]bool{}} }

var errMemoryFull = fmt.Errorf("simulated disk: %w", ErrFull)

// Hang makes every write from now on wait, or lets all of them go on.
func (m *Memory) Hang(on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case on && m.hang == nil:
		m.hang = make(chan struct{})
	case !on && m.hang != nil:
		close(m.hang)
		m.hang = nil
	}
}

// Fill makes every write from now on fail for lack of space, or lets them succeed again.
func (m *Memory) Fill(on bool) {
	var err error
	if on {
		err = errMemoryFull
	}
	m.Fail(err)
}

// Fail makes every write from now on fail with err, or lets them succeed again with nil.
func (m *Memory) Fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
}

// Copy returns a new disk with the same content, as a cloned machine has.
func (m *Memory) Copy() *Memory {
	c := NewMemory()
	m.mu.Lock()
	c.keys = maps.Clone(m.keys)
	m.mu.Unlock()
	for key, number := range c.keys { // an InmemStore returns an error only for a missing key
		if k := []byte(key); number {
			v, _ := m.store.GetUint64(k)
			_ = c.store.SetUint64(k, v)
		} else if v, err := m.store.Get(k); err == nil {
			_ = c.store.Set(k, v)
		}
	}
	first, _ := m.store.FirstIndex()
	for index := first; ; index++ {
		var entry raft.Log
		if m.store.GetLog(index, &entry) != nil {
			break
		}
		_ = c.store.StoreLog(&entry)
	}
	m.snaps.mu.Lock()
	defer m.snaps.mu.Unlock()
	c.snaps.meta, c.snaps.data = m.snaps.meta, m.snaps.data
	return c
}

// note remembers a key for Copy.
func (m *Memory) note(key []byte, number bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keys[string(key)] = number
}

// write is called before each write: it waits while the disk hangs and fails if it is broken.
func (m *Memory) write() error {
	m.mu.Lock()
	hang, err := m.hang, m.err
	m.mu.Unlock()
	if hang != nil {
		<-hang
	}
	return err
}

// memoryLog lets raft use a Memory for its log, its term and its votes.
type memoryLog struct {
	*raft.InmemStore
	m *Memory
}

func (l memoryLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l memoryLog) StoreLogs(es []*raft.Log) error {
	if err := l.m.write(); err != nil {
		return err
	}
	return l.InmemStore.StoreLogs(es)
}

func (l memoryLog) DeleteRange(first, last uint64) error {
	return l.InmemStore.DeleteRange(max(first, 1), last) // raft compacts an empty log from 0, which would wrap the last index around
}

func (l memoryLog) Set(k, v []byte) error {
	if err := l.m.write(); err != nil {
		return err
	}
	l.m.note(k, false)
	return l.InmemStore.Set(k, v)
}

func (l memoryLog) SetUint64(k []byte, v uint64) error {
	if err := l.m.write(); err != nil {
		return err
	}
	l.m.note(k, true)
	return l.InmemStore.SetUint64(k, v)
}

// memorySnapshots keeps the newest complete snapshot; raft's own in-memory store
// shows a snapshot before it is complete.
type memorySnapshots struct {
	mu   sync.Mutex
	meta *raft.SnapshotMeta
	data []byte
	slow time.Duration // how long it takes to complete one
}

type memorySink struct {
	of   *memorySnapshots
	meta raft.SnapshotMeta
	bytes.Buffer
}

func (s *memorySnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &memorySink{of: s, meta: raft.SnapshotMeta{
		Version: v, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term, Configuration: c, ConfigurationIndex: ci,
	}}, nil
}

func (s *memorySnapshots) List() ([]*raft.SnapshotMeta, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.meta == nil {
		return nil, nil
	}
	meta := *s.meta
	return []*raft.SnapshotMeta{&meta}, nil
}

func (s *memorySnapshots) drop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.meta, s.data = nil, nil
	return nil
}

func (s *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.meta == nil || s.meta.ID != id {
		return nil, nil, errors.New("no such snapshot: " + id)
	}
	meta := *s.meta
	return &meta, io.NopCloser(bytes.NewReader(s.data)), nil
}

func (s *memorySink) ID() string    { return s.meta.ID }
func (s *memorySink) Cancel() error { return nil }

func (s *memorySink) Close() error {
	time.Sleep(s.of.slow)
	s.of.mu.Lock()
	defer s.of.mu.Unlock()
	s.meta.Size = int64(s.Len())
	s.of.meta, s.of.data = &s.meta, slices.Clone(s.Bytes())
	return nil
}
