package shell

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/source"
	"systole/crm/cluster"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/inspect"
	"systole/crm/secret"
	"systole/crm/status"
	"systole/crm/template"
	"systole/resources"
)

// This file sets up a site for two machines in a running cluster: it inspects the machines, carries out the steps of the one on which
// it runs, and loads the configuration when no machine has steps left. crm/template decides what the steps are.

// setup is one run of a template in a running cluster.
type setup struct {
	*call
	client *api.Client
	status api.Status
	doc    *cib.CIB
	template.Cluster
}

// setup inspects the cluster for a template that can be applied. Where no daemon answers, the site is made on paper unless it is to be
// applied, and the setup has no client.
func (c *call) setup(ctx context.Context, t *template.Template, apply bool) (*setup, error) {
	if !t.Applies() {
		return &setup{}, nil
	}
	client, err := c.src.Client()
	if err == nil {
		_, err = client.Status(ctx)
	}
	switch {
	case err != nil && apply:
		return nil, fmt.Errorf("%w\n--apply needs a running cluster of two machines: crm cluster init --start, and crm cluster join --start on the other", source.Coded(err))
	case err != nil:
		c.info("no cluster runs here, so no machine is checked, and what is not given is an example")
		return &setup{}, nil
	}
	s := &setup{call: c, client: client}
	return s, s.look(ctx, t.Questions())
}

// look inspects the cluster and all its machines.
func (s *setup) look(ctx context.Context, q inspect.Questions) (err error) {
	if s.status, err = s.client.Status(ctx); err != nil {
		return source.Coded(err)
	}
	if s.doc, err = s.src.Read(ctx); err != nil {
		return err
	}
	s.Cluster = template.Cluster{Addresses: map[string]netip.Addr{}}
	if s.Machines, err = inspect.Cluster(ctx, s.client, q); err != nil {
		return source.Coded(err)
	}
	for _, m := range s.Machines {
		if m.Error != "" {
			return exit.Errorf(exit.Unavailable, "%s cannot be checked: %s; crm cluster status shows whether it is online", m.Node, m.Error)
		}
	}
	if len(s.Machines) < 2 {
		return exit.Errorf(exit.Unsatisfied, "the site needs two machines, and the cluster has one; run crm cluster token here, and crm cluster join on the other")
	}
	for _, n := range s.status.Nodes {
		at, _ := netip.ParseAddrPort(n.Address) // for a name there is none, and the template asks
		s.Addresses[n.Name] = at.Addr()
		if n.Voter {
			s.Voters++
		}
	}
	for _, r := range effective.Read(s.doc.Root(), s.now()).Resources() {
		s.Resources = append(s.Resources, r.ID)
		s.Devices = s.Devices || r.Agent().Class == resources.ClassStonith
	}
	return nil
}

// plan inspects the machines for what a site needs.
func (s *setup) plan(ctx context.Context, site template.Site) (template.Plan, error) {
	if err := s.look(ctx, site.Questions()); err != nil {
		return template.Plan{}, err
	}
	return site.Plan(s.Cluster)
}

// tell prints what is left to do.
func (s *setup) tell(site template.Site, plan template.Plan) {
	for _, node := range slices.Sorted(maps.Keys(plan.Steps)) {
		fmt.Fprintf(s.io.Err, "To do on %s:\n", node)
		for _, step := range plan.Steps[node] {
			fmt.Fprintf(s.io.Err, "  - %s\n", step.What)
		}
	}
	if !plan.Loaded {
		fmt.Fprintf(s.io.Err, "When all machines are prepared, the configuration is loaded.\n%s\n", site.Price(s.Cluster))
	}
}

