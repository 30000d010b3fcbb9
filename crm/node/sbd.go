package node

import (
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
)

// This file has what fencing through a shared disk must know of the cluster (agents/fence/sbd/DESIGN.md).

// Boot returns the number of this machine's boot.
func (n *Node) Boot() uint64 { return controller.Boot(n.incarnation) }

// SBDDisks is [fencing.SBDDisks] for this node. It needs no quorum.
func (n *Node) SBDDisks() (devices []string) {
	n.intake.config.with(n.lastKnown(), func(v *effective.View) { devices = fencing.SBDDisks(v, n.name) })
	return devices
}

// newestBoot returns the number of a node's newest known boot, from the CIB, its lease requests, or its pair heartbeats.
func (f *fences) newestBoot(node string) uint64 {
	recorded := command.RecordOf(f.lastKnown(), node).Incarnation
	fromHeartbeat, _ := f.proofs.Heard(node)
	return max(controller.Boot(recorded), controller.Boot(f.lastIncarnationOfBoot(node)), fromHeartbeat)
}
