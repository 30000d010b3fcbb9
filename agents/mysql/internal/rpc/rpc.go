package rpc

import (
	"context"
	"encoding/json"
	"io"
	"time"
)

// Opener sends a request to a node's agent. It returns the reply as soon as the first byte has been written.
type Opener func(ctx context.Context, node string, q Request) (io.ReadCloser, error)

// Client sends requests to the agents of other nodes.
type Client struct {
	// Open is nil outside a daemon, where no request may be sent.
	Open Opener
	// Resource is named in every request.
	Resource string
}

// TableName is a table in a [Request].
type TableName struct{ Schema, Name string }

// Task says what a [Request] is for.
type Task string

// The tasks for commands. Their answers are JSON.
const (
	TaskPlan     Task = "plan"     // fails if a rebuild would be refused, and answers a Seeding
	TaskRebuild  Task = "rebuild"  // begins to replace this instance, and answers a Seeding
	TaskProgress Task = "progress" // answers a Seeding
	TaskCompare  Task = "compare"  // on the primary; answers a Comparison for each replica
)

// The tasks that one node's agent asks of another's.
const (
	TaskOffer    Task = "offer"    // describe the copy that the primary would send
	TaskCopy     Task = "copy"     // stream that copy
	TaskReadable Task = "readable" // report whether Table can be read
	TaskTables   Task = "tables"   // list the user's tables
	TaskChecksum Task = "checksum" // compute the checksum of Table
	TaskVouch    Task = "vouch"    // report whether the replica still has all that it has confirmed
	TaskVerdict  Task = "verdict"  // store the result of a comparison: the tables in Different
)

// Request is a task for the instance of a replicated resource on one node.
type Request struct {
	Resource  string
	Task      Task
	Table     TableName `json:",omitzero"`
	Different []string  `json:",omitempty"`
}

// IsCopy reports whether the reply is a whole copy of the data. Such a transfer is too costly to abort for a short stall.
func (q Request) IsCopy() bool { return q.Task == TaskCopy }

// Reply writes the result of find as JSON, or nothing if it fails.
func Reply[T any](ctx context.Context, w io.Writer, find func(context.Context) (T, error)) error {
	answer, err := find(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(answer)
}

// Stream sends a request. The caller must close the answer.
func (c Client) Stream(ctx context.Context, node string, q Request) (io.ReadCloser, error) {
	q.Resource = c.Resource
	return c.Open(ctx, node, q)
}

// Ask sends a request and decodes its JSON reply. It is for short tasks, and gives up after a minute.
func Ask[T any](ctx context.Context, c Client, node string, q Request) (answer T, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	body, err := c.Stream(ctx, node, q)
	if err != nil {
		return answer, err
	}
	defer body.Close()
	err = json.NewDecoder(body).Decode(&answer)
	return answer, err
}
