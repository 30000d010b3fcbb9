package fencing

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"systole/crm/config/effective"
	"systole/resources"
)

// This file has the special cases of sbd, which fences through a shared disk (agents/fence/sbd/DESIGN.md).

func (d Device) isSBD() bool { return d.Agent == resources.FenceSBD }

// paramBoot carries the boot number as a device parameter, which is where release 1.5.0 reads it.
const paramBoot = "pcmk_target_boot"

// WithBoot adds the number of the target's current boot to a call of sbd. The agent then counts only the disks that the target
// has marked since that boot.
func (c Call) WithBoot(bootOf func(node string) uint64) Call {
	if !c.Device.isSBD() || c.Target == "" {
		return c
	}
	c.Device = c.Device.with(paramBoot, strconv.FormatUint(bootOf(c.Target), 10))
	return c
}

// Boot returns what [Call.WithBoot] has set, or 0.
func (c Call) Boot() uint64 {
	boot, _ := strconv.ParseUint(c.Device.Params[paramBoot], 10, 64)
	return cmp.Or(boot, c.PlainBoot)
}

// SBDDisks returns the parameter devices, as a node sees it, of each sbd resource that may fence that node.
func SBDDisks(v *effective.View, node string) (devices []string) {
	for _, d := range ReadOwn(v, node).DevicesFor(node) {
		if r, ok := v.Resource(d.ID); ok && d.isSBD() {
			devices = append(devices, v.Params(r, v.Node(node))["devices"])
		}
	}
	return devices
}

// sbdOverhead is for reading the disks and writing the message; sbd allows 3 s for one access.
const sbdOverhead = 5 * time.Second

// checkMsgwait returns an error if a fencing would time out before sbd's msgwait, which the status action prints, is over.
func (d Device) checkMsgwait(status resources.Result, clusterTimeout time.Duration) error {
	msgwait, _ := time.ParseDuration(string(status.Stdout)) // a monitor prints none
	needed := interval(d.Params["delay"]) + msgwait + sbdOverhead
	for _, action := range []string{"reboot", "off"} {
		if timeout := d.Timeout(action, clusterTimeout); timeout < needed {
			return fmt.Errorf("the timeout of %v is too short for the disk's msgwait of %v; set pcmk_%s_timeout to at least %.0fs", timeout, msgwait, action, needed.Seconds())
		}
	}
	return nil
}
