package node

import (
	"systole/crm/control/controller"
	"systole/crm/node/leaseholder"
)

// nextIncarnation returns the number of this run of the daemon. It is higher than all earlier ones, even if the clock was set
// back. The upper bits identify the boot by its time in milliseconds, and the lower [controller.RestartBits] count the runs
// within that boot. A run adopts the running resources of an earlier run only within the same boot. outlived is the newest run
// that this machine forgot when it was restored from a snapshot, or 0.
func (n *Node) nextIncarnation(kept leaseholder.Saved, sameBoot bool, outlived uint64) (uint64, error) {
	recorded := max(n.record().Incarnation, outlived)
	if sameBoot && kept.Incarnation >= recorded {
		return kept.Incarnation + 1, nil
	}
	boot, err := n.store.NumberBoot(max(uint64(max(n.started.UnixMilli(), 0)), controller.Boot(recorded)+1))
	return boot << controller.RestartBits, err
}
