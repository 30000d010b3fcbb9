package templatecmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/control/forecast"
	"systole/crm/planning/status"
	"systole/crm/setup/template"
)

// This file prints the closing messages of --apply. They report the daemon's conditions Serving (clients get answers)
// and Ready (a failover would work); the command makes no checks of its own.

// servingTimeout is how long to wait for Serving, because a unit may be active before its server listens.
const servingTimeout = 15 * time.Second

// printSummary reports on a site that has just been loaded. It reports Ready only if all machines are prepared.
func (s *session) printSummary(ctx context.Context, site template.Site, allPrepared bool) {
	if allPrepared {
		s.AskStandbys(ctx)
	}
	s.printOutcome(site, s.awaitServing(ctx, site), allPrepared)
}

func (s *session) printOutcome(site template.Site, c forecast.Conditions, allPrepared bool) {
	switch c.Serving.Status {
	case forecast.ConditionTrue:
		s.IO.Printf("%s (%s).\n", site.SuccessMessage, c.Serving.Evidence)
	case forecast.ConditionNotChecked:
		s.IO.Printf("%s is up. Whether clients are served was not checked: %s.\n", site.Address, c.Serving.Evidence)
	default:
		s.printNotServing(c)
	}
	s.IO.Printf("%s", site.Afterwards)
	if allPrepared && !isUnmet(c.Serving) {
		s.printNotReady(c)
	}
	s.IO.Printf("%s%s", site.FirewallAdvice(s.Cluster), site.AlertAdvice(s.Cluster))
}

// printJoinSummary reports on a site that was already running when a machine was prepared for it.
func (s *session) printJoinSummary(ctx context.Context, site template.Site) {
	s.AskStandbys(ctx)
	c := s.awaitServing(ctx, site)
	switch {
	case isUnmet(c.Serving):
		s.printNotServing(c)
	case isUnmet(c.Ready):
		s.printNotReady(c)
	default:
		s.printDone()
	}
	s.IO.Printf("%s", site.FirewallAdvice(s.Cluster))
}

// printUpdateSummary reports on a site whose machines were all prepared before.
func (s *session) printUpdateSummary(ctx context.Context, r template.Rollout) {
	if c := s.awaitServing(ctx, r.Site); isUnmet(c.Serving) {
		s.printNotServing(c)
	} else {
		s.IO.Printf("The %s is running, and up to date.\n", s.template.Noun)
	}
	for _, job := range r.Jobs {
		s.IO.Printf("%s", job.Update.Afterwards)
		if job.Update.Active && job.Update.To.FirewallAdvice(s.Cluster) != job.Update.Stored.FirewallAdvice(s.Cluster) {
			s.IO.Printf("%s", job.Update.To.FirewallAdvice(s.Cluster))
		}
	}
}

func isUnmet(c forecast.Condition) bool {
	return c.Status != forecast.ConditionTrue && c.Status != forecast.ConditionNotChecked
}

func (s *session) printDone() {
	s.IO.Printf("The %s is running; there is nothing left to do.\n", s.template.Noun)
}

func (s *session) printNotServing(c forecast.Conditions) {
	s.IO.Printf("WARNING: the %s is running, but has not been seen to serve clients: %s; see crm health\n",
		s.template.Noun, c.Serving.Evidence)
}

func (s *session) printNotReady(c forecast.Conditions) {
	if isUnmet(c.Ready) {
		s.IO.Printf("The %s is running, but a failover may not work yet: %s; see crm health\n",
			s.template.Noun, c.Ready.Evidence)
	}
}

func (s *session) awaitServing(ctx context.Context, site template.Site) (c forecast.Conditions) {
	waiting, cancel := context.WithTimeout(ctx, servingTimeout)
	defer cancel()
	wake.Until(waiting, 500*time.Millisecond, func() bool {
		c = s.conditionsOf(ctx, site)
		mayStillListen := c.Serving.Status == forecast.ConditionNotChecked && !c.Serving.PortIsOpen && site.ClientPorts != nil
		return !isUnmet(c.Serving) && !mayStillListen
	})
	return c
}

func (s *session) conditionsOf(ctx context.Context, site template.Site) forecast.Conditions {
	service, _, _ := s.serviceOf(ctx, site)
	f, err := s.Source.Health(ctx)
	if i := slices.IndexFunc(f.Conditions, func(c forecast.Conditions) bool { return c.Service == service.Name }); i >= 0 {
		return f.Conditions[i]
	}
	missing := forecast.Condition{Status: forecast.ConditionNotChecked, Evidence: "the daemon reports nothing about it"}
	if err != nil {
		missing = forecast.Condition{Status: forecast.ConditionUnknown, Evidence: source.Message(err)}
	}
	return forecast.Conditions{Serving: missing, Ready: missing}
}

// serviceOf finds a loaded site by its virtual IP resource. It returns false if that or the CIB is not available.
func (s *session) serviceOf(ctx context.Context, site template.Site) (catalog.Service, *status.Status, bool) {
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return catalog.Service{}, nil, false
	}
	now := status.Unpack(doc.Root(), s.Now())
	v, found := catalog.NewIndex(now).Of(site.Names().ID(catalog.VIP))
	return v, now, found
}

// printDrillHint prints how to test a failover. crm cluster drill cannot move a virtual IP that follows a database's primary.
func (s *session) printDrillHint(ctx context.Context, site template.Site) {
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

// checkRunning returns an error unless each required resource of the site, including its fence devices, is running. Most
// may run on any node; the servers of a farm's extra machine must run on it, if it is among those that were prepared.
func (s *session) checkRunning(ctx context.Context, site template.Site, prepared []string) error {
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return err
	}
	now := status.Unpack(doc.Root(), s.Now())
	isDown := func(id, node string) bool { // on node, or on all for ""
		exists := slices.ContainsFunc(now.Resources, func(r status.Resource) bool { return r.BaseID == id })
		return exists && !slices.ContainsFunc(now.Nodes, func(n status.Node) bool {
			works := func(r status.ResID) bool { return now.Resources[r].BaseID == id && !now.Resources[r].Failed }
			return (node == "" || n.Name == node) && slices.ContainsFunc(n.Active, works)
		})
	}
	var stopped []string
	for _, node := range append([]string{""}, prepared...) {
		for _, id := range site.RequiredResources(node) {
			if isDown(id, node) {
				stopped = append(stopped, id)
			}
		}
	}
	if len(stopped) > 0 {
		return exit.Errorf(exit.Unsatisfied, "the configuration is loaded, but these resources are not running: %s; run crm status and crm explain %s to see why", strings.Join(stopped, ", "), stopped[0])
	}
	return nil
}
