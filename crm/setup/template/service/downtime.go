package service

import (
	"time"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

// This file estimates how long a service is down for the second pass of a copy; see package datastep. The constants are from
// TestDowntimeOfALargeService.

const (
	// clusterTime is what the commit, and the start of the mounts and the address, take. mirrorTime is that of starting DRBD.
	clusterTime = 2 * time.Second
	mirrorTime  = 2 * time.Second
	// surveysPerPass is how many times as long as an inspection's survey the second pass takes to find what has changed.
	surveysPerPass = 4
	bytesPerSecond = 100 << 20
)

// downtime returns the estimate for stopping the service on a machine, and completing the copy of some directories.
func (p planner) downtime(m inspect.Machine, copied []string) template.Downtime {
	data := dataOn(m, copied)
	length := clusterTime + surveysPerPass*data.SurveyTime + time.Duration(data.BusyBytes/bytesPerSecond)*time.Second
	for _, unit := range p.v.servicesOn(m) {
		length += 2 * unit.StartTime // a stop is taken to be as slow as a start
	}
	if p.Storage.IsMirrored() && !p.Loaded {
		length += mirrorTime
	}
	return template.Downtime{Length: length, IsMinimum: data.Partial}
}
