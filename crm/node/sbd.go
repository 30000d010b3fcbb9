package node

import (
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
)

// This file has what fencing through a shared disk (SBD) must know of the cluster: the disks, and the nodes' boots.
// To fence a node, another one writes a message to the disk, and the node resets itself when it reads that. In each
// boot, a node marks its disks to show that it will obey (agents/fence/sbd/DESIGN.md).
//
// An incarnation is the number of one run of the daemon. Its higher bits number the machine's boot.

// Boot returns the number of this machine's boot.
func (n *Node) Boot() uint64 { return controller.Boot(n.incarnation) }

// SBDDisks returns the shared disks through which this node can be fenced. It needs no quorum.
func (n *Node) SBDDisks() (devices []string) {
	n.intake.config.with(n.lastKnown(), func(v *effective.View) { devices = fencing.SBDDisks(v, n.name) })
	return devices
}

// newestBoot returns the number of a node's newest boot that any source knows.
func (f *fences) newestBoot(node string) uint64 {
	fromCIB := controller.Boot(command.RecordOf(f.lastKnown(), node).Incarnation)
	fromPairHeartbeats, _ := f.proofs.Heard(node)
	fromLeaseRequests := controller.Boot(f.lastIncarnationOfBoot(node))
	return max(fromCIB, fromLeaseRequests, fromPairHeartbeats)
}
