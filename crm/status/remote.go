package status

import "slices"

// deriveRemoteState sets the state of a remote or guest node from its connection. It reports whether its history can be read yet.
func (h *historyReader) deriveRemoteState(n *Node) bool {
	if n.Connection == NoRes {
		return false
	}
	conn := &h.Resources[n.Connection]
	up := conn.IsActive()
	n.Maintenance = n.Maintenance || !conn.Managed && (up || n.Kind == Remote)
	if up {
		if asked := n.Attributes["shutdown"]; asked != "" && asked != "0" || conn.Orphan {
			conn.NextRole, conn.NextRoleReason = RoleStopped, "remote shutdown"
		}
		n.Shutdown = conn.NextRole == RoleStopped
	}
	n.Online = up && !conn.Failed && !n.Unclean
	if conn.Container == NoRes {
		return up
	}
	guest := &h.Resources[conn.Container]
	if !guest.Failed && !guest.IsActive() {
		n.Online = false
		return false
	}
	online := func(host NodeID) bool { return h.Nodes[host].Online }
	if guest.Failed || up && !(slices.ContainsFunc(guest.Active, online) && slices.ContainsFunc(conn.Active, online)) {
		n.Online, n.RemoteReset = false, true
	}
	return up
}
