// Package options describes the options of a cluster and reads their values.
//
// There is one table: cluster properties, the extra parameters of fence devices,
// and the meta attributes of resources and operations. The daemons' metadata documents, the
// verification of configurations, completion and the manual are all made from it. Names, types
// and defaults are Pacemaker's, which configurations rely on; the descriptions are ours.
//
// And there is one reader of the properties in a CIB: [Read] decides which of
// several values counts. The scheduler, the DC, every node and the tools ask it, so that
// an option means one thing to all of them. It is pure: the time is given, for sets that have rules.
package options

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/isotime"
	"systole/crm/rules"
	"systole/crm/score"
	"systole/resources"
)

// Bootstrap is the id of the set that wins over all others.
const Bootstrap = "cib-bootstrap-options"

// Options are the options in force at one moment. The zero value has none set.
type Options struct {
	values map[string]string // by present name
	// Until is when the same document may mean something else, by a rule about
	// the date; zero when it never will.
	Until time.Time
}

// Read finds the options in a configuration section at a moment. Of several sets that
// apply, [Bootstrap] goes first, then the higher score, then the later one in the document.
func Read(configuration *cib.Element, now time.Time) Options {
	sets, found := rules.NewSets(configuration), map[string]string{}
	for _, tier := range Tiers(sets, configuration.Child("crm_config")) {
		sets.Collect(found, tier, rules.Facts{Now: now})
	}
	return Options{values: present(found), Until: sets.RecheckBy}
}

// Tiers divides the sets of a crm_config section into [Bootstrap] and the others, which it overrides.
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

// present gives every option its present name. Where both are set, the present one counts.
func present(found map[string]string) map[string]string {
	values := make(map[string]string, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		now := Name(name)
		if _, both := found[now]; name == now || !both && values[now] == "" {
			values[now] = found[name]
		}
	}
	return values
}

// Name returns the present name of an option. Whoever asks may use that of an earlier release.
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

// All returns the options that are set, by present name.
func (o Options) All() map[string]string { return maps.Clone(o.values) }

// Lookup returns an option's value as configured, and whether it is.
func (o Options) Lookup(name string) (string, bool) {
	v, ok := o.values[Name(name)]
	return v, ok
}

// Text returns an option's value, the default without one.
func (o Options) Text(name string) string {
	if v := o.values[Name(name)]; v != "" {
		return v
	}
	return standard(name)
}

func standard(name string) string {
	p, _ := Property(name)
	return p.Default
}

// Truth returns a boolean option, or its default if the value is not a boolean.
func (o Options) Truth(name string) bool {
	if on, ok := cib.ParseBool(o.values[Name(name)]); ok {
		return on
	}
	on, _ := cib.ParseBool(standard(name))
	return on
}

// Span returns an option that is a length of time. What is not a time above zero counts as the default.
func (o Options) Span(name string) time.Duration {
	if d, err := isotime.ParseInterval(o.values[Name(name)]); err == nil && d > 0 {
		return d
	}
	d, _ := isotime.ParseInterval(standard(name))
	return d
}

// RideOut returns the option ride-out, for which 0 is a value of its own. It takes all that the verification accepts, such as 7.5s.
func (o Options) RideOut() time.Duration { return o.exactSpan("ride-out") }

// TakeoverDeadline returns the option takeover-deadline; 0 without one.
func (o Options) TakeoverDeadline() time.Duration { return o.exactSpan("takeover-deadline") }

func (o Options) exactSpan(name string) time.Duration {
	if d, err := resources.ParseTime(o.Text(name)); err == nil {
		return d
	}
	return o.Span(name)
}

// Count returns an option that is a number of times, up to INFINITY. What is not a number above zero counts as the default.
func (o Options) Count(name string) int {
	if n := score.ParseOr(o.values[Name(name)], 0); n > 0 {
		return int(n)
	}
	return int(score.ParseOr(standard(name), 0))
}

// Fencing reports whether fencing is enabled. If so, only fencing proves that a lost node has stopped.
func (o Options) Fencing() bool { return o.Truth("fencing-enabled") }

// ReliesOnWatchdog reports whether stonith-watchdog-timeout lets a watchdog stand in for a fence device.
func (o Options) ReliesOnWatchdog() bool {
	return !slices.Contains([]string{"", "0", "0s"}, o.Text("stonith-watchdog-timeout"))
}

// UnfencedTakeover says when a majority without fencing takes shared data over.
type UnfencedTakeover int

const (
	TakeoverUnchosen UnfencedTakeover = iota // acts like TakeoverOnTimeout, but a template may still choose
	TakeoverOnTimeout
	TakeoverOnConfirmation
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
	DataNodesVote             // a node with needs-fencing=false has none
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
