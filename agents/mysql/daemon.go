package mysql

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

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

	seedings seedings
}

// Task says what a [Request] is for.
type Task string

// The tasks for commands. Their answers are JSON.
const (
	TaskPlan     Task = "plan"     // fails if a rebuild would be refused, and answers a [Seeding]
	TaskRebuild  Task = "rebuild"  // begins to replace this instance, and answers a [Seeding]
	TaskProgress Task = "progress" // answers a [Seeding]
	TaskCompare  Task = "compare"  // on the primary; answers a [Comparison] for each replica
)

const (
	taskOffer    Task = "offer"
	taskCopy     Task = "copy"
	taskTables   Task = "tables"
	taskChecksum Task = "checksum"
	taskVouch    Task = "vouch"
	taskVerdict  Task = "verdict"
)

// Request is a task for the instance of a replicated resource on one node.
type Request struct {
	Resource  string
	Task      Task
	Table     TableName `json:",omitzero"`
	Different []string  `json:",omitempty"`
}

// Answer does a task. The operation gives the resource's parameters; its action does not matter. Operations may run meanwhile.
// The caller must know the request to come from root or from another node. [Agent.Daemon] is required.
func (a Agent) Answer(ctx context.Context, op resources.Op, q Request, w io.Writer) error {
	s, err := read(op)
	if err != nil {
		return err
	}
	r := a.replica(s, op)
	switch q.Task {
	case TaskPlan:
		return reply(ctx, w, r.planRebuild)
	case TaskRebuild:
		return reply(ctx, w, r.rebuild)
	case TaskProgress:
		return reply(ctx, w, r.seedingNow)
	}
	if r.dialect, err = r.monitor(ctx); err != nil {
		return fmt.Errorf("%s: %w", r, err)
	}
	switch q.Task {
	case TaskCompare:
		return reply(ctx, w, r.compareAll)
	case taskOffer:
		return reply(ctx, w, r.offerCopy)
	case taskCopy:
		return r.sendCopy(ctx, w)
	case taskTables:
		return reply(ctx, w, r.tableNames)
	case taskChecksum:
		return r.sendChecksum(ctx, q.Table, w)
	case taskVouch:
		return reply(ctx, w, r.vouch)
	case taskVerdict:
		return reply(ctx, w, func(context.Context) (struct{}, error) { return struct{}{}, r.takeVerdict(q.Different) })
	}
	return fmt.Errorf("%s does not know the task %q; it may be running a different release", op.Node, q.Task)
}

// Close ends the seedings that are under way.
func (a Agent) Close() {
	if a.Daemon != nil {
		a.Daemon.seedings.abandonAll()
	}
}

func reply[T any](ctx context.Context, w io.Writer, find func(context.Context) (T, error)) error {
	answer, err := find(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(answer)
}

func (r *replica) request(ctx context.Context, node string, q Request) (io.ReadCloser, error) {
	q.Resource = r.name()
	return r.daemon.Open(ctx, node, q)
}

// askDaemon is for the tasks that take no longer than a look at each table's files.
func askDaemon[T any](ctx context.Context, r *replica, node string, q Request) (answer T, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	body, err := r.request(ctx, node, q)
	if err != nil {
		return answer, err
	}
	defer body.Close()
	err = json.NewDecoder(body).Decode(&answer)
	return answer, err
}

// managed tells whether the agent may seed or restart this instance without an order.
func (r *replica) managed() bool { return r.daemon != nil && r.daemon.Manages(r.name()) }

// asPrimary fails unless this instance is the primary on record.
func (r *replica) asPrimary(ctx context.Context) (kept map[string]map[string]string, err error) {
	notes, kept, err := r.notes(ctx)
	if node, last, _ := Latest(notes); err == nil && (node != r.op.Node || last.Role != RolePrimary) {
		err = fmt.Errorf("%s is not the primary", r)
	}
	return kept, err
}
