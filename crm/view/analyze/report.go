package analyze

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"systole/crm/control/forecast"
	"systole/resources/plaintext"
)

// Report is the result of a failure analysis.
//
// Its JSON form is stable.
type Report struct {
	Nodes []string `json:"nodes"`
	// Resources is the number of running resources that were analyzed.
	Resources int `json:"resources"`
	// Depth is the maximum number of nodes that fail at the same time: 1 or 2.
	Depth int `json:"depth"`
	// Outcomes are the results of all failure scenarios up to the given depth.
	//
	// They are in the order of [Study.Scenarios].
	Outcomes []Outcome `json:"outcomes"`
	// Stopping is the number of outcomes in which a resource is stopped or demoted. A fence device does not count if the
	// only node left to run it is the node that it fences.
	Stopping int `json:"stopping"`
	// Waits are the failovers that are delayed because, without fencing, the cluster must wait until the lost node has
	// stopped its resources.
	Waits []Wait `json:"waits,omitempty"`
	// RideOut is how long the cluster waits for a node that stops responding. It is absent if nothing waits.
	RideOut *RideOut `json:"ride_out,omitempty"`
	// Pair is a description of what happens when a two-node cluster loses a node.
	Pair string `json:"pair,omitempty"`
	// PairNodes are the two nodes of that pair, if the cluster also has nodes without a vote.
	PairNodes []string `json:"pair_nodes,omitempty"`
	// Blockers are the reasons why the loss of a node would have to be confirmed by an administrator.
	Blockers []forecast.Cause `json:"obstacles,omitempty"`
	// LeftOut are other possible failures that were not analyzed.
	LeftOut []string `json:"left_out,omitempty"`

	// Devices are the fence devices among the resources.
	Devices []string `json:"fence_devices,omitempty"`
}

// Report combines the outcomes of all [Study.Scenarios] into a report. It ignores stops and demotions of the resources in except.
func (s *Study) Report(outcomes []Outcome, except []string) Report {
	r := Report{Waits: s.waits, RideOut: s.rideOut, LeftOut: s.leftOut, Nodes: s.nodes, Resources: len(s.current.names), Depth: s.options.Depth, Devices: s.devices}
	r.Blockers = s.faults()
	if s.pair != nil {
		r.Pair = s.pair.Outlook(s.options.Means) + s.pairWait()
		if two := s.cluster.Pair(); len(without(s.nodes, two)) > 0 {
			r.PairNodes = two
		}
	}
	for _, o := range outcomes {
		if len(o.Lost) == 1 && o.Failed == "" {
			o.Unprotected = s.unprotected(o, outcomes)
		}
		if len(o.Lost) > s.options.Depth {
			continue
		}
		o.Stops, o.Demotes = without(o.Stops, except), without(o.Demotes, except)
		if len(o.Demotes) > 0 || slices.ContainsFunc(o.Stops, func(name string) bool { return !s.onlyTargetLeft(name, o.Scenario) }) {
			r.Stopping++
		}
		r.Outcomes = append(r.Outcomes, o)
	}
	return r
}

// onlyTargetLeft reports whether the only node left to run a fence device is the node that the device fences. A node never fences
// itself, so no configuration could avoid that stop, and it is not counted.
func (s *Study) onlyTargetLeft(device string, sc Scenario) bool {
	target, ok := s.options.Targets[device]
	if !ok {
		return false
	}
	left := without(s.nodes, sc.Lost)
	if sc.Failed == device {
		left = without(left, []string{sc.On})
	}
	return slices.Equal(left, []string{target})
}

// unprotected returns the resources that survive the loss of one node, but stop after some second loss that keeps quorum.
func (s *Study) unprotected(singleLoss Outcome, outcomes []Outcome) []string {
	stopped := map[string]bool{}
	for _, doubleLoss := range outcomes {
		if len(doubleLoss.Lost) != 2 || !doubleLoss.Quorum || !slices.Contains(doubleLoss.Lost, singleLoss.Lost[0]) {
			continue
		}
		for _, name := range doubleLoss.Stops {
			stopped[name] = true
		}
	}
	for _, name := range singleLoss.Stops {
		delete(stopped, name)
	}
	return slices.DeleteFunc(slices.Clone(s.current.names), func(name string) bool { return !stopped[name] })
}

// rowKinds are the classes of outcomes that the table lists, the most important first. Other outcomes are only counted.
var rowKinds = []struct {
	name string
	has  func(Outcome) bool
}{
	{"single-node losses", func(o Outcome) bool { return o.Failed == "" && len(o.Lost) == 1 }},
	{"two-node losses that stop something", func(o Outcome) bool { return len(o.Lost) == 2 && o.stopping() }},
	{"failures that stop something", func(o Outcome) bool { return o.Failed != "" && o.stopping() }},
	{"failures that leave something unprotected", func(o Outcome) bool { return o.Failed != "" && !o.stopping() && len(o.Unprotected) > 0 }},
	{"failures that move a promoted role", func(o Outcome) bool {
		return o.Failed != "" && !o.stopping() && len(o.Unprotected) == 0 && len(o.Promotes) > 0
	}},
	{"two-node losses that stop nothing", func(o Outcome) bool { return len(o.Lost) == 2 && !o.stopping() }},
}

