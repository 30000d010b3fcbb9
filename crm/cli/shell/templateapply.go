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
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/service/cluster"
	"systole/crm/service/inspect"
	"systole/crm/service/secret"
	"systole/crm/status"
)

// This file sets up a site for two machines in a running cluster: it inspects the machines, carries out the steps of the one on which
// it runs, and loads the configuration when no machine has steps left. crm/cli/template decides what the steps are.

// setup is one run of a template in a running cluster.
type setup struct {
	*call
	client  *api.Client
	status  api.Status
	choices []template.Choice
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
	case err != nil && client != nil && api.ExitCode(err) != api.CodeNotConnected:
		return nil, source.Coded(err)
	case err != nil && apply:
		return nil, fmt.Errorf("%w\nthis command needs a running two-node cluster: run crm cluster init --start on one machine, and crm cluster join --start on the other", source.Coded(err))
	case err != nil:
		c.info("no cluster is running here, so the machines were not checked, and any variables that you did not set have example values")
		return &setup{}, nil
	}
	s := &setup{call: c, client: client}
	return s, s.look(ctx, t.Questions())
}

// look inspects the cluster and all its machines.
func (s *setup) look(ctx context.Context, q inspect.Questions) (err error) {
	s.Cluster = template.Cluster{Addresses: map[string]netip.Addr{}, Groups: map[string][]string{}, Attributes: map[string]map[string]string{}}
	if s.Machines, err = s.steadyMachines(ctx, q); err != nil {
		return source.Coded(err)
	}
	if len(s.Machines) < 2 {
		return exit.Errorf(exit.Unsatisfied, "the site needs two machines, but the cluster has only one; run crm cluster token here, and crm cluster join on the second machine")
	}
	if i := slices.IndexFunc(s.Machines, func(m inspect.Machine) bool { return m.Error != "" }); i >= 0 && len(s.Machines) == 2 {
		return exit.Errorf(exit.Unavailable, "%s cannot be checked: %s; crm cluster status shows whether it is online", s.Machines[i].Node, s.Machines[i].Error)
	}
	// The configuration is read last. If the other machine has loaded the site meanwhile, its address must not seem to be somebody else's.
	if s.status, err = s.client.Status(ctx); err != nil {
		return source.Coded(err)
	}
	doc, err := s.src.Read(ctx)
	if err != nil {
		return err
	}
	view := effective.Read(doc.Root(), s.now())
	s.Options = view.Options()
	s.Runs, s.Devices = inUse(doc.Root())
	for _, n := range s.status.Nodes {
		at, _ := netip.ParseAddrPort(n.Address) // for a name there is none, and the template asks
		s.Addresses[n.Name] = at.Addr()
		s.Attributes[n.Name] = view.Node(n.Name)
		if n.Voter {
			s.Voters++
		}
	}
	for _, r := range view.Resources() {
		s.Resources = append(s.Resources, r.ID)
		for _, member := range r.Members {
			s.Groups[r.ID] = append(s.Groups[r.ID], member.ID)
		}
	}
	if app, found := siteApp(view); found {
		s.URL = view.Params(app, nil)["url"]
	}
	return nil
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
			s.info("waiting for crm template on %s", machines[busy].Node)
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
	if err := s.look(ctx, site.Questions()); err != nil {
		return template.Plan{}, err
	}
	return site.Plan(s.Cluster)
}

// tellValues prints the site's values, and where they came from.
func (s *setup) tellValues() {
	fmt.Fprintln(s.io.Err, "Values (to change one, add NAME=VALUE to the command):")
	table := tabwriter.NewWriter(s.io.Err, 0, 0, 2, ' ', 0)
	for _, c := range s.choices {
		fmt.Fprintf(table, "  %s=%s\t%s\n", c.Name, c.Value, c.Origin)
	}
	table.Flush()
}

// tell prints all that a person is asked to agree to.
func (s *setup) tell(site template.Site, plan template.Plan) {
	s.tellValues()
	if args := site.FencingSetup(s.Cluster); args != nil {
		fmt.Fprintf(s.io.Err, "To do first: crm cluster fencing setup %s\n", strings.Join(args, " "))
	}
	for _, node := range slices.Sorted(maps.Keys(plan.Steps)) {
		fmt.Fprintf(s.io.Err, "To do on %s:\n", node)
		for _, step := range plan.Steps[node] {
			fmt.Fprintf(s.io.Err, "  - %s\n", step.What)
		}
	}
	if !plan.Loaded {
		fmt.Fprintf(s.io.Err, "The configuration will be loaded once all machines are prepared.\n%s\n", site.Price(s.Cluster))
		for _, warning := range site.Warnings(s.Cluster) {
			s.warn("%s", warning)
		}
	}
}

