package templatecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
	"systole/crm/cli/clustercmd"
	"systole/crm/cli/shell"
	"systole/crm/control/catalog"
	"systole/crm/setup/template"
	"systole/crm/setup/template/builtin"
	"systole/crm/setup/template/examples"
	"systole/crm/setup/template/form"
)

// Commands returns the subcommands of crm template: list, show, and one for each template and each example.
func Commands() []*shell.Command {
	var perTemplate []*shell.Command
	for _, t := range builtin.Templates {
		perTemplate = append(perTemplate, templateCommand(t))
	}
	for _, e := range examples.All {
		perTemplate = append(perTemplate, exampleCommand(e))
	}
	var names []string
	for _, c := range perTemplate {
		names = append(names, c.Name)
	}
	return append([]*shell.Command{
		{Name: "list", Short: "List the templates", Shows: shell.Shows(templateList, printTemplates)},
		{
			Name: "show", Args: "TEMPLATE", Short: "Show a template's variables, with their defaults and descriptions",
			Min: 1, Max: 1, Shows: shell.Shows(templateShow, printTemplate),
			Complete: shell.ByPosition(shell.Words(names...), shell.Words()), Example: "crm template show ha-lamp",
		},
		workCommand(),
	}, perTemplate...)
}

func newCommand(name, short string, variables []form.Variable) *shell.Command {
	var words []string
	for _, v := range form.Settable(variables) {
		words = append(words, v.Name+"=")
	}
	return &shell.Command{Name: name, Short: short, Max: -1, Harmless: true, Complete: shell.Words(words...)}
}

func exampleCommand(e *examples.Example) *shell.Command {
	variables := e.Variables()
	c := newCommand(e.Name, e.Short, variables)
	c.Args, c.Flags = "[--var NAME=VALUE]… [--output FILE|DIR/|-] [--yes] [--force]", templateFlags
	c.Long = "On a terminal, the command prompts for any variables that you have not set. " +
		"Without a terminal, those variables get their default values (see crm template show " + e.Name + "). " +
		"The configuration is written only if it passes verification. " +
		"The nodes named in the variables are not contacted. Load the resulting script with crm -f."
	c.Example = "crm template " + e.Name + " --output site/\n" +
		"crm template " + e.Name + " --yes --var " + variables[0].Name + "=" + variables[0].Default
	c.Run = func(ctx context.Context, c *shell.Call) error { return writeExample(ctx, c, e) }
	return c
}

// templateCommand returns the command that sets up, updates or removes a template's site.
func templateCommand(t *template.Template) *shell.Command {
	name := string(t.Name)
	c := newCommand(name, t.Short, t.Variables())
	c.Args, c.Changes = "[NAME=VALUE]… [--apply | --update | --remove | --output FILE|DIR/|-] [--check] [--yes]", true
	c.Flags = func(fs *pflag.FlagSet) { taskFlags(fs, t) }
	c.Long = "With --apply on any one machine, the command makes all machines of the " + t.Noun + " match its values, " +
		"which the cluster stores. It prompts only for values that it cannot detect " +
		"(crm template show " + name + " lists the variables), shows one plan, and asks once. " +
		"It sets the " + t.Noun + " up, finishes an interrupted run, prepares a new machine, " +
		"and brings in what a new release does differently; your edits are kept. " +
		"These values can change later: " + strings.Join(t.Changeable(), ", ") + ". " +
		"Without --apply, the command only prints the configuration and the steps that it would take."
	c.Example = cmp.Or(t.Example, "crm template "+name+" --apply address=192.0.2.10")
	c.Run = func(ctx context.Context, c *shell.Call) error { return runTemplate(ctx, c, t) }
	c.NeedsJob = func(c *shell.Call) bool {
		task, err := chosenTask(c)
		checks, _ := c.Flags.GetBool("check")
		return err == nil && task != printSite && !checks
	}
	return c
}

func taskFlags(fs *pflag.FlagSet, t *template.Template) {
	templateFlags(fs)
	clustercmd.PasswordFileFlag(fs)
	fs.Lookup("output").Usage += "; with --apply, --update, --remove or --check, only json, which prints the result"
	fs.Bool("apply", false, "set the "+t.Noun+" up on all its machines, or change it")
	fs.Bool("update", false, "the same as --apply, for a "+t.Noun+" that must already exist")
	fs.Bool("remove", false, "take the "+t.Noun+" out of the cluster, without erasing any data")
	fs.Bool("check", false, "change nothing, and exit with status 111 if something would change")
	if t.Name == catalog.ServiceTemplate {
		fs.Bool("keep-storage", false, "with --remove, mount the storage from /etc/fstab instead of copying the data back")
	}
}

func templateFlags(fs *pflag.FlagSet) {
	fs.StringArray("var", nil, "set a variable (`NAME=VALUE`); can also be given as a plain argument")
	fs.StringP("output", "o", "-", "write the crm script to `FILE`; if FILE is a directory, write all of the template's files there")
	fs.BoolP("yes", "y", false, "do not prompt; use defaults for variables that are not given")
	fs.Bool("force", false, "overwrite existing files")
}

