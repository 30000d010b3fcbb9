package health

import (
	"systole/crm/control/catalog"
	"systole/crm/problem"
	"systole/crm/view/sitebackup"
)

// findFailedBackup finds a scheduled backup that has failed, or that no machine has finished.
func (c *finder) findFailedBackup() {
	s := sitebackup.Read(c.s.Source)
	p := problem.Problem{Kind: problem.Backup, Subject: catalog.Lamp.Group(), Severity: problem.Warning,
		Handling: problem.NeedsPerson, Command: catalog.BackupCommand}
	last := "The last good backup is from " + s.Saved.String()
	switch {
	case s.HasFailed():
		p.Summary = "The site's backup has failed"
		p.Cause = sentences("It failed at "+s.Failed.String(), last)
		p.Remedy = "Fix the cause. The backup is tried again every hour; to try it at once, run %s on the active machine."
	case s.Overdue(c.Now):
		p.Summary = "The site's backup is overdue"
		p.Cause = last
		p.Remedy = "On the active machine, check that " + catalog.BackupTimer + " is running, and run %s."
	default:
		return
	}
	c.add(c.onActiveNode(p))
}
