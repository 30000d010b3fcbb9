package readiness

import (
	"systole/crm/control/catalog"
	"systole/crm/problem"
)

// This file names the service in the headline of a finding.

// Catalog returns the services of the cluster.
func (c *Cluster) Catalog() catalog.Index { return catalog.NewIndex(c.s) }

// ProblemIn is [Finding.Problem] with a summary that names the service. The details and commands keep the resource's ID.
func (f Finding) ProblemIn(services catalog.Index) (problem.Problem, bool) {
	p, faulty := f.Problem()
	id := f.Resource
	if f.Resource = services.Title(id); !faulty || f.Resource == id {
		return p, faulty
	}
	titled, _ := f.Problem()
	if titled.Summary != p.Summary {
		p.Summary = titled.Summary
		p.Cause += " The resource is " + id + "."
	}
	return p, true
}
