package health

import (
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/problem"
)

// findFailedDrills outlast the failures of the drills, which heal or expire although nobody has repaired the standby.
// Services that have failed in the same step have one problem.
func (c *finder) findFailedDrills() {
	results := drill.ResultsIn(c.s)
	byStep := map[string][]string{}
	for _, part := range catalog.Parts(c.s) {
		if result := results[part.ID]; result.State == drill.Failed {
			for _, r := range part.Primitives {
				byStep[result.Detail] = append(byStep[result.Detail], r.BaseID)
			}
		}
	}
	for step, primitives := range byStep {
		c.addFailedDrill(step, primitives)
	}
}

func (c *finder) addFailedDrill(step string, primitives []string) {
	names := c.index.NamesOf(primitives)
	p := problem.Problem{
		Kind: problem.Drill, Subject: primitives[0], Severity: problem.Warning, Handling: problem.NeedsPerson,
		Resources: slices.Compact(slices.Sorted(slices.Values(primitives))),
		Summary:   "The last drill failed for " + listNames(names),
		Cause:     `It failed at the step "` + step + `", so a failover may fail too`,
		Command:   "crm cluster drill",
		Remedy:    `Fix the cause, then run %s. To forget all drills instead, run "crm configure delete ` + drill.RecordID + `".`,
	}
	if len(names) == 1 {
		p.Command += " " + names[0]
	}
	c.add(p)
}
