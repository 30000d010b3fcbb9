package node

import (
	"context"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/service/previous"
)

// keepPreviousMarks writes what a peer of the previous release expects in this node's state, until ctx is done.
func (n *Node) keepPreviousMarks(ctx context.Context) {
	for ctx.Err() == nil {
		s := n.store.Snapshot()
		if change := previous.MissingMarks(s.CIB, n.name, n.incarnation); change != nil {
			entry := n.gateway.entry(command.KindNode)
			entry.Node = change
			_, _ = n.gateway.propose(ctx, entry) // after an error the next round tries again
			wake.Sleep(ctx, sampleInterval)
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.Next:
		}
	}
}
