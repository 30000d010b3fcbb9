// Package scheduler decides what should happen in a cluster: given a CIB and a moment, where each resource belongs and which
// actions, in which order, take the cluster there.
//
// It is one pure function, [Schedule]: no clock, no randomness, no I/O, no goroutine. The same input gives byte for byte the
// same result on any node. The deciding is done by [placement] and [actions]; this package joins them. See DESIGN.md.
package scheduler

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler/actions"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// These types are defined in the packages placement and actions.
type (
	// ScoreRecord is one line of crm_simulate -s: the score of a resource on a node at one stage.
	ScoreRecord = placement.ScoreRecord
	// CapacityRecord is one line of crm_simulate -U.
	CapacityRecord = placement.CapacityRecord
	// Action is an action that the planner has considered. It happens only if InGraph is true.
	Action = actions.Action
	// Change is one line of the transition summary.
	Change = actions.Change
)

// PromotionScore is the stage of the records of promotion scores.
const PromotionScore = placement.PromotionScore

// Options are facts about the run that the CIB does not hold.
type Options struct {
	// Sanitized means that secret parameters may be masked in the CIB, as in a report. Changes in those alone are ignored.
	Sanitized bool
	// TransitionID is the sequence number that the controller gives the graph.
	TransitionID int
	// PlanOnly skips building the graph, which takes as long as the plan. RecheckBy then ignores the graph's parameters.
	PlanOnly bool
	// Memory makes runs for CIBs that hardly differ faster, see [status.Memory]; may be nil.
	Memory *status.Memory
	// Others represents resources that share the cluster's nodes but were left out of the CIB; may be nil.
	Others placement.Others
}

// Result is everything one scheduling run found out. It is immutable.
type Result struct {
	Status    *status.Status
	Placement *placement.Placement
	*actions.Result
}

// Schedule decides what should happen for a CIB at a moment.
func Schedule(root *cib.Element, now time.Time, options Options) *Result {
	return ScheduleStatus(options.Memory.Unpack(root, now), options)
}

// ScheduleStatus is [Schedule] for a CIB already read.
func ScheduleStatus(s *status.Status, options Options) *Result {
	placed := placement.Place(s, placement.Options{Memory: options.Memory, Others: options.Others})
	plan := actions.Make(actions.Input{Status: s, Placement: placed, Memory: options.Memory,
		Sanitized: options.Sanitized, PlanOnly: options.PlanOnly, TransitionID: options.TransitionID})
	return &Result{Status: s, Placement: placed, Result: plan}
}

// Goes returns, indexed by ResID, the node on which each resource will really run. Unlike Placement.Node, it has NoNode
// for a resource that stops or whose start is blocked.
func (r *Result) Goes() []status.NodeID {
	out := slices.Clone(r.Placement.Node)
	for i, role := range r.Placement.Role {
		if role <= status.RoleStopped {
			out[i] = status.NoNode
		}
	}
	for _, c := range r.Plan.Changes {
		if c.Resource != status.NoRes && (c.Blocked || c.Verb == "Stop") {
			out[c.Resource] = status.NoNode
		}
	}
	return out
}
