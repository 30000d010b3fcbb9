package health

import (
	"cmp"
	"fmt"

	"systole/crm/control/pair"
	"systole/crm/problem"
)

// findSharedCable warns of a pair that would lose a virtual IP together with its only link.
func (c *finder) findSharedCable() {
	if c.Pair == nil {
		return
	}
	r, e := c.Pair, c.Pair.Exposure
	var why string
	switch r.Impasse(c.ev.View) {
	case pair.NoImpasse:
		return
	case pair.NeedsProof:
		why = "two-node-takeover allows nothing without proof"
	case pair.Tied:
		why = "a virtual IP, or a resource that depends on one, moves only with proof"
	case pair.NoBeacons:
		why = "the nodes cannot compare their networks: " + r.Peer + " runs an older release, " +
			"or the network of " + e.Kept + " drops frames of EtherType 0x88b5"
	}
	remedy := "Open port 7737 between the nodes on the network of " + e.Kept + ", and run %s."
	if e.Own == "" || e.Peers == "" {
		remedy += " Replace ADDRESS with the node's own address on that network."
	}
	ends := []string{r.Node + "=" + cmp.Or(e.Own, "ADDRESS"), r.Peer + "=" + cmp.Or(e.Peers, "ADDRESS")}
	if r.Peer < r.Node {
		ends[0], ends[1] = ends[1], ends[0]
	}
	c.add(problem.Problem{
		Kind: problem.NoFailover, Subject: "cluster link", Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: c.index.Title(e.Lost) + " would not fail over if its cable failed",
		Cause: fmt.Sprintf("On %s, %s carries both this address and all cluster links. "+
			"Without a link %s would not take over, because %s", r.Node, e.Cable, r.Peer, why),
		Command: "crm cluster link add " + ends[0] + " " + ends[1], Remedy: remedy,
	})
}
