package verify

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/crm/control/fencing"
	"systole/crm/service/lockspace"
)

// This file checks what the cluster file system GFS2 needs: fencing, and its lock manager controld. See docs/configuring.md.

func isControld(r effective.Resource) bool { return r.Class == "ocf" && r.Type == "controld" }

// needsOfGFS2 checks that a controld resource has usable fencing, and that a GFS2 file system starts after a controld.
func (c *checker) needsOfGFS2(r effective.Resource, fstypes []string) {
	if isControld(r) {
		o := options.Read(c.conf, time.Now())
		if err := lockspace.CheckFencing(o.Fencing(), fencing.Read(c.view, "", nil).Storage()); err != nil {
			c.unsupported(r.ID, "this resource will not start because %v", err)
		} else if o.NoQuorumPolicy() == "stop" {
			c.add(cib.Warning, r.ID, "with no-quorum-policy=stop, a node that loses quorum tries to unmount GFS2, which may fail and get the node fenced: set no-quorum-policy=freeze")
		}
	}
	if !slices.Contains(fstypes, "gfs2") {
		return
	}
	afterControld, g := map[step]bool{}, c.orders("Mandatory")
	for _, other := range c.view.Resources() {
		if isControld(other) {
			g.reach(step{other.ID, "start", true}, afterControld)
		}
	}
	switch {
	case len(afterControld) == 0:
		c.unsupported(r.ID, "this GFS2 file system has no lock manager (dlm.service needs Corosync and cannot be used): add a clone of ocf:systole:controld, and order the file system after that clone")
	case !afterControld[step{r.ID, "start", false}] && len(c.tags) == 0: // the graph does not know tags
		c.add(cib.Warning, r.ID, "this GFS2 file system is not ordered after controld: add a mandatory order constraint and a colocation constraint, or put controld and the file system into one group")
	}
}
