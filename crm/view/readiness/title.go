package readiness

import (
	"systole/crm/control/catalog"
	"systole/crm/problem"
)

// This file names the service in the headline of a finding.

// Catalog returns the services of the cluster.
func (c *Cluster) Catalog() catalog.Index { return catalog.NewIndex(c.s) }

// ProblemTitled is [Finding.Problem] with a summary that has the title of the service. The details and commands keep the resource's ID.
func (f Finding) ProblemTitled(title string) (problem.Problem, bool) {
	p, faulty := f.Problem()
	id := f.Resource
	if f.Resource = title; !faulty || f.Resource == id {
		return p, faulty
	}
	titled, _ := f.Problem()
	if titled.Summary != p.Summary {
		p.Summary = titled.Summary
		p.Cause += " The resource is " + id + "."
	}
	return p, true
}
