package mysql

import (
	"context"
	"io"
	"time"

	"systole/agents/mysql/internal/seed"
	"systole/resources"
)

// This file has what the agent does outside of operations: it answers requests from commands and from other nodes.

// Daemon is what the agent needs of a daemon to seed and compare instances. All functions are required. It must not be copied.
type Daemon struct {
	// Open sends a request to [Agent.Answer] on a node. It returns the reply as soon as its first byte is written, never before.
	Open func(ctx context.Context, node string, q Request) (io.ReadCloser, error)
	// Manages reports whether the cluster may change an instance on this node, which it may not in maintenance mode.
	Manages func(instance string) bool
	// RideOut returns the cluster's ride-out: for how long a loss of the network is tolerated.
	RideOut func() time.Duration

	seedings seed.Jobs
}

// Answer carries out the request q, and writes the reply to w. Only the parameters of op are used, not its action.
// Operations may run meanwhile. The caller must have checked that q comes from root or another node. [Agent.Daemon] is
// required.
func (a Agent) Answer(ctx context.Context, op resources.Op, q Request, w io.Writer) error {
	s, err := readServer(op)
	if err != nil {
		return err
	}
	return a.operation(s, op).Answer(ctx, q, w)
}

// Close cancels the seedings (copies of the primary's data) that are under way.
func (a Agent) Close() {
	if a.Daemon != nil {
		a.Daemon.seedings.AbandonAll()
	}
}
