package health

import (
	"strings"

	"systole/crm/command"
	"systole/crm/problem"
	"systole/crm/status"
)

// This file passes on what agents advise.

// adviseRebuild replaces the advice to clean up if the agent of a banned database asks for a rebuild, which includes the cleanup.
func (c *cluster) adviseRebuild(p *problem.Problem, bans []status.Failure) bool {
	for _, f := range bans {
		site := c.siteOf(f)
		rebuild := "crm database rebuild " + site.Resource + " " + site.Node
		if strings.Contains(command.ReadOperation(f.Op).Reason(), `"`+rebuild+`"`) {
			p.Handling = problem.NeedsPerson
			p.Fix = problem.Fix{}
			p.Command = rebuild
			p.Remedy = "Run %s, which keeps the old files."
			return true
		}
	}
	return false
}
