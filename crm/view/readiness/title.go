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
	if faulty {
		f.Resource = services.Title(f.Resource)
		titled, _ := f.Problem()
		p.Summary = titled.Summary
	}
	return p, faulty
}
