// Package membership reports which nodes can be reached, with their addresses and versions. It uses
// the gossip library memberlist. What it says may be some seconds old: status shows it, and other packages
// read addresses from it. Nothing may ever be started, stopped or fenced because of it. Which nodes
// are lost is decided by beats (crm/consensus/lease). Only [Membership.AskVersion] returns a fresh answer.
//
// A [Membership] runs memberlist's goroutines and a few of its own from Open to
// Close. memberlist's callbacks must never wait: they only write into a queue with a limit.
package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"systole/crm/consensus/transport"
)

// Role of a node in the cluster.
type Role string

// The roles.
const (
	RoleMember  Role = "member"
	RoleWitness Role = "witness" // votes, runs nothing
)

// Meta is what a node announces about itself. As JSON it must not be longer than MaxMeta.
type Meta struct {
	ID       string `json:"id"`      // cluster.Identity.ID, new after each join
	Version  string `json:"version"` // of the program
	Protocol int    `json:"protocol"`
	Role     Role   `json:"role"`
	// Leaving is set by Leave, so that the others do not take it for a failure.
	Leaving bool `json:"leaving,omitempty"`
}

// MaxMeta is memberlist's limit for metadata, in bytes.
const MaxMeta = memberlist.MetaMaxSize

// State of a member as gossip sees it.
type State string

// The states.
const (
	StateAlive  State = "alive"
	StateFailed State = "failed"
	StateLeft   State = "left"
)

// Member is one node as gossip sees it.
type Member struct {
	Name  string
	Addr  string // "ip:port" of its fabric
	State State
	Since time.Time // of the state
	Meta  Meta
}

// EventKind says what happened to a member.
type EventKind string

// The kinds. EventConflict means that a second node uses the name of a node that is
// alive; Member is the second one.
const (
	EventJoined   EventKind = "joined"
	EventUpdated  EventKind = "updated"
	EventFailed   EventKind = "failed"
	EventLeft     EventKind = "left"
	EventConflict EventKind = "conflict"
)

// Event is one change.
type Event struct {
	Kind   EventKind
	Member Member
}

// Options of [Open].
type Options struct {
	Fabric transport.Fabric
	Name   string
	Meta   Meta
	// Keys are the cluster keys. The first encrypts, each of them decrypts.
	Keys [][]byte
	// Seeds returns the addresses of all configured nodes. Those that are not alive are contacted
	// at once and then every RejoinInterval, because memberlist itself does not find them again after a
	// long network failure. May be nil.
	Seeds func() []string
	// Compatible returns an error if this node cannot work with that protocol version; nil accepts all.
	Compatible func(protocol int) error
	Log        *slog.Logger
}

// RejoinInterval is the time between two attempts to contact absent nodes. Each attempt costs a handshake.
const RejoinInterval = 10 * time.Second

// Membership is this node's view. All methods are safe for concurrent use.
type Membership struct {
	list    *memberlist.Memberlist
	ring    *memberlist.Keyring
	view    *view
	seeds   func() []string
	log     *slog.Logger
	stop    context.CancelFunc
	running sync.WaitGroup
	once    sync.Once
}

// Open starts memberlist. The caller must call Close at the end. Nobody else may use the Fabric's gossip
// listener and queue.
func Open(o Options) (*Membership, error) {
	ring, err := newRing(o.Keys)
	if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	v := newView(o.Compatible)
	if err := v.setMeta(o.Meta); err != nil {
		return nil, err
	}
	network, err := newFabricTransport(o.Fabric)
	if err != nil {
		return nil, fmt.Errorf("membership: %w", err)
	}
	list, err := memberlist.Create(config(o, ring, v, network))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("membership: %w", err), network.Shutdown())
	}
	network.listen() // only after Create: old gossip about this node could otherwise override its new entry
	ctx, stop := context.WithCancel(context.Background())
	m := &Membership{list: list, ring: ring, view: v, seeds: o.Seeds, log: o.Log, stop: stop}
	if o.Seeds != nil {
		m.running.Go(func() { m.contactAbsent(ctx) })
	}
	return m, nil
}

