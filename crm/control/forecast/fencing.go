package forecast

import (
	"slices"
	"time"

	"systole/crm/control/controller"
	"systole/crm/planning/status"
)

// This file finds out whether a node could be fenced.

// fenceOutlook says whether and how one node could be fenced.
type fenceOutlook struct {
	ways    []Way         // those that are not known to fail; none for a watchdog
	delay   time.Duration // the configured delays, or the wait for the watchdog
	blocker Cause         // why it could not; zero if it could
}

func (f fenceOutlook) works() bool { return f.blocker == Cause{} }

// fenceOutlook finds the ways in which the survivors could fence a target, with its watchdog as the last resort.
func (c *Cluster) fenceOutlook(target string, survivors []string) fenceOutlook {
	if c.facts.Devices == nil {
		return fenceOutlook{}
	}
	ways, delay := c.facts.Devices(c.view, target, survivors, c.inPair(target))
	if len(ways) == 0 && !c.paired() {
		if wait, err := controller.WatchdogWait(c.doc, target, c.s.Now); err == nil {
			return fenceOutlook{delay: wait}
		}
	}
	f := fenceOutlook{delay: delay, blocker: Cause{Reason: NoDevice, Node: target}}
	for _, w := range ways {
		i := slices.IndexFunc(w.Devices, c.unusable)
		switch {
		case w.Discredited != "":
			f.blocker = Cause{Reason: DeviceWrong, Subject: w.Discredited, Node: target}
		case i < 0:
			f.ways = append(f.ways, w)
		case len(w.Devices[i].Nodes) > 0:
			f.blocker = Cause{Reason: DeviceFailed, Subject: w.Devices[i].ID}
		}
	}
	if len(f.ways) > 0 {
		f.blocker = Cause{}
	}
	return f
}

// unusable reports whether no surviving node can use a device: none may run it, or it is still failed on all that may.
func (c *Cluster) unusable(d Device) bool {
	return !slices.ContainsFunc(d.Nodes, func(name string) bool {
		node, _ := c.s.Node(name)
		works := slices.ContainsFunc(node.Active, func(id status.ResID) bool { return c.s.Resources[id].BaseID == d.ID && !c.s.Resources[id].Failed })
		return works || !c.hasFailed(d.ID, node)
	})
}

func (c *Cluster) hasFailed(primitive string, node *status.Node) bool {
	return slices.ContainsFunc(c.s.Failures, func(f status.Failure) bool {
		return f.Node == node.Index && f.Res != status.NoRes && c.s.Resources[f.Res].BaseID == primitive
	})
}
