package node

import (
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/membership"
	"systole/crm/right"
	"systole/crm/store"
)

// sight is what this node can tell about the cluster without a DC.
type sight struct {
	store  *store.Store
	right  *right.Right
	gossip func() map[string]string
}

// asSeen returns the CIB as this node's users should see it. Without quorum nobody can write into the CIB that the quorum is
// lost. So this function changes the copy: have-quorum is 0, dc-uuid is empty, and nodes that gossip does not hear are
// offline. What the resources are doing then is not known; their last known history stays.
func (s sight) asSeen(c *cib.CIB) *cib.CIB {
	if s.store.DC().Active || s.right.Remaining() > 0 {
		return c
	}
	gossip := s.gossip()
	return command.WithoutQuorum(c, func(node string) bool {
		opinion, known := gossip[node]
		return known && opinion != string(membership.StateAlive)
	})
}