// config is memberlist's LAN profile with longer intervals. Membership is only shown, so
// little traffic matters more than speed.
func config(o Options, ring *memberlist.Keyring, v *view, network *fabricTransport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = o.Name
	c.Transport = network
	c.ProbeInterval = 2 * time.Second
	c.ProbeTimeout = 500 * time.Millisecond
	c.SuspicionMult = 4
	c.GossipInterval = 500 * time.Millisecond
	c.SuspicionMaxTimeoutMult = 1
	c.TCPTimeout = 5 * time.Second
	c.UDPBufferSize = packetSize
	c.DeadNodeReclaimTime = 5 * time.Second // a failed node may return with another address
	c.Keyring = ring
	c.Delegate = v
	c.Events = v
	c.Conflict = v
	c.Alive = v
	c.Merge = v
	c.Logger = log.New(logWriter{o.Log}, "", 0)
	c.LogOutput = nil
	return c
}

// packetSize leaves room for what memberlist adds to a packet: the headers of encryption, checksum and
// compression.
const packetSize = transport.MaxDatagram - 100

// contactAbsent contacts the seeds that are not alive, now and every RejoinInterval.
func (m *Membership) contactAbsent(ctx context.Context) {
	tick := time.NewTicker(RejoinInterval)
	defer tick.Stop()
	for {
		absent := slices.DeleteFunc(slices.Clone(m.seeds()), func(addr string) bool { return addr == "" || m.view.alive(addr) })
		if len(absent) > 0 {
			_, _ = m.Join(ctx, absent) // an absent node stays absent; status shows it
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Join contacts addresses and returns how many answered. It returns an error only if none did.
func (m *Membership) Join(ctx context.Context, addrs []string) (answered int, err error) {
	var errs []error
	for _, a := range addrs {
		if ctx.Err() != nil {
			return answered, context.Cause(ctx)
		}
		if _, err := m.list.Join([]string{a}); err != nil {
			errs = append(errs, fmt.Errorf("cannot exchange membership data with %s: %w", a, err))
			continue
		}
		answered++
	}
	if answered > 0 {
		return answered, nil
	}
	return 0, errors.Join(errs...)
}

// AskVersion exchanges gossip with a node, and returns the version of its program.
func (m *Membership) AskVersion(ctx context.Context, node, addr string) (string, error) {
	joined := make(chan error, 1)
	go func() { // memberlist knows no contexts
		_, err := m.list.Join([]string{addr})
		joined <- err
	}()
	select {
	case err := <-joined:
		version, stated := m.view.statedVersion(node)
		if err == nil && !stated {
			err = fmt.Errorf("the node at %s is not %s", addr, node)
		}
		return version, err
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// Members returns all nodes that were seen since Open, also this one, sorted by name.
func (m *Membership) Members() []Member {
	all := m.view.members()
	slices.SortFunc(all, func(a, b Member) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Events is the queue of changes. When it is full, the oldest is dropped; Members always has
// the current state. Close closes it.
func (m *Membership) Events() <-chan Event { return m.view.events }

// Update replaces this node's metadata and notifies the others. It takes a few seconds at most.
func (m *Membership) Update(meta Meta) error {
	if err := m.view.setMeta(meta); err != nil {
		return err
	}
	if err := m.list.UpdateNode(broadcastTimeout); err != nil {
		return fmt.Errorf("membership: cannot notify the other nodes: %w", err)
	}
	return nil
}

// broadcastTimeout is how long to wait until the others are notified: a few gossip intervals.
const broadcastTimeout = 3 * time.Second

// SetKeys replaces the keys. The first encrypts, each of them decrypts.
func (m *Membership) SetKeys(keys [][]byte) error {
	if err := setRing(m.ring, keys); err != nil {
		return fmt.Errorf("membership: %w", err)
	}
	return nil
}

// Leave announces that this node leaves on purpose, then calls Close. It takes
// a few seconds at most. An error only means that other nodes may show this node as
// failed. After Close it does nothing.
func (m *Membership) Leave() error {
	if m.view.ended() {
		return nil
	}
	meta := m.view.ownMeta()
	meta.Leaving = true
	updated := m.Update(meta)
	left := m.list.Leave(broadcastTimeout)
	return errors.Join(updated, left, m.Close())
}

// Linger is how long some goroutines of memberlist may go on after Close. They do not use the Fabric any more, and
// there is no way to wait for them. A test in virtual time must let this much time pass.
const Linger = 10 * time.Second

// Close ends everything at once without notifying the others.
func (m *Membership) Close() (err error) {
	m.once.Do(func() {
		m.stop()
		err = m.list.Shutdown()
		m.running.Wait()
		m.view.close()
	})
	return err
}