// apply prepares this machine, and loads the site if it was the last one.
func (s *setup) apply(ctx context.Context, name string, site template.Site, plan template.Plan, secrets []string) (err error) {
	here := s.status.Node
	prepared := plan.Steps[here] == nil
	script := site.Script()
	switch {
	case s.set.dryRun:
		s.tell(site, plan)
		return nil
	case !slices.Contains(site.Nodes, here) && plan.Steps[here] == nil && len(plan.Steps) > 0:
		return exit.Errorf(exit.Usage, "%s is not part of the site; run this command on %s", here, strings.Join(site.Nodes, " and "))
	case plan.Steps[here] != nil || !plan.Loaded && len(plan.Steps) == 0:
		s.tell(site, plan)
		if script, err = s.agreedScript(ctx, site, plan); err != nil {
			return err
		}
		question := "Run these steps on " + here + " now (y/n)? "
		if prepared {
			question = "Both machines are prepared. Load the configuration now (y/n)? "
		}
		if err := s.agreed(ctx, question); err != nil {
			return err
		}
		if args := site.FencingSetup(s.Cluster); args != nil {
			if err := s.setUpFencing(ctx, args[0], args[1:]); err != nil {
				return err
			}
		}
		if err := s.setSecrets(ctx, site, secrets, here == plan.Creator); err != nil {
			return err
		}
		if plan, err = s.prepare(ctx, site, plan.Steps[here]); err != nil {
			return err
		}
	}
	loads := !plan.Loaded && len(plan.Steps) == 0
	if prepared && !loads {
		s.io.Printf("%s is already set up; nothing changed.\n", here)
	}
	switch {
	case len(plan.Steps) > 0:
		s.io.Printf("Next, on %s: crm template %s --apply\n", strings.Join(slices.Sorted(maps.Keys(plan.Steps)), " and "), name)
		return nil
	case plan.Loaded:
		if s.running(ctx, site) != nil { // the other machine may have loaded it a moment ago
			if err := idle(ctx, s.src); err != nil {
				return err
			}
		}
		if err = s.running(ctx, site); err == nil {
			s.io.Println("The site is running; there is nothing left to do.")
		}
		return err
	}
	if err := s.setSecrets(ctx, site, secrets, true); err != nil {
		return err
	}
	return s.load(ctx, site, script)
}

// agreedScript returns the configuration to load. Only a person can accept separate databases: after --yes, crm health warns of them.
func (s *setup) agreedScript(ctx context.Context, site template.Site, plan template.Plan) (string, error) {
	unit := site.SeparateDatabase()
	unattended, _ := s.flags.GetBool("yes")
	if unit == "" || unattended || plan.Loaded {
		return site.Script(), nil
	}
	return site.AcceptingScript(), s.agreed(ctx, "Does "+unit+" replicate its data by itself, or may the two databases differ (y/n)? ")
}

// prepare carries out the steps to which a person has agreed, and returns what is left. The questions may have waited for hours,
// so it first checks that the steps are still the right ones.
func (s *setup) prepare(ctx context.Context, site template.Site, steps []template.Step) (template.Plan, error) {
	plan, err := s.plan(ctx, site)
	if err == nil && !slices.Equal(plan.Steps[s.status.Node], steps) {
		err = exit.Errorf(exit.Old, "the state of the machines has changed in the meantime; run the command again")
	}
	if err != nil {
		return plan, fmt.Errorf("%w\nnothing was changed", err)
	}
	if err := s.carryOutAll(ctx, steps); err != nil {
		return plan, err
	}
	return s.plan(ctx, site)
}

func (s *setup) carryOutAll(ctx context.Context, steps []template.Step) error {
	busy, err := inspect.MarkBusy(ctx, inspect.AnswersDir)
	if err != nil {
		return source.Coded(err)
	}
	defer busy.Close()
	for _, step := range steps {
		if err := carryOut(ctx, step); err != nil {
			return exit.Errorf(exit.Error, "%s: %w\nthe earlier steps were completed; fix this error, and run the command again with the same answers", step.What, err)
		}
		s.io.Printf("Done: %s.\n", step.What)
	}
	return nil
}

