package fencing

import (
	"slices"
	"time"

	"systole/crm/config/effective"
	"systole/crm/control/forecast"
	"systole/crm/control/pair"
	"systole/crm/planning/status"
)

// This file describes the fence devices to crm/control/forecast, from the configuration and the status alone.

// Ways implements [forecast.Devices]. It lists the levels or devices that [Fence] would try, and their delays. It
// queries no device: one that would have to be asked for its targets is assumed to know this one.
func Ways(v *effective.View, target string, survivors []string, paired bool) (ways []forecast.Way, delay time.Duration) {
	s := Read(v, target, survivors)
	if paired {
		s = s.ByPower()
	}
	s.Devices = slices.DeleteFunc(s.Devices, func(d Device) bool { return !s.Topology && d.Knows(target) == No })
	levels := s.Levels
	for i, d := range s.Devices {
		if !s.Topology && (i == 0 || s.Devices[i-1].ID != d.ID) {
			levels = append(levels, Level{Devices: []string{d.ID}})
		}
	}
	for _, l := range levels {
		way := forecast.Way{Discredited: s.discredited(l, target)}
		for _, id := range l.Devices {
			device := forecast.Device{ID: id, Untested: !slices.ContainsFunc(s.variants(id), s.hasSwitched)}
			for _, d := range s.variants(id) {
				device.Nodes = append(device.Nodes, d.Nodes...)
			}
			way.Devices = append(way.Devices, device)
			delay += s.variants(id)[0].totalDelay(target, 1)
		}
		ways = append(ways, way)
	}
	if paired {
		delay = PairDelay(v, survivors[0], target)
	}
	return ways, delay
}

// totalDelay is [Device.Delay] and the agent's own delay.
func (d Device) totalDelay(target string, share float64) time.Duration {
	return d.Delay(target, share) + interval(d.Params["delay"])
}

// PairMeans reports how well the nodes of a two-node cluster could fence each other now, and lists the nodes that no working
// device can power off. It is only shown to users; no decision depends on it.
func PairMeans(st *status.Status, v *effective.View) (means pair.Means, unfenceable []string) {
	if st.LacksFencing() {
		return pair.NoDevice, nil
	}
	var nodes []string
	auxiliaries := pair.Auxiliaries(st.Source, st.Now)
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Kind == status.Member && !slices.Contains(auxiliaries, n.Name) {
			nodes = append(nodes, n.Name)
		}
	}
	for _, node := range nodes {
		s := Read(v, node, nodes)
		usable := slices.DeleteFunc(slices.Clone(s.ByPower().Devices), func(d Device) bool { return len(d.Nodes) == 0 || !s.Topology && d.Knows(node) == No })
		works := func(d Device) bool { return !hasFailedEverywhere(st, d.ID) && !s.misreports(d, node) }
		switch {
		case !s.CutsPower() || len(usable) == 0:
			means, unfenceable = pair.NoProof, append(unfenceable, node)
		case !slices.ContainsFunc(usable, works):
			means, unfenceable = max(means, pair.FailedDevice), append(unfenceable, node)
		}
	}
	return means, unfenceable
}

// hasFailedEverywhere reports whether a device has failed, and works on no node.
func hasFailedEverywhere(st *status.Status, device string) bool {
	failed := slices.ContainsFunc(st.Failures, func(f status.Failure) bool { return f.Res != status.NoRes && st.Resources[f.Res].BaseID == device })
	for i := range st.Resources {
		if r := &st.Resources[i]; r.BaseID == device && r.IsActive() && !r.Failed {
			return false
		}
	}
	return failed
}
