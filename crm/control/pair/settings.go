package pair

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/resources"
)

// This file reads the cluster options that govern a pair from the CIB.

// Reach is the value of two-node-takeover: which resources a machine takes without proof that its peer is off.
type Reach uint8

const (
	Nothing    Reach = iota // "fenced": all waits for proof
	Addresses               // virtual IPs, and the resources that hold no shared data
	Everything              // also shared data, at the risk of running it on both machines
)

var reachNames = [...]string{"fenced", "addresses", "everything"}

// String is the value of the option.
func (r Reach) String() string { return reachNames[r] }

// Settings are the options that a pair goes by.
type Settings struct {
	Fencing     bool          // stonith-enabled
	Takeover    Reach         // two-node-takeover
	TieBreakers []string      // third hosts that a machine pings to test its own network
	Deadline    time.Duration // takeover-deadline; 0 unless two-node-takeover is everything

	// These set the turns in which the two may fence each other.
	Delay           time.Duration // how long each machine leaves the other to cut its power
	DeviceDelay     time.Duration // how long the devices wait before they fence the peer
	PeerDeviceDelay time.Duration // how long they wait before they fence this machine
	DeviceTimeout   time.Duration // the longest that a device may take to fence either machine
	UsesSBD         bool          // a fence device writes to a shared disk

	// FailoverMayBeBlocked is true if a node is in standby or maintenance, or its DRBD mirror is outdated.
	FailoverMayBeBlocked bool
	Until                time.Time // when a rule about the date changes an option; zero for never
}

// defaultDelay is longer than a management controller needs to cut the power.
const defaultDelay = 5 * time.Second

// Read returns the settings. A value of two-node-takeover that is not known means fenced.
func Read(o options.Options) Settings {
	s := Settings{
		Fencing:     o.Fencing(),
		Delay:       cmp.Or(o.Span("priority-fencing-delay"), defaultDelay),
		TieBreakers: strings.Fields(strings.ReplaceAll(o.Text("two-node-tiebreaker"), ",", " ")),
	}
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

// Configure is [Read] adjusted for the nodes' current state. For example, maintenance mode disables fencing and
// takeovers.
func Configure(root *cib.Element, now time.Time) Settings {
	configuration := root.Child("configuration")
	o := options.Read(configuration, now)
	s := Read(o)
	nodes := withoutAuxiliaries(readNodes(root, now), o)
	inMaintenance := slices.ContainsFunc(nodes, effective.InMaintenance)
	s.FailoverMayBeBlocked = inMaintenance || slices.ContainsFunc(nodes, inStandby) || hasHold(configuration)
	switch {
	case o.Maintenance():
		s.Fencing, s.Takeover = false, Nothing
	case inMaintenance:
		s = s.withNodeInMaintenance()
	}
	s.Until = o.Until
	s.UsesSBD = s.Fencing && hasSBD(configuration.Child("resources"))
	return s
}

// hasSBD reports whether there is an sbd device below e. It reads no parameters, so that no heartbeat is late.
func hasSBD(e *cib.Element) bool {
	switch {
	case e == nil:
		return false
	case e.Name() == "primitive" || e.Name() == "template":
		return e.Get("type") == resources.FenceSBD
	}
	return slices.ContainsFunc(e.Children(), hasSBD)
}

// withNodeInMaintenance disables takeovers without proof, because a node in maintenance would not stop its resources.
func (s Settings) withNodeInMaintenance() Settings {
	s.Takeover = Nothing
	return s
}

// readNodes returns the nodes' attributes. It skips the resources, which may be thousands, so that no heartbeat is
// late.
func readNodes(root *cib.Element, now time.Time) []effective.Attributes {
	configuration := root.Child("configuration")
	nodes := configuration.WithChildren(slices.Collect(configuration.Each("nodes"))...)
	v := effective.Read(root.ReplaceChild(slices.Index(root.Children(), configuration), nodes), now)
	return v.Nodes()
}

func inStandby(node effective.Attributes) bool { return cib.True(node[standby]) }
