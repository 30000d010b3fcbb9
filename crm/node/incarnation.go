package node

import (
	"systole/crm/control/controller"
	"systole/crm/node/leaseholder"
)

// nextIncarnation returns the number of this run of the daemon. It is always higher than all earlier ones, even if the clock
// was set back. The upper bits name the boot, the lower [controller.RestartBits] count the runs in it. A run takes
// over the running resources of an earlier one only if both belong to the same boot. The boot is named by its time in
// milliseconds, because a virtual machine may boot twice in a second. outlived is a run that only another node remembers.
func (n *Node) nextIncarnation(kept leaseholder.Saved, sameBoot bool, outlived uint64) (uint64, error) {
	recorded := max(n.record().Incarnation, outlived)
	if sameBoot && kept.Incarnation >= recorded {
		return kept.Incarnation + 1, nil
	}
	boot, err := n.store.NumberBoot(max(uint64(max(n.started.UnixMilli(), 0)), controller.Boot(recorded)+1))
	return boot << controller.RestartBits, err
}
