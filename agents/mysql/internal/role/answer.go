package role

import (
	"context"
	"fmt"
	"io"

	"systole/agents/mysql/internal/rpc"
)

// This file answers the requests of commands and of other nodes.

// donate describes or sends a copy of the data for a replica that is being seeded. It fails unless this is the primary.
func (o *Operation) donate(ctx context.Context, task rpc.Task, w io.Writer) error {
	if _, err := o.attrs.RequirePrimary(ctx); err != nil {
		return err
	}
	if task == rpc.TaskOffer {
		return rpc.Reply(ctx, w, o.seeder.OfferCopy)
	}
	return o.seeder.SendCopy(ctx, w)
}

// Answer carries out the request q, and writes the reply to w. Other operations may run meanwhile.
func (o *Operation) Answer(ctx context.Context, q rpc.Request, w io.Writer) (err error) {
	switch q.Task {
	case rpc.TaskPlan:
		return rpc.Reply(ctx, w, o.planRebuild)
	case rpc.TaskRebuild:
		return rpc.Reply(ctx, w, o.rebuild)
	case rpc.TaskProgress:
		return rpc.Reply(ctx, w, o.rebuildProgress)
	}
	if o.server.Dialect, err = o.server.Ping(ctx); err != nil {
		return fmt.Errorf("%s: %w", o.attrs.String(), err)
	}
	switch q.Task {
	case rpc.TaskCompare:
		return rpc.Reply(ctx, w, o.comparer.CompareAll)
	case rpc.TaskOffer, rpc.TaskCopy:
		return o.donate(ctx, q.Task, w)
	case rpc.TaskReadable:
		return rpc.Reply(ctx, w, func(ctx context.Context) (bool, error) { return o.seeder.IsReadable(ctx, q.Table) })
	case rpc.TaskTables:
		return rpc.Reply(ctx, w, o.comparer.TableNames)
	case rpc.TaskChecksum:
		return o.comparer.SendChecksum(ctx, q.Table, w)
	case rpc.TaskVouch:
		return rpc.Reply(ctx, w, o.confirmIntact)
	case rpc.TaskVerdict:
		return rpc.Reply(ctx, w, func(context.Context) (struct{}, error) {
			return struct{}{}, o.comparer.TakeVerdict(q.Different)
		})
	}
	return fmt.Errorf("%s does not know the task %q; it may be running a different release", o.op.Node, q.Task)
}
