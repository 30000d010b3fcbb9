package shell

import (
	"context"

	"systole/crm/admin/source"
	"systole/crm/service/operation"
)

// BeginOperation waits until no other operation runs in the cluster, such as a drill or a template. It returns the context for the
// command's work, and the function that ends its turn. A dry run waits for nobody.
func (c *Call) BeginOperation(ctx context.Context) (_ context.Context, end func(), _ error) {
	return c.JoinOperation(ctx, c.IO.Getenv(operation.Variable))
}

// JoinOperation is like [Call.BeginOperation] for work that belongs to the operation with an ID. With "", it begins a new one.
func (c *Call) JoinOperation(ctx context.Context, id string) (_ context.Context, end func(), _ error) {
	client, err := c.Source.Client()
	if err != nil || c.opts.dryRun {
		return ctx, func() {}, err
	}
	ctx, end, err = operation.Begin(ctx, operation.Request{
		Title: "crm " + c.name, Joins: id, Claim: operation.Through(client),
		Waiting: func(other operation.Record) { c.Info("waiting for %s", other) },
	})
	return ctx, end, source.WithExitCode(err)
}

// Always is the [Command.NeedsJob] of a command that is an operation whatever its arguments are.
func Always(*Call) bool { return true }

// followsMove is the [Command.NeedsJob] of a planned move.
func followsMove(c *Call) bool { return c.Waits() && !c.forced() }
