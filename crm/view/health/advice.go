package health

import (
	"cmp"

	"systole/crm/command"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/resources"
)

// This file passes on what agents advise.

// adviseRebuild replaces the advice to clean up if the agent of a banned database asks for a rebuild, which includes the cleanup.
func (c *cluster) adviseRebuild(p *problem.Problem, bans []status.Failure) bool {
	for _, f := range bans {
		site := c.siteOf(f)
		op := command.ReadOperation(f.Op)
		if cmp.Or(op.Advice(), formerAdvice(op, site.Resource, site.Node)) == resources.AdviceRebuild {
			p.Handling = problem.NeedsPerson
			p.Fix = problem.Fix{}
			p.Command = "crm database rebuild " + site.Resource + " " + site.Node
			p.Remedy = "Run %s, which keeps the old files."
			return true
		}
	}
	return false
}
