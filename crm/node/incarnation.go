package node

import (
	"systole/crm/control/controller"
	"systole/crm/node/leaseholder"
)

// This file numbers the runs of the daemon. That number is the incarnation. It is in the node's messages, so other
// nodes can tell a restart of the daemon from a reboot, and can ignore late messages of an earlier run:
//
//	incarnation = boot << controller.RestartBits + restarts
//
// boot is the time in milliseconds at which the daemon first ran after the machine had booted, and restarts counts the
// later runs. Only within one boot may a run adopt the running resources of an earlier one.

// nextIncarnation returns the number of this run. It is higher than all earlier ones, even if the clock was set back.
//
// If sameBoot is true, kept is what the last run has saved in /run. forgotten is 0 unless the machine was restored from
// a snapshot. Then it is the number of the newest run after that snapshot, of which the disk knows nothing.
func (n *Node) nextIncarnation(kept leaseholder.Saved, sameBoot bool, forgotten uint64) (uint64, error) {
	newestKnown := max(n.record().Incarnation, forgotten) // record is what the cluster knows about this node
	if sameBoot && kept.Incarnation >= newestKnown {
		return kept.Incarnation + 1, nil // one more restart within this boot
	}
	byClock := uint64(max(n.started.UnixMilli(), 0))
	afterLastBoot := controller.Boot(newestKnown) + 1
	boot, err := n.store.NumberBoot(max(byClock, afterLastBoot)) // raises it above the last one on disk, and saves it
	return boot << controller.RestartBits, err
}
