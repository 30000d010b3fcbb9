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
//
// The attribute dc-uuid must never be missing, because crmsh would crash. It is always there in a running Pacemaker,
// too.
func (s sight) asSeen(c *cib.CIB) *cib.CIB {
	if s.store.DC().Active || s.right.Remaining() > 0 {
		return c
	}
	gossip := s.gossip()
	root := c.Root().With("have-quorum", "0").With("dc-uuid", "")
	if state := root.Child("status"); state != nil {
		shown := command.ShownOffline(state, func(node string) bool {
			opinion, known := gossip[node]
			return known && opinion != string(membership.StateAlive)
		})
		root = root.ReplaceChild(root.IndexFunc(func(e *cib.Element) bool { return e == state }), shown)
	}
	seen, err := cib.FromRoot(root)
	if err != nil {
		return c
	}
	return seen
}

// withQuorum is called when somebody replaces the whole CIB with a document. It puts the present values for quorum and DC
// into the document. The document has those of the time when it was saved, and the DC might plan as if it had no
// quorum. Other documents stay as they are.
func withQuorum(present *cib.CIB, doc string) string {
	root, err := cib.Parse([]byte(doc))
	if err != nil || root.Name() != "cib" {
		return doc // a part of a CIB, or not valid and refused later
	}
	now := present.Root()
	for _, name := range []string{"have-quorum", "dc-uuid"} {
		if value, known := now.Lookup(name); known && value != root.Get(name) {
			root = root.With(name, value)
			doc = root.String()
		}
	}
	return doc
}
