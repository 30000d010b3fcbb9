package role

import (
	"context"
	"fmt"
	"io"

	"systole/agents/mysql/internal/peerapi"
)

// This file answers the requests of commands and of other nodes.

// donate describes or sends a copy of the data for a replica that is being seeded. It fails unless this is the primary.
func (o *Operation) donate(ctx context.Context, task peerapi.Task, w io.Writer) error {
	if _, err := o.attrs.RequirePrimary(ctx); err != nil {
		return err
	}
	if task == peerapi.TaskOffer {
		return peerapi.Reply(ctx, w, o.seeder.OfferCopy)
	}
	return o.seeder.SendCopy(ctx, w)
}

// Answer carries out the request q, and writes the reply to w. Other operations may run meanwhile.
func (o *Operation) Answer(ctx context.Context, q peerapi.Request, w io.Writer) (err error) {
	switch q.Task {
	case peerapi.TaskPlan:
		return peerapi.Reply(ctx, w, o.planRebuild)
	case peerapi.TaskRebuild:
		return peerapi.Reply(ctx, w, o.rebuild)
	case peerapi.TaskProgress:
		return peerapi.Reply(ctx, w, o.rebuildProgress)
	}
	if o.server.Dialect, err = o.server.Ping(ctx); err != nil {
		return fmt.Errorf("%s: %w", o.attrs.String(), err)
	}
	switch q.Task {
	case peerapi.TaskCompare:
		return peerapi.Reply(ctx, w, o.comparer.CompareAll)
	case peerapi.TaskOffer, peerapi.TaskCopy:
		return o.donate(ctx, q.Task, w)
	case peerapi.TaskReadable:
		return peerapi.Reply(ctx, w, func(ctx context.Context) (bool, error) { return o.seeder.IsReadable(ctx, q.Table) })
	case peerapi.TaskTables:
		return peerapi.Reply(ctx, w, o.comparer.TableNames)
	case peerapi.TaskChecksum:
		return o.comparer.SendChecksum(ctx, q.Table, w)
	case peerapi.TaskVouch:
		return peerapi.Reply(ctx, w, o.confirmIntact)
	case peerapi.TaskVerdict:
		return peerapi.Reply(ctx, w, func(context.Context) (struct{}, error) {
			return struct{}{}, o.comparer.TakeVerdict(q.Different)
		})
	}
	return fmt.Errorf("%s does not know the task %q; it may be running a different release", o.op.Node, q.Task)
}
