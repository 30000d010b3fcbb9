// Package verdict decides whether a cluster is OK. The daemon calls [Of], and every screen and metric shows the result.
//
// The state follows from the problems alone, so a screen that lists them can never contradict it. The package does no I/O.
package verdict

import (
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
	"systole/crm/planning/status"
	"systole/crm/view/health"
	"systole/crm/view/incident"
)

// State is the state of a Nagios plugin.
type State string

// The states. Programs read these names.
const (
	OK       State = "OK"
	Warning  State = "WARNING"
	Critical State = "CRITICAL"
	Unknown  State = "UNKNOWN" // there is no verdict, or the checks that were asked for did not finish
)

// States lists the states by their exit statuses.
var States = []State{OK, Warning, Critical, Unknown}

// Verdict is the health of a cluster.
type Verdict struct {
	// State is one of OK, WARNING, CRITICAL or UNKNOWN, which correspond to exit statuses 0 to 3.
	State State `json:"state"`
	// Summary is the summary of the most severe problem, or the reason why the state is unknown.
	Summary  string            `json:"summary"`
	Problems []problem.Problem `json:"problems"`
	// Failover is what would happen to each running service if its node failed now.
	Failover []forecast.Service `json:"failover,omitempty"`
	// Conditions say of each service whether it is serving, and whether it is ready to fail over.
	Conditions []forecast.Conditions `json:"conditions,omitempty"`
}

// Of returns the verdict for a forecast with its problems and conditions.
func Of(f forecast.Forecast) Verdict {
	v := Verdict{
		State: OK, Summary: "There are no problems", Failover: f.Services, Conditions: f.Conditions,
		Problems: append([]problem.Problem{}, f.Problems...), // a copy, because it is sorted below; never nil
	}
	if len(v.Problems) == 0 {
		v.Problems = append(v.Problems, unmetConditions(f.Conditions)...)
	}
	slices.SortStableFunc(v.Problems, problem.Compare)
	if len(v.Problems) > 0 {
		worst := v.Problems[0]
		// A severity has the name of its state, in lower case.
		v.State, v.Summary = State(strings.ToUpper(string(worst.Severity))), worst.Summary
	} else if slices.ContainsFunc(f.Services, func(s forecast.Service) bool { return s.Cause.Reason == forecast.Unchecked }) {
		v.Summary += " so far, but the standby checks have not finished"
	}
	return v
}

// unmetConditions returns a warning for each condition that is false. So the state is never OK while a service is known
// not to be serving, or not to be ready for a failover.
func unmetConditions(all []forecast.Conditions) (found []problem.Problem) {
	for _, v := range all {
		add := func(kind problem.Kind, effect string, c forecast.Condition) {
			if c.Status == forecast.ConditionFalse {
				found = append(found, problem.Problem{Kind: kind, Subject: v.Service, Services: []string{v.Service},
					Severity: problem.Warning, Handling: problem.NeedsPerson, Summary: v.Service + effect + c.Evidence})
			}
		}
		add(problem.Unreachable, " may not serve clients: ", v.Serving)
		add(problem.NoFailover, " may not fail over: ", v.Ready)
	}
	return found
}

// Forecast returns the forecast from which the verdict was made.
func (v Verdict) Forecast() forecast.Forecast {
	return forecast.Forecast{Services: v.Failover, Conditions: v.Conditions, Problems: v.Problems}
}

// Headline returns the first line of a screen that shows the status s: "OK: No problems; all services run on a".
func (v Verdict) Headline(s *status.Status) string {
	if v.State == OK {
		return "OK: " + health.HealthyHeadline(s)
	}
	return incident.Lead(incident.Group(v.Problems))
}
