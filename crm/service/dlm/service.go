// Package dlm controls the kernel's distributed lock manager (DLM) for GFS2. It executes the steps that crm/service/lockspace
// decides on, and serves POSIX locks. It must touch nothing until controld, the resource agent that enables it, has started.
package dlm

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"systole/agents/controld/kernel"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/control/fencing"
	"systole/crm/service/lockspace"
)

// Node is what the service needs of crm/node.
type Node interface {
	Store() *store.Store
	ReadIndex(ctx context.Context) (uint64, error)
	Propose(ctx context.Context, e command.Entry) (command.Reply, error)
	Remember(ctx context.Context, t command.Told)
}

// Config is what the service gets from the daemon.
type Config struct {
	// Name and Addr are this node's, Cluster is the cluster's name.
	Name, Cluster string
	Addr          netip.Addr
	// Dir is for files that must survive a restart of the daemon, but not a reboot.
	Dir string
	// Peers is an HTTP client whose URL host is a node name. A node that works answers within PeerTimeout.
	Peers       *http.Client
	PeerTimeout time.Duration
	Log         *slog.Logger
}

// Service is this node's control daemon for the kernel's lock manager (DLM). Only its loop configures the DLM.
type Service struct {
	cfg   Config
	locks *lockServer

	wakeup    chan struct{} // wakes the loop
	starting  atomic.Int32  // the number of controld starts in progress
	used      atomic.Bool   // controld has been started or found running
	store     atomic.Pointer[store.Store]
	published atomic.Pointer[loopState] // nil until the loop has caught up with the log
}

// loopState is what the loop knew before its last step. It is published for the other goroutines.
type loopState struct {
	record     lockspace.Record
	changed    time.Time // when the record last changed
	facts      lockspace.Facts
	rideOut    time.Duration // how long the cluster tolerates a silent node (the option ride-out)
	fault      error         // the error of the last step, or nil
	faultSince time.Time     // when the steps began to fail
}

// me returns this node's entry in the record, or the zero value if the kernel is not configured with that entry's ID.
func (k *loopState) me() lockspace.Node {
	if k != nil {
		if n := k.record.NodeOf(k.facts.Name, k.facts.Boot); n.ID == k.facts.KernelID {
			return n
		}
	}
	return lockspace.Node{}
}

// slowThreshold is how long a change of a lockspace's members, or a failing step, may last before it is reported.
const slowThreshold = 10 * time.Second

// New makes the service; it opens nothing.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, wakeup: make(chan struct{}, 1)}
	s.locks = newLockServer(cfg, s.published.Load, s.askConflict)
	return s
}

// Run works until ctx is done. It leaves the kernel as it is.
func (s *Service) Run(ctx context.Context, node Node) {
	var wait sync.WaitGroup
	defer wait.Wait()
	s.store.Store(node.Store())
	wait.Go(func() { s.locks.run(ctx) })
	// Sleep until controld is used on any node.
	for snap := node.Store().Snapshot(); !s.used.Load() && command.Lockspaces(snap.CIB) == ""; snap = node.Store().Snapshot() {
		select {
		case <-snap.Next:
		case <-s.wakeup:
		case <-ctx.Done():
			return
		}
	}
	// The store begins with an old CIB, and the previous daemon may have acted on a newer one. So catch up with the log first.
	caughtUp := func() bool {
		index, err := node.ReadIndex(ctx)
		if err != nil {
			return false
		}
		snap, err := node.Store().WaitIndex(ctx, index)
		return err == nil && !snap.Apart // Apart: the private CIB of a split two-node cluster
	}
	if wake.Until(ctx, retryAfter, caughtUp) {
		(&loop{Service: s, node: node}).run(ctx)
	}
}

// Obstacle implements controld.Service. It returns an error if the fencing configuration is not safe for GFS2.
func (s *Service) Obstacle() error {
	if st := s.store.Load(); st != nil {
		return readFencing(st.Snapshot().CIB).blocker()
	}
	return nil // Run has not begun; the loop checks the fencing again before each mount
}

// Start implements controld.Service. It waits until the loop has registered this node and configured the kernel.
func (s *Service) Start(ctx context.Context) error {
	s.starting.Add(1)
	defer s.starting.Add(-1)
	s.use()
	configured := func() bool {
		self, _, _ := kernel.Comms() // read directly, as the loop may not have noticed a stop yet; the loop reports any error
		return self != 0 && self == s.published.Load().me().ID
	}
	if wake.Until(ctx, roundPollInterval, configured) {
		return s.locks.open()
	}
	if k := s.published.Load(); k != nil && k.fault != nil {
		return k.fault
	}
	return fmt.Errorf("the other nodes have not admitted this node to GFS2 lock management; see the warnings in \"crm status\": %w", context.Cause(ctx))
}

// Check implements the monitor of controld.Service.
func (s *Service) Check() error {
	if !s.used.Load() {
		s.use()
	}
	if k := s.published.Load(); k != nil {
		if fault := lockspace.Fault(k.record, k.facts); fault != "" {
			return errors.New(fault)
		}
		if k.fault != nil && time.Since(k.faultSince) > slowThreshold {
			return k.fault
		}
	}
	return s.locks.open()
}

func (s *Service) use() {
	s.used.Store(true)
	wake.Nudge(s.wakeup)
}

// Warnings returns a sentence for each file system that is waiting for a node.
func (s *Service) Warnings() (all []string) {
	k := s.published.Load()
	if k == nil {
		return nil
	}
	for _, space := range k.record.Spaces {
		if text := k.record.Waits(space, k.facts.Machines, time.Since(k.changed) > slowThreshold); text != "" {
			all = append(all, text)
		}
	}
	return all
}

// fencingSetup is the part of a configuration that decides whether GFS2 is safe.
type fencingSetup struct {
	config  *cib.Element
	enabled bool
	storage string // a fence device that only cuts off storage and leaves the node running, or ""
}

func readFencing(c *cib.CIB) fencingSetup {
	now := time.Now()
	return fencingSetup{c.Configuration(), options.Read(c.Configuration(), now).Fencing(), fencing.Read(effective.Read(c.Root(), now), "", nil).Storage()}
}

func (f fencingSetup) blocker() error { return lockspace.CheckFencing(f.enabled, f.storage) }

// machines reads what the cluster has recorded about its nodes.
func (f fencingSetup) machines(c *cib.CIB) map[string]lockspace.Machine {
	all := map[string]lockspace.Machine{}
	for _, name := range command.NodeNames(c) {
		r := command.RecordOf(c, name)
		m := lockspace.Machine{Online: r.Online, Off: r.Silent() && f.storage == "", FenceRequested: cib.True(r.Attribute(attrTerminate))}
		if !r.Fenced.At.IsZero() {
			m.Fenced = r.Fenced.At.Unix()
		}
		all[name] = m
	}
	return all
}
