package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/transport"
)

// Config says how to open a Store.
type Config struct {
	// Dir is the directory for raft.db and snapshots/; it is created if it is missing. With "" everything
	// is kept in Memory.
	Dir string
	// Memory is the disk of a simulated node; it keeps what was written across a simulated
	// crash. It is used only if Dir is empty; nil means a new one.
	Memory *Memory
	// Node is this node's name, as in its certificate. It must not have a slash or an at-sign.
	Node string
	// Incarnation is the second part of the raft id "node/incarnation" of a new store. It must
	// never be used twice for one node; "" means a random one. An existing store
	// keeps its id.
	Incarnation string
	// Bootstrap is the first CIB of a new cluster that has only this node. With nil, a new store waits
	// until a DC adds it ([Store.AddNonvoter]).
	Bootstrap *cib.CIB
	Fabric    transport.Fabric
	Timing    lease.Timing
	Clock     lease.Clock
	Log       *slog.Logger // nil discards
	// Applied is called for every entry, one after the other, whereas [Store.Snapshot] may leave some out. It must
	// return at once, because no other entry is applied meanwhile. It may be nil.
	Applied func(Applied)
}

// Applied is an entry of the log with the CIB before and after it; they are the same when it has changed nothing.
type Applied struct {
	Index         uint64
	Entry         command.Entry
	Before, After *cib.CIB
	// Base is 0 for an entry of the log. For an entry of a branch (see [Store.Branch]), it is the log index at which the branch
	// began.
	Base uint64
}

// Store is one node's copy of the cluster's state. Open it with [Open], then call [Store.Run].
type Store struct {
	cfg            Config
	id             raft.ServerID
	log            *slog.Logger
	files          files
	disk           *disk
	machine        *machine
	streams        *streams
	longestPromise *longestPromise
	gate           *gate
	raft           *raft.Raft
	stalls         stalls
	forked         sync.Once // discards a diverged log only once; see refuseFork

	notify      chan bool     // raft's leadership changes
	barrierDone chan uint64   // gets a term once all earlier entries are applied
	recheck     chan struct{} // wakes watchLeadership: the lease ends soon, or the leader is silent
	leader      watched[DC]   // what [Store.DC] returns
	publishing  sync.Mutex    // orders the changes of leader
	ownTerm     ownTerm
	ownTermMu   sync.Mutex
	known       atomic.Pointer[members] // caches members
	withheld    atomic.Bool             // see Withhold
	branch      atomic.Pointer[branch]  // nil while this node uses the log

	proposals chan struct{} // has one item for each proposal under way
	changes   chan struct{} // semaphore of size 1: membership changes are made one by one
	failed    chan error    // holds the first error that makes the store stop by itself
	done      chan struct{} // closed when Run stops
}

const (
	// maxProposals is how many proposals may be under way at once; more must wait.
	maxProposals = 512
	// snapshotScale sets the time-out for sending a snapshot: two heartbeat time-outs for each snapshotScale bytes. That includes
	// the time in which the peer stores and loads the snapshot. It is long on purpose: a dead peer is noticed anyway when its
	// stream breaks, and a slow peer should not have to start over.
	snapshotScale = 64
	// finishWait is how long Run waits at the end for proposals that are under way.
	finishWait = 50 * time.Millisecond
	// stopWait is how long Run waits at the end for a write that hangs.
	stopWait = 2 * time.Second
)

