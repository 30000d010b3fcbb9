package node

import (
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/membership"
)

// asSeen returns the CIB as this node's users should see it. Without quorum nobody can write into the CIB that the quorum is
// lost. So this function changes the copy: have-quorum is 0, dc-uuid is empty, and nodes that gossip does not hear are
// offline. What the resources are doing then is not known; their last known history stays.
//
// The attribute dc-uuid must never be missing, because crmsh would crash. It is always there in a running Pacemaker,
// too.
func (n *Node) asSeen(c *cib.CIB) *cib.CIB {
	if n.store.DC().Active || n.Remaining() > 0 {
		return c
	}
	var gossip map[string]string
	if n.cfg.Gossip != nil {
		gossip = n.cfg.Gossip()
	}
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
func (n *Node) withQuorum(doc string) string {
	root, err := cib.Parse([]byte(doc))
	if err != nil || root.Name() != "cib" {
		return doc // a part of a CIB, or not valid and refused later
	}
	now := n.CIB().Root()
	for _, name := range []string{"have-quorum", "dc-uuid"} {
		if value, known := now.Lookup(name); known && value != root.Get(name) {
			root = root.With(name, value)
			doc = root.String()
		}
	}
	return doc
}
