package verify

import (
	"systole/agents/fence/sbd"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

// This file checks the configuration of sbd, which fences a node through a shared disk and a watchdog.

// watchdogAdvice is the advice for users of sbd without a disk, which is not supported.
const watchdogAdvice = "set watchdog in systole.conf on every node (a pair also needs a witness), or fence through a shared disk (crm cluster fencing setup sbd)"

func (c *checker) sharedDisks(r effective.Resource) {
	values := c.view.PossibleParams(r)["devices"]
	if len(values) == 0 {
		values = []string{""}
	}
	for _, devices := range values {
		if _, err := sbd.Paths(devices); err != nil {
			c.unsupported(r.ID, "%v", err)
		}
	}
}

// hasSharedDisks reports whether the configuration has a fence_sbd device.
func hasSharedDisks(conf *cib.Element) bool {
	for e := range cib.All(conf) {
		if e.Get("type") == resources.FenceSBD {
			return true
		}
	}
	return false
}