// Open reads the store and starts raft. The caller must then call [Store.Run]; before that the store answers no other
// node. See [ErrCorrupt], [ErrFull], [ErrLocked] and [ErrMissing] for what can go wrong.
func Open(cfg Config) (s *Store, err error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	f, err := openFiles(&cfg)
	if err != nil {
		return nil, err
	}
	defer func() {
		if p := recover(); p != nil { // raft panics if its term cannot be written, or a log entry is missing
			s, err = nil, explainFileError(filepath.Join(cfg.Dir, logFile), fmt.Errorf("%v", p))
		}
		if err != nil {
			f.close()
		}
	}()
	s = &Store{
		cfg: cfg, files: f, log: cfg.Log,
		notify: make(chan bool, 64), barrierDone: make(chan uint64, 1), recheck: make(chan struct{}, 1),
		proposals: make(chan struct{}, maxProposals), changes: make(chan struct{}, 1),
		failed: make(chan error, 1), done: make(chan struct{}),
		stalls: stalls{test: make(chan struct{}, 1)},
	}
	if err := finishDiscard(&cfg, f); err != nil {
		return nil, explainFileError(filepath.Join(cfg.Dir, logFile), err)
	}
	if s.id, err = raftID(&cfg, f); err != nil {
		return nil, err
	}
	term, err := readUint64(f.stable, keyTerm)
	if err != nil {
		return nil, explainFileError(filepath.Join(cfg.Dir, logFile), err)
	}
	last, err := f.log.LastIndex()
	if err != nil {
		return nil, explainFileError(filepath.Join(cfg.Dir, logFile), err)
	}
	s.disk = newDisk(f.log, f.stable, cfg.Clock, s.fail)
	if s.longestPromise, err = openPromise(s.disk, cfg.Timing, term > 0 || last > 0); err != nil {
		return nil, explainFileError(filepath.Join(cfg.Dir, logFile), err)
	}
	s.machine = newMachine(s.fail)
	if cfg.Applied != nil {
		s.machine.applied = cfg.Applied
	}
	s.streams = newStreams(cfg.Fabric, s.id, cfg.Timing, cfg.Log)
	s.streams.persistPromise = s.longestPromise.persist
	s.streams.release = s.serveRelease
	rc := raftConfig(&cfg, s.id, s.notify)
	trans := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s.streams, MaxPool: maxPool, MaxRPCsInFlight: 1, Timeout: 2 * cfg.Timing.Heartbeat, Logger: rc.Logger,
	})
	trans.TimeoutScale = snapshotScale
	s.gate = newGate(trans, s.id, term, s.longestPromise.longest, &cfg)
	s.gate.leaseOf = s.streams.leaseOf
	s.gate.mutedByStall = s.mutedByStall
	s.gate.ridesOutStall = s.RidesOutStall
	s.gate.campaignDelay = s.campaignDelay
	s.gate.storeStopped = s.done
	s.gate.followedLeader = s.followedLeader
	s.gate.hasMoreThan = s.hasMoreThan
	s.gate.wakeRaft = s.wakeRaft
	s.gate.onlyVoter = s.OnlyVoter
	s.gate.isAuxiliary = s.IsAuxiliary
	s.gate.refuseFork = s.refuseFork
	s.gate.withholds = s.withholds
	s.gate.snapshotAnswered = s.snapshotAnswered
	s.gate.lastIndex = s.disk.last.Load
	s.gate.leadsPeer = s.leadsPeer
	s.disk.refused = s.gate.deferCandidacy
	s.disk.stored, s.machine.onProgress = s.gate.appendBell.Ring, s.gate.appendBell.Ring
	if cfg.Bootstrap != nil {
		if err := bootstrap(&cfg, rc, f, trans); err != nil {
			trans.Close()
			return nil, err
		}
	}
	if s.raft, err = raft.NewRaft(rc, s.machine, raftLog{s.disk}, s.disk, f.snaps, s.gate); err != nil {
		trans.Close()
		return nil, corrupt(filepath.Join(cfg.Dir, logFile), err)
	}
	s.disk.live.Store(true)
	if err := s.adoptSnapshot(); err != nil {
		s.raft.Shutdown().Error() // closes the transport too
		return nil, explainFileError(filepath.Join(cfg.Dir, logFile), err)
	}
	s.publish(DC{})
	return s, nil
}

