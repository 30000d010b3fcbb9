package mysql

import (
	"context"
	"io"
	"time"

	"systole/agents/mysql/internal/seed"
	"systole/resources"
)

// This file is the agent's work outside of operations, for commands and for the agents of other nodes.

// Daemon is what the agent needs of a daemon to seed and compare instances. All functions are required. It must not be copied.
type Daemon struct {
	// Open has a node's [Agent.Answer] answer a request. It returns once the first byte is written, and never before.
	// For a node whose release takes no requests, the error is [errors.ErrUnsupported].
	Open func(ctx context.Context, node string, q Request) (io.ReadCloser, error)
	// Manages says whether the cluster may change an instance on this node.
	Manages func(instance string) bool
	// RideOut is the cluster option.
	RideOut func() time.Duration

	seedings seed.Jobs
}

// Answer does a task. The operation gives the resource's parameters; its action does not matter. Operations may run meanwhile.
// The caller must know the request to come from root or from another node. [Agent.Daemon] is required.
func (a Agent) Answer(ctx context.Context, op resources.Op, q Request, w io.Writer) error {
	s, err := readServer(op)
	if err != nil {
		return err
	}
	return a.operation(s, op).Answer(ctx, q, w)
}

// Close ends the seedings that are under way.
func (a Agent) Close() {
	if a.Daemon != nil {
		a.Daemon.seedings.AbandonAll()
	}
}
