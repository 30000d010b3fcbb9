package apply

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cli/shell"
	"systole/crm/cli/sitecmd"
	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/cli/verify"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/service/inspect"
	"systole/crm/view/readiness"
)

// This file inspects a running cluster for a template. It changes nothing.

// setup is one run of a template in a running cluster. The command gets it from [newSetup], and calls one of apply,
// update and remove; look refreshes what it knows of the cluster.
type setup struct {
	*shell.Call
	client   *api.Client
	status   api.Status
	template *template.Template // for the one site that is meant
	task     templateTask
	choices  []template.Choice
	template.Cluster
}

// newSetup inspects the cluster for a template that can be applied. Where no daemon answers, the site is made on paper unless it is to be
// applied, and the setup has no client.
func newSetup(ctx context.Context, c *shell.Call, t *template.Template, task templateTask, answers map[string]string) (*setup, error) {
	if !t.Applies() {
		return &setup{template: t}, nil
	}
	client, err := c.Source.Client()
	if err == nil {
		_, err = client.Status(ctx)
	}
	switch {
	case err != nil && client != nil && api.ExitCode(err) != api.CodeNotConnected:
		return nil, source.Coded(err)
	case err != nil && task != printSite:
		return nil, fmt.Errorf("%w\nthis command needs a running two-node cluster: run crm cluster init --start on one machine, and crm cluster join --start on the other", source.Coded(err))
	case err != nil:
		c.Info("no cluster is running here, so the machines were not checked, and any variables that you did not set have example values")
		return &setup{template: t}, nil
	}
	s := &setup{Call: c, client: client, task: task}
	if err := s.look(ctx, t.Questions()); err != nil {
		return nil, err
	}
	if task == updateSite || task == removeSite {
		if err := t.Existing(s.Cluster, answers["name"]); err != nil {
			return nil, err
		}
	}
	if s.template, err = t.For(answers, s.Cluster, asker(ctx, c)); err != nil || s.template == t {
		return s, err
	}
	return s, s.look(ctx, s.template.Questions())
}

// look inspects the cluster and all its machines.
func (s *setup) look(ctx context.Context, q inspect.Questions) (err error) {
	s.Cluster = template.Cluster{Addresses: map[string]netip.Addr{}, Groups: map[string][]string{}, Attributes: map[string]map[string]string{}}
	if s.Machines, err = s.steadyMachines(ctx, q); err != nil {
		return source.Coded(err)
	}
	if err := s.bothAnswer(); err != nil && s.task != removeSite {
		return err
	}
	// The configuration is read last. If the other machine has loaded the site meanwhile, its address must not seem to be somebody else's.
	if s.status, err = s.client.Status(ctx); err != nil {
		return source.Coded(err)
	}
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return err
	}
	view := effective.Read(doc.Root(), s.Now())
	s.Here = s.status.Node
	s.Options = view.Options()
	s.Runs, s.Devices = verify.InUse(doc.Root())
	for _, n := range s.status.Nodes {
		at, _ := netip.ParseAddrPort(n.Address) // for a name there is none, and the template asks
		s.Addresses[n.Name] = at.Addr()
		s.Attributes[n.Name] = view.Node(n.Name)
		if n.Voter {
			s.Voters++
		}
	}
	s.noteResources(view)
	if app, found := sitecmd.App(view); found {
		s.URL = view.Params(app, nil)["url"]
	}
	return nil
}

func (s *setup) bothAnswer() error {
	if len(s.Machines) < 2 {
		return exit.Errorf(exit.Unsatisfied, "the site needs two machines, but the cluster has only one; run crm cluster token here, and crm cluster join on the second machine")
	}
	if i := slices.IndexFunc(s.Machines, func(m inspect.Machine) bool { return m.Error != "" }); i >= 0 && len(s.Machines) == 2 {
		return exit.Errorf(exit.Unavailable, "%s cannot be checked: %s; crm cluster status shows whether it is online", s.Machines[i].Node, s.Machines[i].Error)
	}
	return nil
}

func (s *setup) noteResources(view *effective.View) {
	s.Units, s.Mounts, s.VirtualIPs = map[string]template.Managed{}, map[string]string{}, map[string]string{}
	for _, r := range view.Resources() {
		s.Resources = append(s.Resources, r.ID)
		for _, member := range r.Members {
			s.Groups[r.ID] = append(s.Groups[r.ID], member.ID)
		}
		params := view.Params(r, nil)
		switch {
		case readiness.Mounts(r.Agent()):
			s.Mounts[readiness.MountPoint(r.Agent(), params)] = r.ID
		case r.Type == "nfsserver":
			s.NFSServer = r.ID
		case r.Type == "IPaddr2":
			s.VirtualIPs[r.ID] = params["ip"]
		case r.Class == "systemd" || r.Class == "service" || r.Class == "lsb":
			unit := template.Managed{ID: r.ID}
			if r.Outermost().Kind == model.Clone {
				unit.Clone = r.Outermost().ID
			}
			s.Units[strings.TrimSuffix(r.Type, ".service")] = unit
		}
	}
}

// How long a template waits for another machine.
const (
	busyWithin   = 15 * time.Minute // it may be formatting a large disk
	answerWithin = 10 * time.Second // its daemon may just be starting, or reloading for the watchdog
)

// steadyMachines inspects the machines at a time when no template is changing any of them.
func (s *setup) steadyMachines(ctx context.Context, q inspect.Questions) ([]inspect.Machine, error) {
	began := time.Now()
	heard := began
	told := false
	for {
		machines, err := inspect.Cluster(ctx, s.client, q)
		busy := slices.IndexFunc(machines, func(m inspect.Machine) bool { return m.Busy })
		silent := len(machines) == 2 && slices.ContainsFunc(machines, func(m inspect.Machine) bool { return m.Error != "" })
		if !silent {
			heard = time.Now()
		}
		mayAnswer := silent && time.Since(heard) < answerWithin
		switch {
		case err != nil || busy < 0 && !mayAnswer:
			return machines, err
		case busy < 0:
		case time.Since(began) > busyWithin:
			return nil, exit.Errorf(exit.Timeout, "crm template is still running on %s; try again when it has finished", machines[busy].Node)
		case !told:
			s.Info("waiting for crm template on %s", machines[busy].Node)
			told = true
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
}

// plan inspects the machines for what a site needs.
func (s *setup) plan(ctx context.Context, site template.Site) (template.Plan, error) {
	if err := s.look(ctx, site.Questions(s.Cluster)); err != nil {
		return template.Plan{}, err
	}
	return site.Plan(s.Cluster)
}