// subshell runs commands without this one's options.
func (c *call) subshell() *Shell {
	return &Shell{io: c.io, src: c.src, agents: c.agents, root: c.root, here: c.root, now: c.now}
}

// agreed asks before anything is changed.
func (c *call) agreed(ctx context.Context, question string) error {
	if yes, _ := c.flags.GetBool("yes"); yes {
		return nil
	}
	prompt := c.prompt(ctx)
	if prompt == nil {
		return exit.Errorf(exit.Unsafe, "nothing was changed: cannot ask for confirmation without a terminal; add --yes")
	}
	if answer, _ := prompt(question); !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return exit.Errorf(exit.Unsafe, "nothing was changed")
	}
	return nil
}

// setSecrets sets those that the cluster does not have yet. It asks for the passwords of the BMCs, and may generate the others.
func (s *setup) setSecrets(ctx context.Context, site template.Site, secrets []string, generate bool) error {
	vault := secret.Admin{API: s.client}
	fromFile := sync.OnceValues(s.passwordFromFile) // standard input can be read only once
	for _, name := range secrets {
		resource, parameter, _ := strings.Cut(name, " ")
		change := secret.Change{Key: secret.Key{Resource: resource, Parameter: parameter}}
		_, err := vault.Get(ctx, change.Key)
		switch {
		case api.ExitCode(err) != api.CodeNoSuch:
		case !site.Generates(name) && s.flags.Changed("password-file"):
			change.Value, err = fromFile()
		case !site.Generates(name):
			change.Value, err = s.askPassword(ctx, resource)
		case generate:
			change.Value, err = cluster.Secret(rand.Text()), nil
		default:
			continue
		}
		if err == nil && change.Value != nil {
			_, err = vault.Set(ctx, change)
		}
		if err != nil {
			return source.Coded(err)
		}
	}
	return nil
}

func (s *setup) askPassword(ctx context.Context, device string) (typed []byte, err error) {
	if !isTerminal(s.io.In) {
		return nil, exit.Errorf(exit.NoInput, "cannot prompt for a password without a terminal; set the password first: crm resource secret set %s password -C", device)
	}
	for len(typed) == 0 && err == nil {
		fmt.Fprintf(s.io.Err, "BMC password for %s: ", strings.TrimPrefix(device, "fence-"))
		typed, err = cli.Password(ctx, s.io.In.(*os.File))
		fmt.Fprintln(s.io.Err)
	}
	return typed, err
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
func (s *setup) load(ctx context.Context, site template.Site, script string) error {
	s.io.Println("Loading the configuration, and waiting for the site to start.")
	if err := s.subshell().batch(ctx, "site.crm", strings.NewReader(script)); err != nil {
		plan, differs := s.plan(ctx, site)
		if differs != nil || !plan.Loaded {
			return err
		}
		s.io.Println("The other machine has just loaded the same configuration.")
	}
	if err := idle(ctx, s.src); err != nil {
		return err
	}
	if err := s.running(ctx, site); err != nil {
		return err
	}
	s.io.Printf("%s", s.afterwards(ctx, site))
	return nil
}

// running returns an error unless each resource of the site, and each of its fence devices, runs somewhere.
func (s *setup) running(ctx context.Context, site template.Site) error {
	doc, err := s.src.Read(ctx)
	if err != nil {
		return err
	}
	now := status.Unpack(doc.Root(), s.now())
	stopped := slices.DeleteFunc(site.Named("primitive"), func(id string) bool { // the administrator may have deleted or renamed some
		return !slices.ContainsFunc(now.Resources, func(r status.Resource) bool { return r.BaseID == id })
	})
	for _, n := range now.Nodes {
		for _, r := range n.Active {
			stopped = slices.DeleteFunc(stopped, func(id string) bool { return id == now.Resources[r].BaseID && !now.Resources[r].Failed })
		}
	}
	if len(stopped) > 0 {
		return exit.Errorf(exit.Unsatisfied, "the configuration is loaded, but these resources are not running: %s; run crm status and crm explain %s to see why", strings.Join(stopped, ", "), stopped[0])
	}
	return nil
}
