package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/cli/clustercmd"
	"systole/crm/cli/shell"
	"systole/crm/cli/template"
	"systole/crm/exit"
)

// Commands are those of the level template: one for each template.
func Commands() []*shell.Command {
	var names []string
	for _, t := range template.All {
		names = append(names, t.Name)
	}
	list := []*shell.Command{
		{Name: "list", Short: "List the templates", Shows: shell.Shows(templateList, tellTemplates)},
		{Name: "show", Args: "TEMPLATE", Short: "Show a template's variables, with their defaults and descriptions", Min: 1, Max: 1, Shows: shell.Shows(templateShow, tellTemplate),
			Complete: shell.InTurn(shell.Words(names...), shell.Words()), Example: "crm template show ha-lamp"},
	}
	for _, t := range template.All {
		list = append(list, templateCommand(t))
	}
	return list
}

// templateCommand writes the site of one template.
func templateCommand(t *template.Template) *shell.Command {
	var variables []string
	for _, v := range t.Settable() {
		variables = append(variables, v.Name+"=")
	}
	c := &shell.Command{
		Name: t.Name, Args: "[--var NAME=VALUE]… [--output FILE|DIR/|-] [--yes] [--force]", Short: t.Short, Max: -1,
		Flags: templateFlags, Harmless: true, Run: templateWriter(t), Complete: shell.Words(variables...),
		Long: "On a terminal, the command prompts for any variables that you have not set. Without a terminal, those variables get their default values (see crm template show " + t.Name + "). " +
			"The configuration is written only if it passes verification. The nodes named in the variables are not contacted. Load the resulting script with crm -f.",
		Example: "crm template " + t.Name + " --output site/\ncrm template " + t.Name + " --yes --var " + t.Variables[0].Name + "=" + t.Variables[0].Default,
	}
	if t.Applies() {
		c.Args, c.Changes = "[NAME=VALUE]… [--apply | --output FILE|DIR/|-] [--yes]", true
		c.Flags = func(fs *pflag.FlagSet) {
			templateFlags(fs)
			clustercmd.PasswordFileFlag(fs)
			fs.Bool("apply", false, "prepare this machine, and load the configuration as soon as that is possible")
			if t.Updates() {
				fs.Bool("update", false, "bring a running "+t.Noun()+" up to date, or change its "+strings.Join(t.Changeable(), ", ")+"; shows the differences and keeps your edits")
			}
			if t.Removes() {
				fs.Bool("remove", false, "take the service out of the cluster, and run it on this machine alone with its current data")
				fs.Bool("keep-storage", false, "with --remove, mount the storage from /etc/fstab instead of copying the data back")
			}
		}
		c.Long = "The command inspects both machines of the cluster, and prompts only for values that it cannot detect (crm template show " + t.Name + " lists the variables). " +
			"Run the command with --apply on both machines, at once or in turn; in turn, you enter the values only on the first machine. Repeating the command on a machine that is already set up changes nothing. " +
			"Without --apply, the command only prints the configuration and the steps that it would take."
		c.Example = "crm template " + t.Name + " --apply address=192.0.2.10"
	}
	if t.Removes() {
		c.Args = "[NAME=VALUE]… [--apply | --update | --remove | --output FILE|DIR/|-] [--yes]"
		c.Example = "crm template service --apply name=pg units=postgresql dirs=/var/lib/postgresql,/etc/postgresql address=192.0.2.21\n" +
			"crm template service --apply name=files exports=/srv/share address=192.0.2.22\ncrm template service --remove name=pg"
	}
	return c
}

func templateFlags(fs *pflag.FlagSet) {
	fs.StringArray("var", nil, "set a variable (`NAME=VALUE`); can also be given as a plain argument")
	fs.StringP("output", "o", "-", "write the crm script to `FILE`; if FILE is a directory, write all of the template's files there")
	fs.BoolP("yes", "y", false, "do not prompt; use defaults for variables that are not given")
	fs.Bool("force", false, "overwrite existing files")
}

// siteTemplate is a site template and its variables.
type siteTemplate struct {
	Name      string         `json:"name"`
	Short     string         `json:"short"`
	Variables []siteVariable `json:"variables"`
}

// siteVariable is a template variable, whose value is specific to each site.
type siteVariable struct {
	Name string `json:"name"`
	// Default is the default value, in which {name} stands for the value of another variable.
	Default string `json:"default"`
	Meaning string `json:"meaning"`
	Kind    string `json:"kind"`
	// When is the condition under which the variable is used; empty if it is always used.
	When string `json:"when,omitempty"`
	// Example is true if the default is only an example. In a live cluster, the real value is detected or prompted for.
	Example bool `json:"example,omitempty"`
}

func templateForm(t *template.Template) siteTemplate {
	x := siteTemplate{Name: t.Name, Short: t.Short}
	for _, v := range t.Settable() {
		x.Variables = append(x.Variables, siteVariable{v.Name, v.Default, v.Meaning, v.Kind(), v.When(), v.Example()})
	}
	return x
}

func templateList(ctx context.Context, c *shell.Call) (all []siteTemplate, err error) {
	for _, t := range template.All {
		all = append(all, templateForm(t))
	}
	return all, nil
}

