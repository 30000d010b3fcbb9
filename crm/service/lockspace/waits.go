package lockspace

import (
	"fmt"
	"strings"
)

// Waits returns a warning that names the nodes for which a lockspace (the locks of one GFS2 file system) waits, or "".
//
// An offline member is always reported, because it keeps its locks. An unfinished change of the members is reported
// only if tookTooLong is true. In such a change, each member's daemon first stops the lockspace, and then the kernels
// recover together. The warning says which of the two is holding it up.
func (r Record) Waits(space Space, machines map[string]Machine, tookTooLong bool) string {
	members := r.names(space.Nodes())
	for _, name := range members {
		if !machines[name].Online {
			return fmt.Sprintf("Access to the GFS2 file system %s may block until node %s is back or fenced; "+
				"if that machine is off, confirm it with \"stonith_admin --confirm %[2]s\".", space.Name, name)
		}
	}
	if !tookTooLong || space.Settled() {
		return ""
	}
	if yetToStop := r.names(space.Nodes(StopRequested)); len(yetToStop) > 0 {
		return fmt.Sprintf("The GFS2 file system %s is waiting for the daemon on %s: see that daemon's log.",
			space.Name, strings.Join(yetToStop, ", "))
	}
	return fmt.Sprintf("The GFS2 file system %s is waiting for the kernel lock managers on %s; "+
		"check that these nodes can reach each other on TCP port 21064.", space.Name, strings.Join(members, ", "))
}

// names returns the names of the nodes with these IDs.
func (r Record) names(ids []int) (names []string) {
	for _, id := range ids {
		names = append(names, r.Node(id).Name)
	}
	return names
}
