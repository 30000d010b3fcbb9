package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file caches the agents' metadata, which says whether a changed parameter needs a restart or only a reload.

// paramCache reads the metadata of each agent once in a run of the daemon. The read begins with the agent's first
// operation, so that the result need not wait for it.
type paramCache struct {
	lookup func(resources.AgentID) (resources.Agent, error)
	log    *slog.Logger

	mu    sync.Mutex // guards known
	known map[resources.AgentID]*reading
	asked *wake.Queue[*reading]
}

// reading is the read of one agent's metadata. It does not change once done is closed.
type reading struct {
	agent  resources.AgentID
	rules  transition.ParamRules
	failed atomic.Bool // it could not be read
	done   chan struct{}
}

func newParamCache(lookup func(resources.AgentID) (resources.Agent, error), log *slog.Logger) *paramCache {
	return &paramCache{lookup: lookup, log: log, known: map[resources.AgentID]*reading{}, asked: wake.NewQueue[*reading]()}
}

// ask begins to read an agent's metadata, unless that has begun before. With again, it repeats a read that has failed.
func (m *paramCache) ask(id resources.AgentID, retryFailed bool) *reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.known[id]
	if r == nil || retryFailed && r.failed.Load() {
		r = &reading{agent: id, done: make(chan struct{})}
		m.known[id] = r
		m.asked.Post(r)
	}
	return r
}

// of waits for an agent's rules. If they cannot be read before ctx ends, it returns none, so every change is a restart.
func (m *paramCache) of(ctx context.Context, id resources.AgentID) transition.ParamRules {
	r := m.ask(id, false)
	select {
	case <-r.done:
		return r.rules
	case <-ctx.Done():
		return transition.ParamRules{}
	}
}

// Private returns the parameters that an agent on this node marks as private.
func (n *Node) Private(ctx context.Context, id resources.AgentID) []string {
	return n.intake.paramCache.of(ctx, id).Private()
}

// metadataTimeout is how long an agent may take to print its metadata.
const metadataTimeout = 5 * time.Second

// run asks the agents, each in a goroutine of its own: one that hangs holds up no other.
func (m *paramCache) run(ctx context.Context) {
	var wait sync.WaitGroup
	defer wait.Wait()
	for batch := range m.asked.Batches(ctx) {
		for _, r := range batch {
			wait.Go(func() { m.read(ctx, r) })
		}
	}
}

func (m *paramCache) read(ctx context.Context, r *reading) {
	defer close(r.done)
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	meta, err := m.metadata(ctx, r.agent)
	if err != nil {
		m.log.Debug("agent metadata could not be read, so parameter changes cannot be applied by a reload", "agent", r.agent.String(), "err", err)
		r.failed.Store(true)
		return
	}
	r.rules = transition.NewParamRules(meta)
}

func (m *paramCache) metadata(ctx context.Context, id resources.AgentID) (*resources.Metadata, error) {
	a, err := m.lookup(id)
	if err != nil {
		return nil, err
	}
	doc, err := a.MetaData(ctx)
	if err != nil {
		return nil, err
	}
	return resources.ParseMetadata(doc)
}
