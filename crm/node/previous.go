package node

import (
	"context"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/service/previous"
)

// keepPreviousMarks supports a rolling upgrade. The previous release (1.4.0) expects certain attributes, the "marks",
// in each node's replicated state. It takes a node without them for a much older release, and would then divide the
// resources by other rules. This loop writes this node's marks whenever they are missing, until ctx is done.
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
		case <-snapshot.Next: // the replicated state has changed
		}
	}
}
