package drill

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/resources/plaintext"
)

// This file stores the last drill result of each service in the CIB, so that it outlasts the drills of other services.

// Result is how the last drill of one service has ended.
type Result struct {
	// State is Passed or Failed.
	State State
	// Detail is the date of a drill that has passed, or the step at which one has failed.
	Detail string
}

// Results maps the ID of a [Service] to its result. One that has never been drilled has none.
type Results map[string]Result

// resultName returns the prefix of a result's property, such as "drill-passed-". The service's ID follows it.
func resultName(state State) string { return "drill-" + string(state) + "-" }

// ResultsIn reads the results of the services that are still configured.
func ResultsIn(s *status.Status) Results {
	values := recorded(s.Source)
	all := Results{}
	for name, detail := range values {
		for _, state := range []State{Passed, Failed} {
			if id, is := strings.CutPrefix(name, resultName(state)); is {
				all[id] = Result{state, detail}
			}
		}
	}
	if len(all) == 0 {
		all = Last(s.Source).legacyResults(s)
	}
	maps.DeleteFunc(all, func(id string, _ Result) bool {
		_, configured := s.Resource(id)
		return !configured
	})
	return all
}

// legacyResults converts a record from release 1.2.0 or earlier. If the record names no service, it applies to all of them.
func (r Record) legacyResults(s *status.Status) Results {
	all := Results{}
	if r.State != Passed && r.State != Failed {
		return all
	}
	result, ids := r.Pass(), strings.Fields(r.Services)
	if r.State == Failed {
		result = Result{Failed, r.Detail}
		words := strings.Fields(strings.ReplaceAll(r.Detail, ",", ""))
		ids = partIDs(s, func(p catalog.Part) bool { return slices.Contains(words, p.ID) })
	}
	if len(ids) == 0 {
		ids = partIDs(s, hasOneProvider)
	}
	all.Set(ids, result)
	return all
}

func partIDs(s *status.Status, wanted func(catalog.Part) bool) (ids []string) {
	for _, p := range catalog.Parts(s) {
		if wanted(p) {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// Pass is the result of a service that has passed this drill.
func (r Record) Pass() Result { return Result{Passed, r.Began.Format(time.DateOnly)} }

// Set replaces the results of some services.
func (all Results) Set(ids []string, r Result) {
	for _, id := range ids {
		all[id] = r
	}
}

func (all Results) properties() (pairs []*cib.Element) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		pairs = append(pairs, property(resultName(all[id].State)+id, all[id].Detail))
	}
	return pairs
}

// Basis returns a sentence for users on which drills, if any, back the failover forecast of the services with these IDs.
func (all Results) Basis(names catalog.Index, ids []string) string {
	var days, untested []string
	for _, id := range ids {
		if all[id].State == Passed {
			days = append(days, all[id].Detail)
		} else {
			untested = append(untested, id)
		}
	}
	if days == nil {
		return "The forecast is based on the standby checks alone; " +
			`"crm cluster drill" also tests a real start, the firewall and the network.`
	}
	drills := "the drill of "
	if slices.Min(days) != slices.Max(days) {
		drills = "the drills since "
	}
	text := "The forecast is based on the standby checks and on " + drills + slices.Min(days)
	if untested != nil {
		const shown = 10
		text += ", which did not include " + plaintext.Some(names.NamesOf(untested), shown)
	}
	return text + "."
}
