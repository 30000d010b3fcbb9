package doctor

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
	"systole/crm/service/lvs"
)

// Directors returns the nodes on which the CIB shows an active director. If there are none, it returns the online nodes
// on which one was probed, so that a director which cannot start is diagnosed too.
func Directors(root *cib.Element, now time.Time) []string {
	s := status.Unpack(root, now)
	var active, probed []string
	for i := range s.Resources {
		r := &s.Resources[i]
		c := r.Config
		isDirector := c != nil && (c.Provider == "systole" && c.Type == "ipvs" || c.Type == "ldirectord")
		if !isDirector || r.Orphan {
			continue
		}
		for j := range s.Nodes {
			n := &s.Nodes[j]
			if slices.Contains(r.Active, n.Index) {
				active = append(active, n.Name)
			} else if n.Online && lvs.HasHistory(n, r) {
				probed = append(probed, n.Name)
			}
		}
	}
	if len(active) == 0 {
		active = probed
	}
	slices.Sort(active)
	return slices.Compact(active)
}
