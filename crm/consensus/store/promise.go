package store

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// This file keeps the length of a voter's longest promise on its disk.
//
// A voter promises its leader not to vote for another node while that leader's DC lease lasts. The length depends on the leader's
// setting detect-within, so leaders send it on every stream and in every Renew. A restarted voter has forgotten its promises, and
// must wait for the longest one that it may have made. So each length is written to the disk before it is promised.

// keyPromise is the key of the longest promise, in nanoseconds.
var keyPromise = []byte("systole:promise")

// assumedDetectWithin is the assumed detect-within if the last run of the daemon was an older release, which did not
// write its longest promise down. Only the first start after the upgrade waits for that long, and only if
// no leader is there.
const assumedDetectWithin = 5 * time.Second

// longestPromise is the length of the longest promise that this voter may have made.
type longestPromise struct {
	stable raft.StableStore
	own    time.Duration // length of a promise with this node's own timing

	writing chan struct{} // taken during a write; not a mutex, so that longest never waits for a hanging disk

	mu   sync.Mutex
	kept time.Duration // no promise may be longer; at least this much is on the disk
	used time.Duration // the longest promise that was needed in this run
}

// openPromise reads the length from the disk. If this node's own timing needs longer promises, it writes that
// length. hasRun says whether the store was used before.
func openPromise(stable raft.StableStore, t lease.Timing, hasRun bool) (*longestPromise, error) {
	own := max(t.Promise, lease.PromiseFor(t.DCLease))
	p := &longestPromise{stable: stable, own: own, used: own, writing: make(chan struct{}, 1)}
	kept, err := readUint64(stable, keyPromise)
	if err != nil {
		return nil, err
	}
	p.kept = time.Duration(kept)
	if kept == 0 && hasRun {
		before, err := lease.Derive(assumedDetectWithin)
		if err != nil {
			return nil, err
		}
		p.kept = lease.PromiseFor(before.DCLease)
	}
	return p, p.persist(own)
}

// longest is the length of the longest promise that is allowed now.
func (p *longestPromise) longest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept
}

// persist writes the length of a promise to the disk, if it is longer than all before. Call it before making the promise.
func (p *longestPromise) persist(promise time.Duration) error {
	p.mu.Lock()
	p.used = max(p.used, promise)
	p.mu.Unlock()
	if promise <= p.longest() {
		return nil
	}
	p.writing <- struct{}{}
	defer func() { <-p.writing }()
	if promise <= p.longest() {
		return nil
	}
	if err := p.stable.SetUint64(keyPromise, uint64(promise)); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kept = promise
	return nil
}

// forget lowers the length to the longest promise that was needed in this run. Call it when all promises of earlier runs
// have ended. A longer promise must be written down again from now on.
func (p *longestPromise) forget() error {
	p.writing <- struct{}{}
	defer func() { <-p.writing }()
	p.mu.Lock()
	lower := p.used < p.kept
	p.kept = min(p.kept, p.used)
	kept := p.kept
	p.mu.Unlock()
	if !lower {
		return nil
	}
	return p.stable.SetUint64(keyPromise, uint64(kept))
}

// forgetOldPromises waits until the promises of earlier runs have ended, then calls forget.
func (s *Store) forgetOldPromises(before time.Duration) {
	select {
	case <-time.After(lease.Stretch(before)):
	case <-s.done:
		return
	}
	if err := s.longestPromise.forget(); err != nil {
		s.log.Debug("a shorter voting delay could not be saved to disk: after its next start, this voter will wait longer than necessary", "err", err)
	}
}
