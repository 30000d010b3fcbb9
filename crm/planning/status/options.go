package status

import (
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/options"
)

// NoQuorumPolicy is what to do with resources without quorum.
type NoQuorumPolicy uint8

// The policies.
const (
	NoQuorumStop NoQuorumPolicy = iota
	NoQuorumFreeze
	NoQuorumIgnore
	NoQuorumDemote
	NoQuorumFence
)

var noQuorumPolicies = map[string]NoQuorumPolicy{
	"freeze": NoQuorumFreeze, "ignore": NoQuorumIgnore, "demote": NoQuorumDemote, "suicide": NoQuorumFence,
}

// Options are the effective cluster options.
type Options struct {
	options.Options // all of them, by name
	// All holds every property as configured, by its current name.
	All map[string]string

	NoQuorum       NoQuorumPolicy
	Symmetric      bool
	Fencing        bool   // fencing-enabled
	FenceAction    string // "reboot" or "off"
	StartupFencing bool
	Maintenance    bool
	StopAll        bool
	Probes         bool // enable-startup-probes
	ShutdownLock   bool
	Placement      string // placement-strategy
}

// readOptions reads what is set for the whole cluster.
func readOptions(root *cib.Element, now time.Time) Options {
	o := options.Read(root.Child("configuration"), now)
	out := Options{
		Options:        o,
		All:            o.All(),
		NoQuorum:       noQuorumPolicies[o.NoQuorumPolicy()],
		Symmetric:      o.Truth("symmetric-cluster"),
		Fencing:        o.Fencing(),
		FenceAction:    "reboot",
		StartupFencing: o.Fencing() && o.Truth("startup-fencing"),
		Maintenance:    o.Maintenance(),
		StopAll:        o.Truth("stop-all-resources"),
		Probes:         o.Truth("enable-startup-probes"),
		ShutdownLock:   o.Truth("shutdown-lock"),
		Placement:      o.Text("placement-strategy"),
	}
	if a := strings.ToLower(o.Text("fencing-action")); a == "off" || a == "poweroff" {
		out.FenceAction = "off"
	}
	return out
}

// WholeSeconds rounds a duration to seconds, for comparisons with the clock. A positive duration becomes at least a second.
func WholeSeconds(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return max(d.Round(time.Second), time.Second)
}