// Run works until ctx is done, then stops raft and closes the files. It returns an error only
// if the store had to stop by itself. Call it once.
func (s *Store) Run(ctx context.Context) error {
	inner, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(s.gate.forwardIncoming)
	wg.Go(s.streams.serve)
	wg.Go(func() { s.watchLeadership(inner) })
	wg.Go(func() { s.testDisk(inner) })
	wg.Go(func() { s.forgetOldPromises(s.longestPromise.longest()) })
	if s.cfg.Dir != "" {
		wg.Go(func() { maintainSpareSpace(inner, s.cfg.Dir, s.log) })
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-s.failed:
		if err != ErrDiscarded {
			s.log.Error("the store has failed: this node is stopping", "err", err)
		}
		s.gate.markFailed()
	}
	close(s.done)
	s.finishProposals()
	cancel()
	stopped := make(chan struct{})
	go func() {
		shutdown := s.raft.Shutdown()
		s.gate.Close() // first, or raft would wait for the answers of nodes that are gone
		shutdown.Error()
		wg.Wait()
		s.files.close()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(stopWait):
		s.log.Warn("a write to the disk is still hanging: the store could not be closed")
	}
	s.publish(DC{})
	return err
}

// finishProposals waits a moment for the proposals that are under way. Raft never answers those that are committed and not
// yet applied when it stops.
func (s *Store) finishProposals() {
	for end := time.Now().Add(finishWait); len(s.proposals) > 0 && time.Now().Before(end); {
		time.Sleep(finishWait / 50)
	}
}

// fail stops the store. Only the first reason is reported.
func (s *Store) fail(err error) {
	if !isStoreError(err) {
		err = explainFileError(filepath.Join(s.cfg.Dir, logFile), err)
	}
	select {
	case s.failed <- err:
	default:
	}
}

func isStoreError(err error) bool {
	_, entry := errors.AsType[*EntryError](err)
	return entry || err == ErrDiscarded || err == errRefusesEntries || errors.Is(err, ErrFull) || errors.Is(err, ErrCorrupt)
}

// stalled reports whether a write to the disk hangs (rule D2).
func (s *Store) stalled() bool {
	return s.disk.stalled() > s.cfg.Timing.Stall
}

// ID is this node's raft id.
func (s *Store) ID() string { return string(s.id) }

// NodeOf returns the node's name in a raft id.
func NodeOf(id string) string {
	node, _, _ := strings.Cut(id, "/")
	return node
}

func nodeOf(id raft.ServerID) string { return NodeOf(string(id)) }

// Stats is for display and metrics.
type Stats struct {
	State           string // Follower, Candidate, Leader, Shutdown
	Term            uint64
	Commit, Applied uint64
	LastIndex       uint64
	LastContact     time.Duration // time since the last message of the leader; negative if none came, 0 on the leader
	FsyncP99        time.Duration // of the last 256 writes
	ApplyMax        time.Duration // longest apply or restore since the start
	Stalled         time.Duration // how long the current write has taken so far
	Promise         time.Duration // how much longer this voter has promised not to vote for another leader
	PromisedTo      string        // the node that has that promise
}

// Stats returns the current values.
func (s *Store) Stats() Stats {
	leader, left := s.gate.currentPromise()
	state := s.raft.State()
	st := Stats{
		State: state.String(), Term: s.raft.CurrentTerm(),
		Commit: s.raft.CommitIndex(), Applied: s.machine.state().index, LastIndex: s.raft.LastIndex(),
		FsyncP99: s.disk.p99(), ApplyMax: s.machine.slowest(), Stalled: s.disk.stalled(),
		Promise: left, PromisedTo: nodeOf(raft.ServerID(leader)), LastContact: -1,
	}
	switch last := s.raft.LastContact(); {
	case state == raft.Leader:
		st.LastContact = 0
	case !last.IsZero():
		st.LastContact = time.Since(last)
	}
	return st
}
