package fencing

import (
	"slices"
	"time"

	"systole/crm/control/forecast"
	"systole/crm/effective"
)

// Ways implements [forecast.Devices]. It lists what [Fence] would try. A device that must be asked for its targets is assumed to know this one.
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
			device := forecast.Device{ID: id}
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
