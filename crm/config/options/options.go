// Package options describes the options of a cluster and reads their values.
//
// The tables in table.go and attributes.go declare the cluster properties, the extra parameters of fence devices, and the meta
// attributes of resources and operations. Metadata documents, configuration checks, completion and the manual are made from them.
// Names, types and defaults are Pacemaker's, because existing configurations rely on them.
//
// [Read] finds the values of the properties in a CIB. The scheduler, the DC, the nodes and the tools all use it, so that they
// agree on each value. It is pure: the caller passes the time, which matters for property sets with date rules.
package options

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/crm/config/rules"
	"systole/crm/config/score"
	"systole/resources"
)

// Bootstrap is the id of the property set that overrides all others.
const Bootstrap = "cib-bootstrap-options"

// Options are the options in force at one moment. The zero value has none set.
type Options struct {
	values map[string]string // by canonical name; see Name
	// Until is when a date rule may next change the values; zero if none will.
	Until time.Time
}

// Read returns the options of a configuration section at the time now. If several property sets have an option, [Bootstrap] wins,
// then the set with the higher score, then the later one in the document.
func Read(configuration *cib.Element, now time.Time) Options {
	sets, found := rules.NewSets(configuration), map[string]string{}
	for _, tier := range Tiers(sets, configuration.Child("crm_config")) {
		sets.Collect(found, tier, rules.Facts{Now: now})
	}
	return Options{values: withCanonicalNames(found), Until: sets.RecheckBy}
}

// Tiers splits the property sets of a crm_config section into two groups, in order of precedence: [Bootstrap], and all others.
func Tiers(sets *rules.Sets, section *cib.Element) [][]*cib.Element {
	var first, others []*cib.Element
	for set := range section.Each("cluster_property_set") {
		if sets.Resolve(set).ID() == Bootstrap {
			first = append(first, set)
		} else {
			others = append(others, set)
		}
	}
	return [][]*cib.Element{first, others}
}

// withCanonicalNames renames the options that are set under an old name. If both names are set, the canonical one wins.
func withCanonicalNames(found map[string]string) map[string]string {
	values := make(map[string]string, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		canonical := Name(name)
		_, canonicalIsSet := found[canonical]
		if name == canonical || !canonicalIsSet && values[canonical] == "" {
			values[canonical] = found[name]
		}
	}
	return values
}

// Name returns the canonical (newest) name of an option, such as "fencing-enabled" for "stonith-enabled". Getters accept both.
func Name(name string) string {
	switch name {
	case "stonith-enabled", "stonith_enabled":
		return "fencing-enabled"
	case "stonith-action", "stonith_action":
		return "fencing-action"
	case "stonith-timeout":
		return "fencing-timeout"
	case "stonith-watchdog-timeout":
		return "fencing-watchdog-timeout"
	case "stonith-max-attempts":
		return "fencing-max-attempts"
	case "stop-orphan-resources", "stop_orphan_resources":
		return "stop-removed-resources"
	case "stop-orphan-actions", "stop_orphan_actions":
		return "cancel-removed-actions"
	case "transition_idle_timeout":
		return "cluster-delay"
	case "no_quorum_policy", "symmetric_cluster", "remove_after_stop", "startup_fencing", "default_resource_stickiness", "is_managed_default":
		return strings.ReplaceAll(name, "_", "-")
	}
	return name
}

// All returns the options that are set, by canonical name.
func (o Options) All() map[string]string { return maps.Clone(o.values) }

// Lookup returns an option's configured value, and whether the option is set.
func (o Options) Lookup(name string) (string, bool) {
	v, ok := o.values[Name(name)]
	return v, ok
}

// Text returns an option's value, or its default if it is unset or empty.
func (o Options) Text(name string) string {
	if v := o.values[Name(name)]; v != "" {
		return v
	}
	return defaultOf(name)
}

func defaultOf(name string) string {
	p, _ := Property(name)
	return p.Default
}

// Truth returns a boolean option, or its default if the value is not a boolean.
func (o Options) Truth(name string) bool {
	if on, ok := cib.ParseBool(o.values[Name(name)]); ok {
		return on
	}
	on, _ := cib.ParseBool(defaultOf(name))
	return on
}

// Span returns an option that is a duration, or its default if the value is not a positive duration.
func (o Options) Span(name string) time.Duration {
	if d, err := isotime.ParseInterval(o.values[Name(name)]); err == nil && d > 0 {
		return d
	}
	d, _ := isotime.ParseInterval(defaultOf(name))
	return d
}

// RideOut returns the option ride-out: how much longer than detect-within a node may be silent before it counts as lost.
func (o Options) RideOut() time.Duration { return o.exactSpan("ride-out") }

// TakeoverDeadline returns the option takeover-deadline; 0 without one.
func (o Options) TakeoverDeadline() time.Duration { return o.exactSpan("takeover-deadline") }

// exactSpan is like Span, but also accepts 0 and fractions such as 7.5s.
func (o Options) exactSpan(name string) time.Duration {
	if d, err := resources.ParseTime(o.Text(name)); err == nil {
		return d
	}
	return o.Span(name)
}

// Count returns an option that is a count, up to INFINITY, or its default if the value is not a positive number.
func (o Options) Count(name string) int {
	if n := score.ParseOr(o.values[Name(name)], 0); n > 0 {
		return int(n)
	}
	return int(score.ParseOr(defaultOf(name), 0))
}

// Fencing reports whether fencing is enabled. If so, only fencing proves that a lost node has stopped.
func (o Options) Fencing() bool { return o.Truth("fencing-enabled") }

// ReliesOnWatchdog reports whether stonith-watchdog-timeout lets a watchdog stand in for a fence device.
func (o Options) ReliesOnWatchdog() bool {
	return !slices.Contains([]string{"", "0", "0s"}, o.Text("stonith-watchdog-timeout"))
}

// UnfencedTakeover says when a cluster without fencing starts a lost node's resources with shared data elsewhere.
type UnfencedTakeover int

const (
	TakeoverUnchosen       UnfencedTakeover = iota // not set: acts like TakeoverOnTimeout, but "crm template" may set it
	TakeoverOnTimeout                              // when the lost node has had the time to stop them
	TakeoverOnConfirmation                         // only after stonith_admin --confirm
)

// UnfencedTakeover returns the property unfenced-takeover.
func (o Options) UnfencedTakeover() UnfencedTakeover {
	switch text, chosen := o.Lookup("unfenced-takeover"); {
	case !chosen:
		return TakeoverUnchosen
	case strings.EqualFold(text, "confirm"):
		return TakeoverOnConfirmation
	}
	return TakeoverOnTimeout
}

// VotingNodes says which nodes may have a vote.
type VotingNodes int

// The values of voting-nodes.
const (
	AllNodesVote  VotingNodes = iota
	DataNodesVote             // nodes with needs-fencing=false do not vote
)

// VotingNodes returns the property voting-nodes.
func (o Options) VotingNodes() VotingNodes {
	if strings.EqualFold(o.Text("voting-nodes"), "data") {
		return DataNodesVote
	}
	return AllNodesVote
}

// Maintenance reports whether nothing in the cluster is managed now.
func (o Options) Maintenance() bool { return o.Truth("maintenance-mode") }

// NoQuorumPolicy is stop, freeze, ignore, demote or suicide.
func (o Options) NoQuorumPolicy() string {
	switch p := strings.ToLower(o.Text("no-quorum-policy")); p {
	case "freeze", "ignore", "demote", "suicide":
		return p
	case "fence": // its newer name
		return "suicide"
	}
	return "stop"
}
