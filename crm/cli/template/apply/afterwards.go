package apply

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"systole/agents/check/probe"
	"systole/agents/client"
	"systole/crm/cli/template"
	"systole/crm/consensus/wake"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/service/standby"
	"systole/crm/view/readiness"
)

// This file asks a new site as its clients will, before the template says that the server answers.

const (
	serverListensWithin = 10 * time.Second
	serverAnswersWithin = 5 * time.Second
)

// conclude prints the last word of a template whose site is running. The standby checks need all machines prepared.
func (s *setup) conclude(ctx context.Context, site template.Site, allPrepared bool) {
	doubt := s.tryServer(ctx, site.Server)
	var reports []standby.Report
	if allPrepared {
		reports = s.askStandbysOf(ctx, site)
	}
	if site.Server.At.IsValid() {
		doubt = cmp.Or(doubt, doubtOfStandby(reports, site.Names().ID(catalog.VIP)))
	}
	if doubt == "" {
		s.IO.Printf("%s", site.Afterwards)
	} else {
		s.IO.Printf("WARNING: the %s is running, but %s\n", s.template.Noun, doubt)
	}
	s.warnOfStandby(reports)
	s.IO.Printf("%s%s", site.FirewallAdvice(s.Cluster), site.AlertAdvice(s.Cluster))
}

// doubtOfStandby is "" if the node that asks an address in the standby checks has nothing to say against it.
func doubtOfStandby(reports []standby.Report, address string) string {
	for _, f := range standby.With(reports, readiness.Faulty, readiness.Misaddressed, readiness.NotChecked) {
		switch {
		case f.Check != readiness.Reached || f.Resource != address:
		case f.Verdict == readiness.NotChecked:
			return "not all of it could be checked: " + f.Detail
		default:
			return "its clients are not served"
		}
	}
	return ""
}

// tryServer returns why the server may not answer its clients, or "".
func (s *setup) tryServer(ctx context.Context, server template.Server) (doubt string) {
	switch {
	case !server.At.IsValid():
		return ""
	case server.Check.Spec().Kind.SendsDatagrams():
		return s.tryDatagrams(ctx, server)
	}
	return s.tryConnections(ctx, server)
}

func (s *setup) tryConnections(ctx context.Context, server template.Server) (doubt string) {
	awaitServer(ctx, func(ctx context.Context) error { return client.Touch(ctx, server.At) })
	machines, err := inspect.Cluster(ctx, s.client, inspect.Questions{Hosts: []string{server.At.String()}})
	if err != nil {
		return fmt.Sprintf("%s could not be tested: %v", server.At, err)
	}
	for _, m := range machines {
		if len(m.Silent) > 0 {
			return fmt.Sprintf("%s cannot connect to %s; %s", m.Node, server.At, checkThePath)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, serverAnswersWithin)
	defer cancel()
	if server.Check != template.TCPCheck && probe.Alive(ctx, server.At) != nil {
		return fmt.Sprintf("the server at %s does not answer; run crm health", server.At)
	}
	return ""
}

const checkThePath = "check the firewall, and where the server listens"

// tryDatagrams has each machine run the site's check, because the server need not have a TCP port.
func (s *setup) tryDatagrams(ctx context.Context, server template.Server) (doubt string) {
	awaitServer(ctx, func(ctx context.Context) error { return probe.Once(ctx, server.Check.Spec(), server.At) })
	trials := []inspect.Trial{{Check: string(server.Check), At: server.At}}
	machines, err := inspect.Cluster(ctx, s.client, inspect.Questions{Trials: trials})
	if err != nil {
		return fmt.Sprintf("%s could not be tested: %v", server.At, err)
	}
	for _, m := range machines {
		for _, tried := range m.Trials {
			if tried.Outcome != inspect.Passed {
				return fmt.Sprintf("%s fails its check from %s: %s; %s", server.At, m.Node, tried.Answer, checkThePath)
			}
		}
	}
	return ""
}

// awaitServer gives a server time to listen, because its unit may be active before that.
func awaitServer(ctx context.Context, ask func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, serverListensWithin)
	defer cancel()
	wake.Until(ctx, 200*time.Millisecond, func() bool { return ask(ctx) == nil })
}