// templateTask is the mode of a template's command. Its value is the name of the option.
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
	if checks, _ := c.Flags.GetBool("check"); checks && len(tasks) == 0 {
		tasks = append(tasks, applySite)
	}
	if len(tasks) == 0 || c.Flags.Changed("output") && !wantsJSON(c) {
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

func wantsJSON(c *shell.Call) bool {
	output, _ := c.Flags.GetString("output")
	return output == "json"
}

func givenAnswers(c *shell.Call, name string, variables []form.Variable) (form.Answers, error) {
	given, _ := c.Flags.GetStringArray("var")
	return form.Parse(name, variables, slices.Concat(c.Args, given))
}

func writeExample(ctx context.Context, c *shell.Call, e *examples.Example) error {
	answers, err := givenAnswers(c, e.Name, e.Variables())
	if err != nil {
		return err
	}
	if _, err := form.Choose(e.Variables(), answers, form.Sources{Prompt: prompter(ctx, c)}); err != nil {
		return err
	}
	site, err := e.Render(answers)
	if err != nil {
		return err
	}
	secrets, found, err := verifySite(ctx, c, site)
	c.WarnOfFindings(found)
	if err != nil {
		return err
	}
	return writeOutput(c, site, secrets)
}

func runTemplate(ctx context.Context, c *shell.Call, t *template.Template) error {
	answers, err := givenAnswers(c, string(t.Name), t.Variables())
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
	s := &session{Call: c, template: t, task: task, force: c.Force()}
	s.checks, _ = c.Flags.GetBool("check")
	if task == printSite || !wantsJSON(c) {
		return s.run(ctx, answers)
	}
	own, quiet := c.IO, *c.IO
	quiet.Out = own.Err // standard output has only the result
	c.IO = &quiet
	err = s.run(ctx, answers)
	c.IO = own
	if err != nil && !errors.Is(err, shell.ErrStatusOnly) {
		return err
	}
	return errors.Join(err, c.PrintJSON(s.result))
}

func (s *session) run(ctx context.Context, answers form.Answers) error {
	if err := s.connect(ctx); err != nil {
		return err
	}
	if s.client == nil {
		return s.writeOffline(ctx, answers)
	}
	if s.task != printSite && !s.onlyShows() {
		working, end, err := s.BeginOperation(ctx)
		if err != nil {
			return err
		}
		defer end()
		ctx = working
	}
	if err := s.inspectCluster(ctx, s.template.Questions(s.Cluster)); err != nil {
		return err
	}
	if err := s.findSite(ctx, answers); err != nil {
		return err
	}
	switch s.task {
	case removeSite:
		return s.remove(ctx, answers)
	case printSite:
		return s.writeInspected(ctx, answers)
	}
	return s.apply(ctx, answers)
}

// writeOffline writes a site to --output without a cluster.
func (s *session) writeOffline(ctx context.Context, answers form.Answers) error {
	if _, err := s.template.Choose(answers, s.Cluster, s.recordingPrompter(ctx)); err != nil {
		return err
	}
	site, err := s.template.Render(answers, s.Cluster, s.today())
	if err != nil {
		return err
	}
	secrets, found, err := verifySite(ctx, s.Call, site.Output())
	s.WarnOfFindings(found)
	if err != nil {
		return err
	}
	return writeOutput(s.Call, site.Output(), secrets)
}

// writeInspected prints the plan of --apply, and writes the site to --output.
func (s *session) writeInspected(ctx context.Context, answers form.Answers) error {
	goal, r, err := s.planRollout(ctx, answers)
	if err != nil {
		return err
	}
	p, err := s.previewRollout(ctx, goal, r)
	if err != nil {
		return err
	}
	s.printPlan(p)
	if r.Loaded {
		s.Warn("do not load this script: the site already runs, and the script lacks all later changes, " +
			"such as fencing; see crm configure show")
	}
	return writeOutput(s.Call, r.Site.Output(), s.secrets)
}

// recordingPrompter is [prompter], but also records the variables in s.asked.
func (s *session) recordingPrompter(ctx context.Context) form.Prompter {
	ask := prompter(ctx, s.Call)
	if ask == nil {
		return nil
	}
	return func(v form.Variable, def string, wrong error) (string, error) {
		s.asked = append(s.asked, v.Name)
		return ask(v, def, wrong)
	}
}

// prompter returns the function that prompts for a variable, or nil with --yes or without a terminal.
func prompter(ctx context.Context, c *shell.Call) form.Prompter {
	prompt := c.Prompt(ctx)
	if yes, _ := c.Flags.GetBool("yes"); yes || prompt == nil {
		return nil
	}
	return func(v form.Variable, def string, wrong error) (string, error) {
		if wrong != nil {
			c.PrintError(wrong)
		} else {
			fmt.Fprintf(c.IO.Err, "%s: %s (%s)\n", v.Name, v.Meaning, v.Kind())
			for _, tradeoff := range v.Tradeoffs {
				fmt.Fprintln(c.IO.Err, "  "+tradeoff)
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
