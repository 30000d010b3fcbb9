package templatecmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/clustercmd"
	"systole/crm/exit"
	"systole/crm/redact"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
	"systole/crm/status"
	"systole/resources/plaintext"
)

// This file carries out crm template --apply. The owner runs it on each machine. It executes that machine's steps, and
// loads the configuration into the CIB once the plan allows it. Package template decides what the steps are.

// maxColumnWidth keeps one long list from pushing a whole column off the screen.
const maxColumnWidth = 48

// printValues prints the site's values, and where they came from.
func (s *session) printValues() {
	fmt.Fprintln(s.IO.Err, "Values (to change one, add NAME=VALUE to the command):")
	table := tabwriter.NewWriter(s.IO.Err, 0, 0, 2, ' ', 0)
	for _, c := range s.choices {
		gap := "\t"
		if len(c.Value) > maxColumnWidth {
			gap = "  "
		}
		if slices.Contains(s.asked, c.Name) { // an early prompt, such as for name, would otherwise show as "command line"
			c.Origin = form.FromUser
		}
		fmt.Fprintf(table, "  %s=%s%s%s\n", c.Name, redact.Text(c.Value), gap, c.Origin)
	}
	table.Flush()
}

// printAnswers prints the replies to prompts as arguments, so that the owner need not retype them after an error.
func (s *session) printAnswers() {
	var words []string
	for _, c := range s.choices {
		if slices.Contains(s.asked, c.Name) {
			words = append(words, c.Name+"="+c.Value)
		}
	}
	if words != nil {
		fmt.Fprintf(s.IO.Err, "To keep your answers next time, add: %s\n", strings.Join(words, " "))
	}
}

// printPlan prints everything that the owner is asked to confirm.
func (s *session) printPlan(site template.Site, plan template.Plan) {
	s.printValues()
	if args := site.FencingSetup(s.Cluster); args != nil {
		fmt.Fprintf(s.IO.Err, "To do first: crm cluster fencing setup %s\n", strings.Join(args, " "))
	}
	steps := maps.Clone(plan.Steps)
	summary := "The configuration will be loaded once all machines are prepared."
	if h := plan.Handover; h != nil {
		steps[plan.Creator] = slices.Concat(steps[plan.Creator], h.Before, []template.Step{{What: "load the configuration, which starts the service"}})
		summary = h.Data
	}
	for _, node := range slices.Sorted(maps.Keys(steps)) {
		s.printSteps("To do on "+node, steps[node])
	}
	s.printSteps("To do with the configuration", plan.Properties)
	if !plan.Loaded {
		fmt.Fprintf(s.IO.Err, "%s\n%s\n", summary, site.FailoverSummary(s.Cluster))
		for _, warning := range site.Warnings(s.Cluster) {
			s.Warn("%s", warning)
		}
	}
}