func (o Outcome) stopping() bool { return len(o.Stops)+len(o.Demotes) > 0 }

// maxRows is how many rows of each kind the table has; JSON has all.
const maxRows = 32

// String formats the report as a table of the scenarios that matter, followed by notes and a verdict.
func (r Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d nodes, %d resources, %d scenarios\n\n", len(r.Nodes), r.Resources, len(r.Outcomes))
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	promotes := slices.ContainsFunc(r.Outcomes, func(o Outcome) bool { return len(o.Promotes) > 0 })
	row := func(cells ...string) {
		if !promotes {
			cells = cells[:len(cells)-1]
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	row("SCENARIO", "MOVES", "STOPS", "UNPROTECTED", "PROMOTED INSTEAD")
	harmless := len(r.Outcomes)
	var more []string
	for _, kind := range rowKinds {
		n := 0
		for _, o := range r.Outcomes {
			if !kind.has(o) {
				continue
			}
			n++
			if n > maxRows {
				continue
			}
			what := o.Scenario.String()
			if !o.Quorum {
				what += " (no quorum)"
			}
			row(what, strconv.Itoa(len(o.Moves)), o.stopped(), abbreviated(o.Unprotected), o.promoted())
		}
		harmless -= n
		if n > maxRows {
			more = append(more, fmt.Sprintf("%d %s", n-maxRows, kind.name))
		}
	}
	w.Flush()
	if len(more) > 0 {
		fmt.Fprintf(&b, "\nNot shown (use -o json to see them): %s.\n", strings.Join(more, ", "))
	}
	if harmless > 0 {
		fmt.Fprintf(&b, "\nHarmless resource failures, not listed: %d.\n", harmless)
	}
	for _, cause := range r.Blockers {
		fmt.Fprintf(&b, "\nFailover is blocked: %v. %s\n", cause, cause.Remedy())
	}
	if r.Pair != "" {
		fmt.Fprintf(&b, "\n%s are a pair. %s\n", cmp.Or(strings.Join(r.PairNodes, " and "), "The two nodes"), r.Pair)
	}
	if r.RideOut != nil {
		fmt.Fprintf(&b, "\n%s\n", r.RideOut.sentence())
	}
	for _, w := range r.Waits {
		fmt.Fprintf(&b, "\nWithout fencing, some resources cannot start elsewhere until %s after the loss of %s. This affects %s.\n", w.Bound, w.Node, abbreviated(w.Resources))
	}
	for _, what := range r.LeftOut {
		fmt.Fprintf(&b, "\nNot analyzed: %s.\n", what)
	}
	switch {
	case r.Resources == 0:
		fmt.Fprintf(&b, "\nNothing was analyzed, because no resource can run in this CIB. To check a configuration without a status, use crm configure verify.\n")
	case r.Stopping == 0 && slices.ContainsFunc(r.Outcomes, Outcome.stopping):
		fmt.Fprintf(&b, "\nNo service stops in any of these scenarios. A fence device stops only when its own target is the last node left to run it. This is expected.\n")
	case r.Stopping == 0:
		fmt.Fprintf(&b, "\nNothing stops in any of these scenarios.\n")
	case r.Devices != nil && !slices.ContainsFunc(r.Outcomes, func(o Outcome) bool { return len(without(o.Stops, r.Devices))+len(o.Demotes) > 0 }):
		fmt.Fprintf(&b, "\nNo service stops in any of these scenarios. A fence device stops in %d of %d scenarios; to ignore fence devices, use --except %s.\n",
			r.Stopping, len(r.Outcomes), strings.Join(r.Devices, ","))
	default:
		fmt.Fprintf(&b, "\nSomething stops in %d of %d scenarios.\n", r.Stopping, len(r.Outcomes))
	}
	return b.String()
}

func (o Outcome) stopped() string {
	names := slices.Clone(o.Stops)
	for _, d := range o.Demotes {
		names = append(names, d+" (its promoted role)")
	}
	return abbreviated(names)
}

func (o Outcome) promoted() string {
	var all []string
	for _, m := range o.Promotes {
		all = append(all, m.Resource+" on "+strings.Join(m.To, " and "))
	}
	return abbreviated(all)
}

// maxNames is how many names a cell of the table has; JSON has all.
const maxNames = 4

func abbreviated(names []string) string {
	if len(names) == 0 {
		return "-"
	}
	return plaintext.Some(names, maxNames)
}
