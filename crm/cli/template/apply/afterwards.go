package apply

import (
	"context"
	"slices"
	"time"

	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/control/forecast"
	"systole/crm/status"
)

// This file has the closing text of a template. It reports the conditions of the site's service, and judges nothing.

// servesWithin gives a server time to listen, because its unit may be active before that. Its address is asked again
// in that time.
const servesWithin = 15 * time.Second

// conclude prints the closing text for a site that has just been loaded. Its standby counts once it is prepared.
func (s *setup) conclude(ctx context.Context, site template.Site, allPrepared bool) {
	if allPrepared {
		s.AskStandbys(ctx)
	}
	s.tellOutcome(site, s.awaitServing(ctx, site), allPrepared)
}

func (s *setup) tellOutcome(site template.Site, c forecast.Conditions, allPrepared bool) {
	switch c.Serving.Status {
	case forecast.ConditionTrue:
		s.IO.Printf("%s (%s).\n", site.Serving, c.Serving.Evidence)
	case forecast.ConditionNotChecked:
		s.IO.Printf("%s is up. Whether clients are served was not checked: %s.\n", site.Address, c.Serving.Evidence)
	default:
		s.tellNotServing(c)
	}
	s.IO.Printf("%s", site.Afterwards)
	if allPrepared && !isOpen(c.Serving) {
		s.tellNotReady(c)
	}
	s.IO.Printf("%s%s", site.FirewallAdvice(s.Cluster), site.AlertAdvice(s.Cluster))
}

// concludeLoaded is for a machine that has just been prepared for a site that was running already.
func (s *setup) concludeLoaded(ctx context.Context, site template.Site) {
	s.AskStandbys(ctx)
	c := s.awaitServing(ctx, site)
	switch {
	case isOpen(c.Serving):
		s.tellNotServing(c)
	case isOpen(c.Ready):
		s.tellNotReady(c)
	default:
		s.tellDone()
	}
	s.IO.Printf("%s", site.FirewallAdvice(s.Cluster))
}

// isOpen says that a condition is false or unknown.
func isOpen(c forecast.Condition) bool {
	return c.Status != forecast.ConditionTrue && c.Status != forecast.ConditionNotChecked
}

func (s *setup) tellDone() {
	s.IO.Printf("The %s is running; there is nothing left to do.\n", s.template.Noun)
}

func (s *setup) tellNotServing(c forecast.Conditions) {
	s.IO.Printf("WARNING: the %s is running, but has not been seen to serve clients: %s; see crm health\n",
		s.template.Noun, c.Serving.Evidence)
}

func (s *setup) tellNotReady(c forecast.Conditions) {
	if isOpen(c.Ready) {
		s.IO.Printf("The %s is running, but a failover may not work yet: %s; see crm health\n",
			s.template.Noun, c.Ready.Evidence)
	}
}

func (s *setup) awaitServing(ctx context.Context, site template.Site) (c forecast.Conditions) {
	waiting, cancel := context.WithTimeout(ctx, servesWithin)
	defer cancel()
	wake.Until(waiting, 500*time.Millisecond, func() bool {
		c = s.conditionsOf(ctx, site)
		return !isOpen(c.Serving)
	})
	return c
}

func (s *setup) conditionsOf(ctx context.Context, site template.Site) forecast.Conditions {
	service, _, _ := s.serviceOf(ctx, site)
	f, err := s.client.Failover(ctx, false)
	if i := slices.IndexFunc(f.Conditions, func(c forecast.Conditions) bool { return c.Service == service.Name }); i >= 0 {
		return f.Conditions[i]
	}
	missing := forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: "the daemon reports nothing about it"}
	if err != nil {
		missing = forecast.Condition{Status: forecast.ConditionUnknown, Evidence: source.Message(err)}
	}
	return forecast.Conditions{Serving: missing, Ready: missing}
}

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
