package inquiry

import (
	"context"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/control/planner"
	"systole/crm/planning/status"
	"systole/crm/readiness"
)

// This file has the two questions about a change of the CIB: which actions it would cause ([Effect]), and what it
// would move ([Move]).

// Action is an action that the cluster would take.
type Action struct {
	// Action is the type of action, such as Start, Stop, Move or Promote.
	Action string `json:"action"`
	// Resource is the affected resource or, for a fencing action, the node to be fenced.
	Resource string `json:"resource"`
	// Detail is the node on which the action takes place, or both nodes for a move, such as "a -> b".
	Detail string `json:"detail"`
	Reason string `json:"reason"`
	// Blocked is true if the action is needed but cannot be carried out.
	Blocked bool `json:"blocked"`
	// Unplaced is true if the resource stops because it has been assigned to no node.
	Unplaced bool `json:"unplaced,omitempty"`
}

// Actions are what the cluster would do without a change, and with it.
type Actions struct{ Before, After []Action }

// Effect asks what the cluster would do until it is idle.
var Effect = Question[struct{}, Actions]{"effect", func(_ context.Context, c Case, _ struct{}) (Actions, error) {
	before := actionsUntilIdle(c.Before, c.Now)
	if c.After == c.Before {
		return Actions{before, before}, nil
	}
	return Actions{before, actionsUntilIdle(c.After, c.Now)}, nil
}}

// maxRounds bounds how many plans in a row are simulated. It is enough for a promotion that other resources wait for.
const maxRounds = 4

func actionsUntilIdle(root *cib.Element, now time.Time) (all []Action) {
	rounds := planner.Settle(root, now, maxRounds)
	for _, round := range rounds {
		earlier := all // an action of an earlier round is not listed again
		for _, c := range round.Plan.Plan.Changes {
			if a := (Action{c.Verb, c.Subject, c.Detail, c.Reason, c.Blocked, c.Unplaced}); !slices.Contains(earlier, a) {
				all = append(all, a)
			}
		}
	}
	return append(all, promotionsLeftToAgents(status.Unpack(rounds[len(rounds)-1].CIB, now))...)
}

// promotionsLeftToAgents returns an action for each clone that runs without any promotion score. An agent sets that only after its
// start, so no plan can name the node.
func promotionsLeftToAgents(s *status.Status) (all []Action) {
	scored := map[string]bool{}
	for i := range s.Nodes {
		for name := range s.Nodes[i].Attributes {
			if id, isScore := strings.CutPrefix(name, "master-"); isScore {
				scored[status.BaseName(id)] = true
			}
		}
	}
	for i := range s.Resources {
		r := &s.Resources[i]
		runsUnpromoted := r.Kind == model.Primitive && r.Promotable && len(r.Active) > 0 &&
			r.Role != status.RolePromoted
		awaitsScore := runsUnpromoted && !scored[r.BaseID]
		a := Action{Action: "Promote", Resource: r.BaseID, Detail: "where its agent chooses; then what depends on it starts"}
		if awaitsScore && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// Prediction is the result of [readiness.PredictMove].
type Prediction struct {
	readiness.Move
	Blockers []readiness.Blocker
}

// Move asks what a change would start and stop, and whether a service would then run nowhere.
var Move = Question[struct{}, Prediction]{"move", func(_ context.Context, c Case, _ struct{}) (p Prediction, _ error) {
	p.Move, p.Blockers = readiness.PredictMove(c.Before, c.After, c.Now)
	return p, nil
}}
