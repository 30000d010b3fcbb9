package health

import (
	"slices"

	"systole/crm/problem"
	"systole/crm/status"
)

// adviseOnLongStart says how to end a start that has been given more time. Only a person can tell whether
// its progress is real.
func (c *finder) adviseOnLongStart(p *problem.Problem, v *primitive) {
	i := slices.IndexFunc(v.instances, func(r *status.Resource) bool { return r.Progress != "" && r.IsActive() })
	if i < 0 {
		return
	}
	r := v.instances[i]
	standby := `"crm node standby ` + c.s.NameOf(r.Active[0]) + `"`
	p.Cause = sentences(p.Cause, "The start is "+r.Progress)
	p.Fix = problem.Fix{}
	p.Command = "crm resource stop " + r.BaseID
	p.Remedy = "If the start is stuck, run %s, or " + standby + " to move everything off that node. " +
		"Either ends the start in about a minute; a move of the resource does not."
}