// apply prepares this machine, and loads the site if it is then ready. secrets are the passwords that the site needs.
func (s *session) apply(ctx context.Context, site template.Site, plan template.Plan, secrets []string) (err error) {
	here := s.status.Node
	wasPrepared := plan.Steps[here] == nil // this machine needed no steps when the command began
	script := site.Script()
	switch {
	case s.DryRun():
		s.printPlan(site, plan)
		return nil
	case !slices.Contains(site.Members(), here) && wasPrepared && len(plan.Steps) > 0:
		return exit.Errorf(exit.Usage, "%s is not part of the site; run this command on %s", here, site.Nodes)
	case !wasPrepared || plan.LoadsOn(here):
		s.printPlan(site, plan)
		if script, err = s.agreedScript(ctx, site, plan); err != nil {
			return err
		}
		question := "Run these steps on " + here + " now (y/n)? "
		if wasPrepared && plan.Handover == nil {
			question = "The machines are prepared. Load the configuration now (y/n)? "
		}
		if err := s.Confirm(ctx, question); err != nil {
			return err
		}
		if archive := archiveOf(plan.Steps[here]); archive != "" {
			defer os.RemoveAll(lamp.Staging)
			if err := s.stageNewSite(ctx, site, archive); err != nil {
				return fmt.Errorf("%w\nnothing was changed", err)
			}
			secrets = append(secrets, lamp.AdminSecret)
		}
		if args := site.FencingSetup(s.Cluster); args != nil {
			if err := clustercmd.SetUpFencing(ctx, s.Call, args[0], args[1:]); err != nil {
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
	loads := plan.LoadsOn(here)
	if wasPrepared && !loads {
		s.IO.Printf("%s is already set up; nothing changed.\n", here)
	}
	switch {
	case loads: // continues after the switch
	case len(plan.Pending()) > 0:
		s.printNext(plan.Pending()...)
		return nil
	case plan.Loaded: // this machine has joined a running site, or had nothing to do
		if s.checkRunning(ctx, site) != nil { // the other machine may have loaded it a moment ago
			if err := s.Idle(ctx); err != nil {
				return err
			}
		}
		if err := s.checkRunning(ctx, site); err != nil {
			return err
		}
		if err := s.checkServedFromStorage(ctx, site); err != nil {
			return err
		}
		if wasPrepared {
			s.printDone()
		} else {
			s.printJoinSummary(ctx, site)
		}
		s.printDrillHint(ctx, site)
		return nil
	}
	if err := s.setSecrets(ctx, site, secrets, true); err != nil {
		return err
	}
	if err := s.load(ctx, site, plan, script); err != nil {
		return err
	}
	s.printSummary(ctx, site, len(plan.Steps) == 0)
	s.printNext(slices.Sorted(maps.Keys(plan.Steps))...)
	s.printDrillHint(ctx, site)
	return nil
}

// printNext names the nodes on which the same command is still to be run.
func (s *session) printNext(nodes ...string) {
	if where := plaintext.And(nodes); where != "" {
		s.IO.Printf("Next, on %s: %s\n", where, s.template.Names().Command("--"+string(s.task)))
	}
}

// agreedScript returns the configuration to load. It asks the owner to accept the site's risk, if there is one. --yes
// counts as no.
func (s *session) agreedScript(ctx context.Context, site template.Site, plan template.Plan) (string, error) {
	risk := site.Acceptance
	unattended, _ := s.Flags.GetBool("yes")
	if risk.Question == "" || plan.Loaded {
		return site.Script(), nil
	}
	if unattended {
		return "", exit.Errorf(exit.Unsatisfied, "%s\nnothing was changed", risk.Refusal)
	}
	return site.WithDate(risk.Configuration), s.Confirm(ctx, risk.Question+" (y/n)? ")
}

// prepare runs the confirmed steps, and returns the remaining plan. The prompt may have waited for hours, so it first
// plans again, and fails if the steps have changed.
func (s *session) prepare(ctx context.Context, site template.Site, steps []template.Step) (template.Plan, error) {
	plan, err := s.plan(ctx, site)
	if err == nil && !slices.EqualFunc(plan.Steps[s.status.Node], steps, template.Step.Equal) {
		err = exit.Errorf(exit.Old, "the state of the machines has changed in the meantime; run the command again")
	}
	if err != nil {
		return plan, fmt.Errorf("%w\nnothing was changed", err)
	}
	if err := s.runWork(ctx, template.Work{Before: steps}, nil); err != nil {
		return plan, err
	}
	return s.plan(ctx, site)
}

// setSecrets stores the missing secrets. It prompts for BMC passwords, and creates the others if generate is true.
func (s *session) setSecrets(ctx context.Context, site template.Site, secrets []string, generate bool) error {
	vault := secret.Admin{API: s.client}
	fromFile := sync.OnceValues(func() (cluster.Secret, error) { // standard input can be read only once
		return clustercmd.PasswordFromFile(s.Call)
	})
	for _, name := range secrets {
		resource, parameter, _ := strings.Cut(name, " ")
		change := secret.Change{Key: secret.Key{Resource: resource, Parameter: parameter}}
		generated := slices.Contains(site.Secrets, name)
		_, err := vault.Get(ctx, change.Key)
		switch {
		case api.ExitCode(err) != api.CodeNoSuch: // the secret exists, or the query has failed
		case !generated && s.Flags.Changed("password-file"):
			change.Value, err = fromFile()
		case !generated:
			change.Value, err = s.askPassword(ctx, resource)
		case generate:
			change.Value, err = cluster.Secret(secret.NewPassword()), nil
		default: // the machine that creates the data generates it
			continue
		}
		if err == nil && change.Value != nil {
			_, err = vault.Set(ctx, change)
		}
		if err != nil {
			return source.WithExitCode(err)
		}
	}
	return nil
}

func (s *session) askPassword(ctx context.Context, device string) (typed []byte, err error) {
	if !s.OnTerminal() {
		return nil, exit.Errorf(exit.NoInput, "cannot prompt for a password without a terminal; set the password first: crm resource secret set %s password -C", device)
	}
	for len(typed) == 0 && err == nil {
		fmt.Fprintf(s.IO.Err, "BMC password for %s: ", strings.TrimPrefix(device, "fence-"))
		typed, err = cli.ReadPassword(ctx, s.IO.In.(*os.File))
		fmt.Fprintln(s.IO.Err)
	}
	return typed, err
}

// load commits the configuration and waits until the site runs.
func (s *session) load(ctx context.Context, site template.Site, plan template.Plan, script string) error {
	var work template.Work
	if plan.Handover != nil {
		work = plan.Handover.Work
	}
	work.Before = slices.Concat(plan.Properties, work.Before)
	commit := func() error {
		s.IO.Printf("Loading the configuration, and waiting for the %s to start.\n", s.template.Noun)
		d, err := s.NewDraft(ctx)
		if err == nil {
			err = define(d.Objects, script)
		}
		if err != nil {
			return err
		}
		return d.Commit(ctx)
	}
	switch err := s.runWork(ctx, work, commit); {
	case err == nil:
	case plan.Handover != nil:
		return err
	default: // both machines may have tried to load it at once
		plan, planErr := s.plan(ctx, site)
		if planErr != nil || !plan.Loaded {
			return err
		}
		s.IO.Println("The other machine has just loaded the same configuration.")
	}
	err := s.Idle(ctx)
	if err == nil {
		err = s.checkRunning(ctx, site)
	}
	if err == nil {
		err = s.checkServedFromStorage(ctx, site)
	}
	// A site that starts only after a repair needs its backup too. This comes last, because the first backup removes the check's probe.
	return errors.Join(err, s.scheduleBackup(context.WithoutCancel(ctx), site))
}

// checkRunning returns an error unless each required resource of the site, including its fence devices, is running. Most may run
// on any node; the servers of a farm's extra machine must run on this one.
func (s *session) checkRunning(ctx context.Context, site template.Site) error {
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return err
	}
	now := status.Unpack(doc.Root(), s.Now())
	somewhere, here := site.RequiredResources(s.Here)
	stopped := slices.DeleteFunc(slices.Concat(somewhere, here), func(id string) bool { // skip deleted resources
		return !slices.ContainsFunc(now.Resources, func(r status.Resource) bool { return r.BaseID == id })
	})
	for _, n := range now.Nodes {
		for _, r := range n.Active {
			active := &now.Resources[r]
			onAcceptableNode := n.Name == s.Here || !slices.Contains(here, active.BaseID)
			if !active.Failed && onAcceptableNode {
				stopped = template.Without(stopped, []string{active.BaseID})
			}
		}
	}
	if len(stopped) > 0 {
		return exit.Errorf(exit.Unsatisfied, "the configuration is loaded, but these resources are not running: %s; run crm status and crm explain %s to see why", strings.Join(stopped, ", "), stopped[0])
	}
	return nil
}
