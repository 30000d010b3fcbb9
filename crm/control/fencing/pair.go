package fencing

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"systole/crm/config/effective"
	"systole/resources"
)

// This file computes the delays and timeouts of fencing in a two-node cluster (a pair), where each node may be fencing
// the other at the same time. race.go has the turns that they take.

// Share is the random part of a fencing delay, computed from the two names. So two nodes that fence each other
// wait differently, each knows the other's wait, and a simulation gives the same result each time.
func Share(from, target string) float64 {
	h := fnv.New32a()
	fmt.Fprintf(h, "%s>%s", from, target)
	return float64(h.Sum32()) / (1 << 32)
}

// PairDelay is how long the devices wait at most, in one attempt of a node to fence its peer.
func PairDelay(v *effective.View, from, target string) (sum time.Duration) {
	for _, d := range Read(v, target, []string{from}).pairDevices(target) {
		sum += d.totalDelay(target, Share(from, target))
	}
	return sum
}

// PairTimeout is the longest timeout of a call that must end within the node's turn.
func PairTimeout(v *effective.View, from, target string) (longest time.Duration) {
	s := Read(v, target, []string{from})
	for _, d := range s.pairDevices(target) {
		if d.needsTurn() {
			longest = max(longest, d.Timeout("reboot", s.timeout), d.Timeout("off", s.timeout))
		}
	}
	return longest
}

// pairDevices returns the devices that an attempt to fence the peer may use.
func (s Setup) pairDevices(target string) (all []Device) {
	s = s.ByPower()
	for _, d := range s.Devices {
		used := d.Knows(target) != No
		if s.Topology {
			used = slices.ContainsFunc(s.Levels, func(l Level) bool { return slices.Contains(l.Devices, d.ID) })
		}
		if used && len(d.Nodes) > 0 {
			all = append(all, d)
		}
	}
	return all
}

// Suffices reports whether a call is an "off" or "reboot" that fences its target by itself, without a second device.
func (s Setup) Suffices(c Call) bool {
	ways := s.variants(c.Device.ID)
	alone := !s.Topology || slices.ContainsFunc(s.Levels, func(l Level) bool { return slices.Equal(l.Devices, []string{c.Device.ID}) })
	return c.isFencing() && alone && len(ways) > 0 && !ways[0].storage
}

// ReportTimeout returns how long a device may still take to report a reboot after its target is back. An agent only
// has to see that the power is on, but sbd waits for the whole of msgwait.
func (c Call) ReportTimeout() time.Duration {
	if c.Device.isSBD() {
		return c.Timeout
	}
	return 15 * time.Second
}

// HasFenced reports whether the result of a call that [Setup.Suffices] proves that the target is fenced. It is needed when the
// coordinator (DC) has had itself fenced: the node that ran the device must then judge the result, as [Fence] would.
func HasFenced(ctx context.Context, c Call, res resources.Result, run Runner) bool {
	f := fencing{Request: Request{Target: c.Target, Timeout: c.Timeout}, run: run}
	return ok(res) && (c.Action == c.Device.Action("reboot") || !f.stillOn(ctx, c.Device))
}
