package verify

import (
	"systole/agents/fence/sbd"
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/resources"
)

// This file checks what a configuration says about sbd.

// byOwnWatchdog is what replaces sbd without a disk.
const byOwnWatchdog = "set watchdog in systole.conf on every node (a pair also needs a witness), or fence through a shared disk (crm cluster fencing setup sbd)"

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

// hasSharedDisks says whether sbd will hold the watchdogs.
func hasSharedDisks(conf *cib.Element) bool {
	for e := range cib.All(conf) {
		if e.Get("type") == resources.FenceSBD {
			return true
		}
	}
	return false
}
