package status

import "systole/crm/config/score"

// react applies the on-fail reaction for the unresolved failures of r on n. If the node was already unclean (wasUnclean), the
// reaction is skipped, because the node's fencing recovers the resource.
func (h *historyReader) react(r ResID, n NodeID, state *replayState, wasUnclean bool) {
	rsc, node := &h.Resources[r], &h.Nodes[n]
	onFail := state.onFail
	if wasUnclean {
		onFail = OnFailIgnore
	}
	// The limit ends when the resource has stopped here, because the same clone instance may then run on another node.
	if limit := state.roleLimit; limit.next != RoleUnknown && rsc.NextRole != RoleStopped && state.role > RoleStopped {
		rsc.NextRole, rsc.NextRoleReason = limit.next, limit.why
	}
	effect := consequences[onFail]
	if state.role > RoleStopped || effect.outlastsStop {
		rsc.Failed = rsc.Failed || effect.failed
		rsc.StopIfFailed = rsc.StopIfFailed || effect.needStop
	}
	if effect.blocked {
		rsc.Blocked, rsc.Managed = true, false
	}
	switch onFail {
	case OnFailBan:
		h.ban(r, n, FailedOperation, "failed here with on-fail=migrate")
	case OnFailStop:
		rsc.NextRole, rsc.NextRoleReason = RoleStopped, "failed with on-fail=stop"
		h.want(Want{Kind: WantBanAll, Res: h.Whole(r), Node: NoNode, Score: banned, Origin: FailedOperation, Reason: "failed with on-fail=stop"})
	case OnFailStandby:
		node.Standby, node.StandbyOnFail = true, true
	case OnFailFence:
		h.resetNode(n, rsc.ID+" failed there")
	case OnFailRestartContainer:
		if rsc.Container != NoRes {
			container := &h.Resources[rsc.Container]
			stop := Want{Kind: WantStop, Res: rsc.Container, Node: n}
			if rsc.RemoteConnection && state.role > RoleStopped {
				stop.Node = NoNode // a connection need not be on the node of its container
			}
			if container.ReplicaContainer {
				h.deferredStops = append(h.deferredStops, stop)
			} else {
				h.want(stop)
			}
		}
	case OnFailResetRemote:
		if remote, ok := h.names.nodes[rsc.ID]; ok && h.Options.Fencing && !h.Nodes[remote].RemoteWasFenced {
			h.resetNode(remote, connectionLost)
		}
		if rsc.ReconnectInterval > 0 {
			h.want(Want{Kind: WantBanAll, Res: h.Whole(r), Node: NoNode, Score: banned, Origin: FailedOperation, Reason: "failed with on-fail=stop"})
		}
	}
	for _, kind := range effect.wants {
		if state.role > RoleStopped && (kind != WantDemote || state.role == RolePromoted) {
			h.want(Want{Kind: kind, Res: r, Node: n})
		}
	}
	if state.role > RoleStopped && !rsc.Managed {
		h.want(Want{Kind: WantScore, Res: r, Node: n, Score: int32(score.Infinity), Reason: "unmanaged and active here"})
	}
}

// activate records that r is active on n, and so are the group, clone or bundle that contain it.
func (h *historyReader) activate(r ResID, n NodeID, role Role) {
	rsc, node := &h.Resources[r], &h.Nodes[n]
	rsc.Role = max(rsc.Role, role) // what is promoted on one of several nodes has to be demoted
	if rsc.ActiveOn(n) {
		return
	}
	node.Active = append(node.Active, r)
	for p := r; p != NoRes; p = h.Resources[p].Parent {
		if !h.Resources[p].ActiveOn(n) {
			h.Resources[p].Active = append(h.Resources[p].Active, n)
		}
	}
	if node.Maintenance {
		rsc.Managed, rsc.Maintenance = false, true
	}
}

// activeOnLostNode handles a resource that is recorded as active on an offline node: the node must be fenced.
func (h *historyReader) activeOnLostNode(r ResID, n NodeID) {
	node := &h.Nodes[n]
	if node.Maintenance || !h.Options.Fencing && h.guestOf(node) == NoRes || node.UncleanReason != "" {
		return
	}
	why := h.Resources[r].ID + thoughtActive
	if node.Kind == Remote && node.Connection != NoRes && !h.Resources[node.Connection].IsActive() {
		node.Unseen = true
		why = h.Resources[r].ID + activeBehindLost
	}
	h.resetNode(n, why)
}

// resetNode requests the fencing of a node. For a guest it restarts the container instead, unless the guest is in maintenance.
func (h *historyReader) resetNode(n NodeID, why string) {
	node := &h.Nodes[n]
	guest := h.guestOf(node)
	if guest != NoRes && node.Maintenance {
		return
	}
	node.RemoteReset = node.IsRemote()
	if guest == NoRes {
		h.fence(node, why)
		return
	}
	if rsc := &h.Resources[guest]; rsc.Managed {
		rsc.Failed, rsc.StopIfFailed = true, true
	}
}
