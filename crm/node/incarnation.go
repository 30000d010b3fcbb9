package node

import (
	"strconv"

	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/right"
)

// nextIncarnation returns the number of this run of the daemon. It is always higher than all earlier ones, even if the clock
// was set back. The upper bits name the boot, the lower [controller.RestartBits] count the runs in it. A run takes
// over the running resources of an earlier one only if both belong to the same boot. The boot is named by its time in
// milliseconds, because a virtual machine may boot twice in a second.
func (n *Node) nextIncarnation(kept right.Kept, sameBoot bool) (uint64, error) {
	recorded := command.RecordOf(n.CIB(), n.cfg.Name).Incarnation
	if sameBoot && kept.Incarnation >= recorded {
		return kept.Incarnation + 1, nil
	}
	boot, err := n.store.NumberBoot(max(uint64(max(n.started.UnixMilli(), 0)), recorded>>controller.RestartBits+1))
	return boot << controller.RestartBits, err
}

func incarnationText(n uint64) string { return strconv.FormatUint(n, 10) }
