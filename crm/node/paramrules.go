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

// This file caches the metadata of the resource agents. The metadata says which parameters are secret, and whether a
// changed parameter needs a restart of the resource or only a reload.

// metadataTimeout is how long an agent may take to print its metadata.
const metadataTimeout = 5 * time.Second

// paramCache reads the metadata of each agent once in a run of the daemon. It is safe for concurrent use.
type paramCache struct {
	lookup func(resources.AgentID) (resources.Agent, error)
	log    *slog.Logger
	queue  *wake.Queue[*metadataRead] // the reads that run has yet to start

	mu    sync.Mutex                          // guards reads
	reads map[resources.AgentID]*metadataRead // the latest read for each agent
}

// metadataRead is one read of an agent's metadata. It does not change once done is closed.
type metadataRead struct {
	agent  resources.AgentID
	rules  transition.ParamRules // empty if the read has failed
	failed atomic.Bool
	done   chan struct{}
}

func newParamCache(lookup func(resources.AgentID) (resources.Agent, error), log *slog.Logger) *paramCache {
	return &paramCache{
		lookup: lookup,
		log:    log,
		queue:  wake.NewQueue[*metadataRead](),
		reads:  map[resources.AgentID]*metadataRead{},
	}
}

// prefetch begins to read an agent's metadata if there has been no read yet, or if the last one has failed. It is
// called when an operation begins, so that the operation's result need not wait for the metadata.
func (c *paramCache) prefetch(id resources.AgentID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if read := c.reads[id]; read == nil || read.failed.Load() {
		c.enqueue(id)
	}
}

// of waits for the rules about an agent's parameters. It does not repeat a failed read. If the rules cannot be read
// before ctx ends, it returns empty ones, with which every change needs a restart.
func (c *paramCache) of(ctx context.Context, id resources.AgentID) transition.ParamRules {
	c.mu.Lock()
	read := c.reads[id]
	if read == nil {
		read = c.enqueue(id)
	}
	c.mu.Unlock()
	select {
	case <-read.done:
		return read.rules
	case <-ctx.Done():
		return transition.ParamRules{}
	}
}

// enqueue asks for a new read. The caller holds c.mu.
func (c *paramCache) enqueue(id resources.AgentID) *metadataRead {
	read := &metadataRead{agent: id, done: make(chan struct{})}
	c.reads[id] = read
	c.queue.Post(read)
	return read
}

// Private returns the parameters that an agent on this node marks as private, such as passwords.
func (n *Node) Private(ctx context.Context, id resources.AgentID) []string {
	return n.intake.paramCache.of(ctx, id).Private()
}

// run performs the reads until ctx is done. Each has its own goroutine, so that an agent that hangs holds up no other.
func (c *paramCache) run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	for batch := range c.queue.Batches(ctx) {
		for _, read := range batch {
			workers.Go(func() { c.perform(ctx, read) })
		}
	}
}

func (c *paramCache) perform(ctx context.Context, read *metadataRead) {
	defer close(read.done)
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	metadata, err := readMetadata(ctx, c.lookup, read.agent)
	if err != nil {
		c.log.Debug("agent metadata could not be read, so parameter changes cannot be applied by a reload",
			"agent", read.agent.String(), "err", err)
		read.failed.Store(true)
		return
	}
	read.rules = transition.NewParamRules(metadata)
}

// readMetadata asks an agent for its metadata, without the cache.
func readMetadata(
	ctx context.Context, lookup func(resources.AgentID) (resources.Agent, error), id resources.AgentID,
) (*resources.Metadata, error) {
	agent, err := lookup(id)
	if err != nil {
		return nil, err
	}
	xml, err := agent.MetaData(ctx)
	if err != nil {
		return nil, err
	}
	return resources.ParseMetadata(xml)
}
