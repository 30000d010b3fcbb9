package status

import "slices"

// deriveRemoteState sets the state of a remote or guest node from its connection. It reports whether its history can be read yet.
func (h *historyReader) deriveRemoteState(n *Node) bool {
	if n.Connection == NoRes {
		return false
	}
	conn := &h.Resources[n.Connection]
	connected := conn.IsActive()
	n.Maintenance = n.Maintenance || !conn.Managed && (connected || n.Kind == Remote)
	if connected {
		if shutdownAt := n.Attributes["shutdown"]; shutdownAt != "" && shutdownAt != "0" || conn.Orphan {
			conn.NextRole, conn.NextRoleReason = RoleStopped, "remote shutdown"
		}
		n.Shutdown = conn.NextRole == RoleStopped
	}
	n.Online = connected && !conn.Failed && !n.Unclean
	if conn.Container == NoRes { // a remote node; the rest applies to guest nodes
		return connected
	}
	container := &h.Resources[conn.Container]
	if !container.Failed && !container.IsActive() {
		n.Online = false
		return false
	}
	online := func(host NodeID) bool { return h.Nodes[host].Online }
	hostsOnline := slices.ContainsFunc(container.Active, online) && slices.ContainsFunc(conn.Active, online)
	if container.Failed || connected && !hostsOnline {
		n.Online, n.RemoteReset = false, true
	}
	return connected
}
