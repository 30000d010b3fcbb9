package node

import (
	"context"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/service/previous"
)

// keepPreviousMarks supports a rolling upgrade. A peer with the previous release recognizes an up-to-date node by marks
// in that node's replicated state. This loop writes those marks whenever they are missing, until ctx is done.
func (n *Node) keepPreviousMarks(ctx context.Context) {
	for ctx.Err() == nil {
		snapshot := n.store.Snapshot()
		if change := previous.MissingMarks(snapshot.CIB, n.name, n.incarnation); change != nil {
			entry := n.gateway.entry(command.KindNode)
			entry.Node = change
			_, _ = n.gateway.propose(ctx, entry) // after an error the next round tries again
			wake.Sleep(ctx, sampleInterval)
			continue
		}
		select {
		case <-ctx.Done():
		case <-snapshot.Next:
		}
	}
}
