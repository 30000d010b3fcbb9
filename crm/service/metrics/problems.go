package metrics

import (
	"slices"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
	"systole/crm/view/verdict"
)

// These metrics list the problems that "crm health" shows. The descriptions are in a separate series, so that the labels of a
// Prometheus alert, and thus its identity, stay the same when a description changes.
var (
	healthStatus = gauge("systole_health", "The exit status of crm health: 0 for OK, 1 for a warning, 2 if critical.")
	problemOpen  = gauge("systole_problem", "One series with the value 1 for each open problem known to this node. The severity label is warning or critical; the handling label is deliberate, recovering, retrying or needs-person.", "id", "kind", "severity", "handling")
	problemInfo  = gauge("systole_problem_info", "The description of each open problem, as labels; always 1.", "id", "summary", "details")
	problemSince = gauge("systole_problem_since_timestamp_seconds", "The time at which a problem began, in seconds since 1970.", "id")
	problemCount = gauge("systole_problems", "The number of open problems.", "severity")

	serviceCondition = gauge("systole_service_condition", "One series with the value 1 for each of a service's conditions, serving and ready. "+
		"The status label is true, false, unknown or not-checked.", "service", "condition", "status")
)

func healthState(out *series, state verdict.State) {
	if status := slices.Index(verdict.States, state); status >= 0 {
		out.add(healthStatus, float64(status))
	}
}

func problems(out *series, open []problem.Problem) {
	count := map[problem.Severity]float64{}
	for _, p := range open {
		count[p.Severity]++
		out.add(problemOpen, 1, p.ID(), string(p.Kind), string(p.Severity), string(p.Handling))
		out.add(problemInfo, 1, p.ID(), p.Summary, p.Explanation())
		if !p.Since.IsZero() {
			out.add(problemSince, float64(p.Since.Unix()), p.ID())
		}
	}
	for _, s := range []problem.Severity{problem.Warning, problem.Critical} {
		out.add(problemCount, count[s], string(s))
	}
}

func conditions(out *series, all []forecast.Conditions) {
	for _, c := range all {
		out.add(serviceCondition, 1, c.Service, "serving", string(c.Serving.Status))
		out.add(serviceCondition, 1, c.Service, "ready", string(c.Ready.Status))
	}
}