// apply prepares this machine, and loads the site if it was the last one.
func (s *setup) apply(ctx context.Context, name string, site template.Site, plan template.Plan, secrets []string) (err error) {
	here := s.status.Node
	if plan.Steps[here] != nil || !plan.Loaded && len(plan.Steps) == 0 {
		s.tell(site, plan)
		if s.set.dryRun {
			return nil
		}
		if err := s.agreed("Do this on " + here + " now (y/n)? "); err != nil {
			return err
		}
		if here == plan.Creator {
			if err := s.setSecrets(ctx, site, secrets); err != nil {
				return err
			}
		}
		for _, step := range plan.Steps[here] {
			if err := carryOut(ctx, step); err != nil {
				return exit.Errorf(exit.Error, "%s: %w\nthe steps before it are done; correct this, and run the command again", step.What, err)
			}
			s.io.Printf("Done: %s.\n", step.What)
		}
		if plan, err = s.plan(ctx, site); err != nil {
			return err
		}
	}
	switch {
	case len(plan.Steps) > 0:
		s.io.Printf("Next, on %s: crm template %s --apply\n", strings.Join(slices.Sorted(maps.Keys(plan.Steps)), " and "), name)
		return nil
	case plan.Loaded:
		s.io.Println("The site is set up, and nothing is left to do.")
		return nil
	}
	if err := s.setSecrets(ctx, site, secrets); err != nil {
		return err
	}
	return s.load(ctx, site)
}

// agreed asks before anything is changed.
func (s *setup) agreed(question string) error {
	if yes, _ := s.flags.GetBool("yes"); yes {
		return nil
	}
	prompt := s.prompt()
	if prompt == nil {
		return exit.Errorf(exit.Unsafe, "nothing was changed: there is no terminal to ask on, so add --yes")
	}
	if answer, _ := prompt(question); !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return exit.Errorf(exit.Unsafe, "nothing was changed")
	}
	return nil
}

// setSecrets sets those that the cluster does not have yet. It asks for the ones that the site does not generate.
func (s *setup) setSecrets(ctx context.Context, site template.Site, secrets []string) error {
	vault := secret.Admin{API: s.client}
	for _, name := range secrets {
		resource, parameter, _ := strings.Cut(name, " ")
		key := secret.Key{Resource: resource, Parameter: parameter}
		_, err := vault.Get(ctx, key)
		switch {
		case exit.Of(source.Coded(err)) != exit.NoSuch:
		case site.Generates(name):
			_, err = vault.Set(ctx, secret.Change{Key: key, Value: cluster.Secret(rand.Text())})
		case isTerminal(s.io.In):
			err = resourceSecret(ctx, &call{Shell: s.Shell, args: []string{"set", resource, parameter, "-C"}})
		default:
			err = exit.Errorf(exit.NoInput, "there is no terminal to ask for a password; set it first: crm resource secret set %s -C", name)
		}
		if err != nil {
			return source.Coded(err)
		}
	}
	return nil
}

// carryOut does a step, and syncs: the machine may be the next one to lose its power.
func carryOut(ctx context.Context, step template.Step) error {
	defer syscall.Sync()
	if f := step.File; f.Path != "" {
		if err := os.MkdirAll(filepath.Dir(f.Path), 0o755); err != nil {
			return err
		}
		return renameio.WriteFile(f.Path, []byte(f.Text), 0o644, renameio.IgnoreUmask())
	}
	sh := exec.CommandContext(ctx, "/bin/sh", "-ec", step.Script)
	sh.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	sh.Cancel = func() error { return sh.Process.Signal(syscall.SIGTERM) } // so that it can clean up
	if said, err := sh.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, strings.TrimSpace(string(said)))
	}
	return nil
}

// load commits the configuration and waits until the site runs.
func (s *setup) load(ctx context.Context, site template.Site) error {
	s.io.Println("Loading the configuration, and waiting for the site to start.")
	sh := &Shell{io: s.io, src: s.src, agents: s.agents, root: s.root, here: s.root, now: s.now, set: settings{wait: true}}
	if err := sh.batch(ctx, "site.crm", strings.NewReader(site.Script())); err != nil {
		return err
	}
	doc, err := s.src.Read(ctx)
	if err != nil {
		return err
	}
	now := status.Unpack(doc.Root(), s.now())
	serves := func(n status.Node) bool {
		return slices.ContainsFunc(n.Active, func(r status.ResID) bool { return now.Resources[r].BaseID == site.Last() && !now.Resources[r].Failed })
	}
	if !slices.ContainsFunc(now.Nodes, serves) {
		return exit.Errorf(exit.Unsatisfied, "the site is loaded, but does not run; crm status shows what has failed, and crm resource cleanup tries again")
	}
	s.io.Printf("%s", site.Afterwards())
	return nil
}
