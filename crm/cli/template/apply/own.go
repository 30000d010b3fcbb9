package apply

import (
	"context"
	"slices"

	"systole/crm/cli/template"
	"systole/crm/control/catalog"
	"systole/crm/problem"
	"systole/crm/service/standby"
	"systole/crm/status"
	"systole/crm/view/readiness"
)

// This file keeps the last words of a template to the service that it has set up.

// serviceOf finds a loaded site by its virtual IP; false if the CIB cannot be read, or the owner has renamed that.
func (s *setup) serviceOf(ctx context.Context, site template.Site) (catalog.Service, *status.Status, bool) {
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return catalog.Service{}, nil, false
	}
	now := status.Unpack(doc.Root(), s.Now())
	v, found := catalog.NewIndex(now).Of(site.Names().ID(catalog.VIP))
	return v, now, found
}

// askStandbysOf runs the standby checks, and leaves out what they say of other services.
func (s *setup) askStandbysOf(ctx context.Context, site template.Site) []standby.Report {
	reports := s.AskStandbys(ctx)
	v, now, found := s.serviceOf(ctx, site)
	if !found {
		return reports
	}
	scope := catalog.ScopeOf(now, v.Parts[0].ID)
	for i := range reports {
		r := &reports[i]
		r.Findings = slices.DeleteFunc(r.Findings, func(f readiness.Finding) bool { return !scope.Covers(f.Resource) })
		r.Problems = slices.DeleteFunc(r.Problems, func(p problem.Problem) bool { return !scope.Concerns(p) })
	}
	return reports
}

// tellDrill prints the command that tests the site's failover. No drill moves an address that follows a primary.
func (s *setup) tellDrill(ctx context.Context, site template.Site) {
	v, now, found := s.serviceOf(ctx, site)
	if !found {
		return
	}
	if _, follows := catalog.Followed(catalog.PrimaryChecks(now), site.Names().ID(catalog.VIP)); follows {
		s.IO.Println("To test a failover, use the server's own switchover.")
		return
	}
	s.IO.Printf("To test a failover once the standby is ready: crm cluster drill %s\n", v.Name)
}
