package health

import (
	"systole/crm/control/risk"
	"systole/crm/problem"
)

// findSeparateDatabases warns of databases whose clients would see other data after a failover.
func (c *finder) findSeparateDatabases() {
	for _, r := range risk.SeparateDatabases(c.ev.View) {
		c.add(problem.Problem{Kind: problem.SeparateData, Subject: r.ID, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Summary: "Each node has its own " + r.Type + " database behind the virtual IP",
			Cause:   "The cluster copies no data, so after a failover clients do not see what they wrote before",
			Command: "crm resource meta " + r.ID + " set " + risk.AcceptSeparate + " true",
			Remedy:  "Run one database on a shared or mirrored file system. If the data is already replicated or shared, or may differ, run %s."})
	}
}
