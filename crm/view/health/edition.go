package health

import (
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/problem"
)

// outdatedSite finds a site of lamp-pair from before the third edition, which is the first to record its number. No package upgrade
// changes such a site's web server.
func (c *cluster) outdatedSite() {
	site, found := c.s.Resource("site")
	if !found || site.Meta["template-edition"] != "" || !c.hasLampPair() {
		return
	}
	c.add(problem.Problem{Kind: problem.Outdated, Subject: "site", Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "The web site needs a security update",
		Cause:   "Its web server has the configuration of an earlier release, which lets visitors download PHP source, editor backups and dumps",
		Command: "crm template lamp-pair --update", Remedy: "Upgrade both machines. Then run %s on the active machine, and on the other."})
}

// hasLampPair knows the template's site by its constraint and its data directory.
func (c *cluster) hasLampPair() bool {
	view := effective.Of(c.s.Config, c.Now)
	db, found := view.Resource("db")
	if !found || view.Params(db, nil)["datadir"] != "/srv/site/mysql" {
		return false
	}
	constraints := c.s.Source.Child("configuration").Child("constraints")
	return constraints.IndexFunc(func(e *cib.Element) bool { return e.ID() == "site-place" }) >= 0
}
