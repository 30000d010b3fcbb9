package pair

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/options"
	"systole/resources"
)

// This file reads the options of a pair.

// Reach is what a machine takes without proof.
type Reach uint8

// The values of two-node-takeover.
const (
	Nothing Reach = iota
	Addresses
	Everything
)

var reachNames = [...]string{"fenced", "addresses", "everything"}

// String is the value of the option.
func (r Reach) String() string { return reachNames[r] }

// Settings are the options that a pair goes by.
type Settings struct {
	Fencing     bool
	Takeover    Reach
	TieBreakers []string
	// Deadline is takeover-deadline; 0 unless two-node-takeover is everything.
	Deadline time.Duration
	// Delay is how long each machine leaves the other to cut its power.
	Delay time.Duration
	// DeviceDelay is how long the devices wait before they fence the peer, PeerDeviceDelay before they fence this machine.
	DeviceDelay, PeerDeviceDelay time.Duration
	// DeviceTimeout is the longest that a device may take to fence either machine.
	DeviceTimeout time.Duration
	// ByDisk says that a fence device writes to a shared disk (sbd).
	ByDisk bool
	// Pinned says that the services may be unable to change machines: one is in standby or in maintenance, or its mirror is outdated.
	Pinned bool
	// Until is when a rule about the date changes an option; zero for never.
	Until time.Time
}

// defaultDelay is longer than a management controller needs to cut the power.
const defaultDelay = 5 * time.Second

// Read returns the settings. A value of two-node-takeover that is not known means fenced.
func Read(o options.Options) Settings {
	s := Settings{Fencing: o.Fencing(), Delay: cmp.Or(o.Span("priority-fencing-delay"), defaultDelay),
		TieBreakers: strings.Fields(strings.ReplaceAll(o.Text("two-node-tiebreaker"), ",", " "))}
	for reach, name := range reachNames {
		if strings.EqualFold(o.Text("two-node-takeover"), name) {
			s.Takeover = Reach(reach)
		}
	}
	if s.Takeover == Everything {
		s.Deadline = o.TakeoverDeadline()
	}
	return s
}

// Configure returns the settings that are in force. In maintenance of the cluster nobody is fenced.
func Configure(root *cib.Element, now time.Time) Settings {
	configuration := root.Child("configuration")
	o := options.Read(configuration, now)
	s := Read(o)
	nodes := withoutAuxiliaries(readNodes(root, now), o)
	s.Pinned = slices.ContainsFunc(nodes, inMaintenance) || slices.ContainsFunc(nodes, inStandby) || hasHold(configuration)
	switch {
	case o.Maintenance():
		s.Fencing, s.Takeover = false, Nothing
	case slices.ContainsFunc(nodes, inMaintenance):
		s = s.withNodeInMaintenance()
	}
	s.Until = o.Until
	s.ByDisk = s.Fencing && hasSBD(configuration.Child("resources"))
	return s
}

// hasSBD reads no parameters, because a pulse must not be late.
func hasSBD(e *cib.Element) bool {
	switch {
	case e == nil:
		return false
	case e.Name() == "primitive" || e.Name() == "template":
		return e.Get("type") == resources.FenceSBD
	}
	return slices.ContainsFunc(e.Children(), hasSBD)
}

// withNodeInMaintenance lets neither machine take or give up anything without proof, because one of them stops and starts nothing.
func (s Settings) withNodeInMaintenance() Settings {
	s.Takeover = Nothing
	return s
}

// readNodes leaves the resources unread: there may be thousands, and a pulse must not be late.
func readNodes(root *cib.Element, now time.Time) []effective.Attributes {
	configuration := root.Child("configuration")
	nodes := configuration.WithChildren(slices.Collect(configuration.Each("nodes"))...)
	v := effective.Read(root.ReplaceChild(slices.Index(root.Children(), configuration), nodes), now)
	return v.Nodes()
}

func inMaintenance(node effective.Attributes) bool { return effective.InMaintenance(node) }

func inStandby(node effective.Attributes) bool { return cib.True(node[standby]) }