func tellTemplates(c *shell.Call, all []siteTemplate) error {
	for _, t := range all {
		c.IO.Printf("%-20s %s\n", t.Name, t.Short)
	}
	return nil
}

func templateShow(ctx context.Context, c *shell.Call) (siteTemplate, error) {
	t, err := template.Find(c.Args[0])
	if err != nil {
		return siteTemplate{}, err
	}
	return templateForm(t), nil
}

func tellTemplate(c *shell.Call, t siteTemplate) error {
	c.IO.Printf("%s.\n", t.Short)
	for _, v := range t.Variables {
		c.IO.Printf("\n%s=%s\n    %s (%s)\n", v.Name, v.Default, v.Meaning, v.Kind)
		if v.Example {
			c.IO.Println("    this value is only an example: the command detects the real value or prompts you for it")
		}
		if v.When != "" {
			c.IO.Printf("    only with %s\n", v.When)
		}
	}
	return nil
}

// templateTask is what a template is asked to do, by the name of its option.
type templateTask string

const (
	printSite  templateTask = "output"
	applySite  templateTask = "apply"
	updateSite templateTask = "update"
	removeSite templateTask = "remove"
)

func chosenTask(c *shell.Call) (templateTask, error) {
	tasks := slices.DeleteFunc([]templateTask{applySite, updateSite, removeSite}, func(t templateTask) bool {
		set, _ := c.Flags.GetBool(string(t))
		return !set
	})
	if len(tasks) == 0 || c.Flags.Changed("output") {
		tasks = append(tasks, printSite)
	}
	switch {
	case len(tasks) > 1:
		return "", exit.Errorf(exit.Usage, "--%s and --%s are mutually exclusive", tasks[0], tasks[1])
	case tasks[0] != removeSite && c.Flags.Changed("keep-storage"):
		return "", exit.Errorf(exit.Usage, "--keep-storage needs --remove")
	}
	return tasks[0], nil
}

func templateWriter(t *template.Template) func(context.Context, *shell.Call) error {
	return func(ctx context.Context, c *shell.Call) error {
		given, _ := c.Flags.GetStringArray("var")
		answers, err := t.Answers(slices.Concat(c.Args, given))
		if err != nil {
			return err
		}
		if err := absoluteArchive(answers); err != nil {
			return err
		}
		task, err := chosenTask(c)
		if err != nil {
			return err
		}
		s, err := newSetup(ctx, c, t, task, answers)
		switch {
		case err != nil:
			return err
		case task == updateSite && len(answers) == 0 && t.FurtherMachine(s.Cluster, s.Here):
			task = applySite
		case task == updateSite:
			return s.update(ctx, answers)
		case task == removeSite:
			return s.remove(ctx, answers)
		}
		t, apply := s.template, task == applySite
		if s.client == nil {
			err = t.Complete(answers, s.Cluster, asker(ctx, c))
		} else {
			s.choices, err = t.Choose(answers, s.Cluster, asker(ctx, c))
		}
		if err != nil {
			return err
		}
		site, err := t.Render(answers, c.Now().Format(time.DateOnly))
		if err != nil {
			return err
		}
		secrets, found, err := verifySite(ctx, c, site)
		if !apply { // the commit has them too
			c.WarnOfFindings(holdingIn(s.Cluster, found))
		}
		if err != nil {
			return err
		}
		if s.client != nil {
			plan, err := s.plan(ctx, site)
			if err != nil {
				s.tellValues()
				return fmt.Errorf("%w\nnothing was changed", err)
			}
			if apply {
				return s.apply(ctx, site, plan, secrets)
			}
			s.tell(site, plan)
			if plan.Loaded {
				c.Warn("do not load this script: the site already runs, and the script lacks all later changes, such as fencing; see crm configure show")
			}
		}
		if c.DryRun() {
			return nil
		}
		output, _ := c.Flags.GetString("output")
		force, _ := c.Flags.GetBool("force")
		if err := writeSite(c, site, output, force || c.Force()); err != nil {
			return err
		}
		for _, s := range secrets {
			c.Info("before loading the configuration, run: crm resource secret set %s -C (prompts for the value, which is not stored in the site's files)", s)
		}
		return nil
	}
}

// asker asks for variables; it is nil if nobody is to be asked.
func asker(ctx context.Context, c *shell.Call) template.Question {
	prompt := c.Prompt(ctx)
	if yes, _ := c.Flags.GetBool("yes"); yes || prompt == nil {
		return nil
	}
	return func(v template.Variable, def string, wrong error) (string, error) {
		if wrong != nil {
			c.Complain(wrong)
		} else {
			fmt.Fprintf(c.IO.Err, "%s: %s (%s)\n", v.Name, v.Meaning, v.Kind())
			for _, price := range v.Prices {
				fmt.Fprintln(c.IO.Err, "  "+price)
			}
		}
		if def != "" {
			def = " [" + def + "]"
		}
		answer, err := prompt(v.Name + def + ": ")
		if err != nil {
			return "", exit.With(exit.NoInput, fmt.Errorf("the variable %q has no value, so nothing was written: %w", v.Name, err))
		}
		return strings.TrimSpace(answer), nil
	}
}
