package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/cib"
	"systole/crm/cli"
	"systole/crm/cli/ra"
	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/cli/verify"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/service/secret"
	"systole/resources"
)

// templateCommands are those of the level template: one for each template.
func templateCommands() []*command {
	var names []string
	for _, t := range template.All {
		names = append(names, t.Name)
	}
	list := []*command{
		{name: "list", short: "List the templates", shows: shows(templateList, tellTemplates)},
		{name: "show", args: "TEMPLATE", short: "Show a template's variables, with their defaults and descriptions", min: 1, max: 1, shows: shows(templateShow, tellTemplate),
			complete: inTurn(words(names...), words()), example: "crm template show ha-lamp"},
	}
	for _, t := range template.All {
		list = append(list, templateCommand(t))
	}
	return list
}

// templateCommand writes the site of one template.
func templateCommand(t *template.Template) *command {
	var variables []string
	for _, v := range t.Settable() {
		variables = append(variables, v.Name)
	}
	c := &command{
		name: t.Name, args: "[--var NAME=VALUE]… [--output FILE|DIR/|-] [--yes] [--force]", short: t.Short, max: -1,
		flags: templateFlags, harmless: true, run: templateWriter(t), complete: inTurn(func(context.Context, *Shell, []string) []string { return equals(variables) }),
		long: "On a terminal, the command prompts for any variables that you have not set. Without a terminal, those variables get their default values (see crm template show " + t.Name + "). " +
			"The configuration is written only if it passes verification. The nodes named in the variables are not contacted. Load the resulting script with crm -f.",
		example: "crm template " + t.Name + " --output site/\ncrm template " + t.Name + " --yes --var " + t.Variables[0].Name + "=" + t.Variables[0].Default,
	}
	if t.Applies() {
		c.args, c.changes = "[NAME=VALUE]… [--apply | --output FILE|DIR/|-] [--yes]", true
		c.flags = func(fs *pflag.FlagSet) {
			templateFlags(fs)
			passwordFileFlag(fs)
			fs.Bool("apply", false, "prepare this machine, and load the configuration as soon as that is possible")
			if t.Updates() {
				fs.Bool("update", false, "bring a running "+t.Noun()+" up to date, or change its "+strings.Join(t.Changeable(), ", ")+"; shows the differences and keeps your edits")
			}
			if t.Removes() {
				fs.Bool("remove", false, "take the service out of the cluster, and run it on this machine alone with its current data")
				fs.Bool("keep-storage", false, "with --remove, mount the storage from /etc/fstab instead of copying the data back")
			}
		}
		c.long = "The command inspects both machines of the cluster, and prompts only for values that it cannot detect (crm template show " + t.Name + " lists the variables). " +
			"Run the command with --apply on both machines, at once or in turn; in turn, you enter the values only on the first machine. Repeating the command on a machine that is already set up changes nothing. " +
			"Without --apply, the command only prints the configuration and the steps that it would take."
		c.example = "crm template " + t.Name + " --apply address=192.0.2.10"
	}
	if t.Removes() {
		c.args = "[NAME=VALUE]… [--apply | --update | --remove | --output FILE|DIR/|-] [--yes]"
		c.example = "crm template service --apply name=pg units=postgresql dirs=/var/lib/postgresql,/etc/postgresql address=192.0.2.21\n" +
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

func templateList(ctx context.Context, c *call) (all []siteTemplate, err error) {
	for _, t := range template.All {
		all = append(all, templateForm(t))
	}
	return all, nil
}

func tellTemplates(c *call, all []siteTemplate) error {
	for _, t := range all {
		c.io.Printf("%-20s %s\n", t.Name, t.Short)
	}
	return nil
}

func templateShow(ctx context.Context, c *call) (siteTemplate, error) {
	t, err := template.Find(c.args[0])
	if err != nil {
		return siteTemplate{}, err
	}
	return templateForm(t), nil
}

func tellTemplate(c *call, t siteTemplate) error {
	c.io.Printf("%s.\n", t.Short)
	for _, v := range t.Variables {
		c.io.Printf("\n%s=%s\n    %s (%s)\n", v.Name, v.Default, v.Meaning, v.Kind)
		if v.Example {
			c.io.Println("    this value is only an example: the command detects the real value or prompts you for it")
		}
		if v.When != "" {
			c.io.Printf("    only with %s\n", v.When)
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

func (c *call) templateTask() (templateTask, error) {
	tasks := slices.DeleteFunc([]templateTask{applySite, updateSite, removeSite}, func(t templateTask) bool {
		set, _ := c.flags.GetBool(string(t))
		return !set
	})
	if len(tasks) == 0 || c.flags.Changed("output") {
		tasks = append(tasks, printSite)
	}
	switch {
	case len(tasks) > 1:
		return "", exit.Errorf(exit.Usage, "--%s and --%s are mutually exclusive", tasks[0], tasks[1])
	case tasks[0] != removeSite && c.flags.Changed("keep-storage"):
		return "", exit.Errorf(exit.Usage, "--keep-storage needs --remove")
	}
	return tasks[0], nil
}

func templateWriter(t *template.Template) func(context.Context, *call) error {
	return func(ctx context.Context, c *call) error {
		given, _ := c.flags.GetStringArray("var")
		answers, err := t.Answers(slices.Concat(c.args, given))
		if err != nil {
			return err
		}
		if err := absoluteArchive(answers); err != nil {
			return err
		}
		task, err := c.templateTask()
		if err != nil {
			return err
		}
		s, err := c.setup(ctx, t, task, answers)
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
			err = t.Complete(answers, s.Cluster, c.asker(ctx))
		} else {
			s.choices, err = t.Choose(answers, s.Cluster, c.asker(ctx))
		}
		if err != nil {
			return err
		}
		site, err := t.Render(answers, c.now().Format(time.DateOnly))
		if err != nil {
			return err
		}
		secrets, found, err := c.verifySite(ctx, site)
		if !apply { // the commit has them too
			c.warnings(holdingIn(s.Cluster, found))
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
				c.warn("do not load this script: the site already runs, and the script lacks all later changes, such as fencing; see crm configure show")
			}
		}
		if c.set.dryRun {
			return nil
		}
		output, _ := c.flags.GetString("output")
		force, _ := c.flags.GetBool("force")
		if err := c.writeSite(site, output, force || c.set.force); err != nil {
			return err
		}
		for _, s := range secrets {
			c.info("before loading the configuration, run: crm resource secret set %s -C (prompts for the value, which is not stored in the site's files)", s)
		}
		return nil
	}
}

// prompt puts questions to a person; it is nil where there is none. Questions go where
// errors do, because standard output may be the site.
func (c *call) prompt(ctx context.Context) func(question string) (string, error) {
	if c.prompter != nil || !isTerminal(c.io.In) {
		return c.prompter
	}
	return func(question string) (string, error) {
		fmt.Fprint(c.io.Err, question)
		line, err := cli.Line(ctx, c.io.In.(*os.File))
		if err != nil {
			fmt.Fprintln(c.io.Err)
		}
		return string(line), err
	}
}

// asker asks for variables; it is nil if nobody is to be asked.
func (c *call) asker(ctx context.Context) template.Question {
	prompt := c.prompt(ctx)
	if yes, _ := c.flags.GetBool("yes"); yes || prompt == nil {
		return nil
	}
	return func(v template.Variable, def string, wrong error) (string, error) {
		if wrong != nil {
			c.complain(wrong)
		} else {
			fmt.Fprintf(c.io.Err, "%s: %s (%s)\n", v.Name, v.Meaning, v.Kind())
			for _, price := range v.Prices {
				fmt.Fprintln(c.io.Err, "  "+price)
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

// elsewhere is what this machine knows of agents. Those of others need not be
// installed where a site is only written.
type elsewhere struct{ *ra.Agents }

func (elsewhere) Elsewhere(_ context.Context, id resources.AgentID) bool {
	return id.Provider != "systole"
}

// verifySite loads a site into a cluster of its nodes, on paper, and verifies it
// as configure verify does. It returns the secrets the configuration refers to.
func (c *call) verifySite(ctx context.Context, site template.Site) (secrets []string, found []verify.Finding, err error) {
	base, err := c.onPaper(ctx, site)
	if err != nil {
		return nil, nil, err
	}
	found = verify.Check(ctx, base.Root(), elsewhere{c.agents})
	return secretsOf(effective.Read(base.Root(), c.now())), found, verify.Error(found)
}

// holdingIn returns those of verifySite's findings that are also true of a real cluster. On paper it lacks its fence devices, so
// its failover is misjudged.
func holdingIn(cluster template.Cluster, found []verify.Finding) []verify.Finding {
	misjudged := func(f verify.Finding) bool { return cluster.Devices && f.Rank == verify.AboutFailover }
	return slices.DeleteFunc(slices.Clone(found), misjudged)
}

// onPaper loads a site into an empty configuration.
func (c *call) onPaper(ctx context.Context, site template.Site) (*cib.CIB, error) {
	dir, err := os.MkdirTemp("", "crm-template-")
	if err != nil {
		return nil, exit.With(exit.CantCreate, err)
	}
	defer os.RemoveAll(dir)
	paper := filepath.Join(dir, "cib.xml")
	if err := source.WriteFile(paper, []byte(cib.Empty().String())); err != nil {
		return nil, err
	}
	quiet := *c.io
	quiet.In, quiet.Out, quiet.Err = strings.NewReader(""), io.Discard, io.Discard
	sh := &Shell{io: &quiet, root: tree(), now: c.now}
	sh.here = sh.root
	sh.set.force = true // what is wrong is told once, below
	sh.use(source.Place{Kind: source.File, Path: paper})
	nodes := "configure\nnode " + strings.Join(site.Members(), "\nnode ") + "\n" + site.Assumed()
	if err := errors.Join(sh.batch(ctx, "nodes", strings.NewReader(nodes)), sh.batch(ctx, "script", strings.NewReader("up\n"+site.Script()))); err != nil {
		return nil, err
	}
	return sh.src.Read(ctx)
}

// secretsOf are resource and parameter of every reference to a secret.
func secretsOf(v *effective.View) []string {
	var found []string
	for _, r := range v.Resources() {
		params := v.PossibleParams(r)
		for _, name := range slices.Sorted(maps.Keys(params)) {
			if r.Kind == model.Primitive && slices.Contains(params[name], secret.Reference) {
				found = append(found, r.ID+" "+name)
			}
		}
	}
	return found
}

// writeSite writes the script to a file or standard output, or all files into a
// directory. Unless forced it writes nothing where one of them is there already with another text.
func (c *call) writeSite(site template.Site, output string, force bool) error {
	if output == "-" {
		c.io.Printf("%s", site.Script())
		return nil
	}
	files := []template.File{{Path: output, Text: site.Script()}}
	if st, err := os.Stat(output); strings.HasSuffix(output, "/") || err == nil && st.IsDir() {
		files = slices.Clone(site.Files)
		for i := range files {
			files[i].Path = filepath.Join(output, files[i].Path)
		}
	}
	files = slices.DeleteFunc(files, alreadyWritten)
	if len(files) == 0 {
		c.info("%s is up to date; nothing changed", output)
	}
	for _, f := range files {
		if _, err := os.Lstat(f.Path); !force && !errors.Is(err, fs.ErrNotExist) {
			if err != nil {
				return exit.With(exit.CantCreate, err)
			}
			return exit.Errorf(exit.Exists, "%s already exists, so nothing was written; choose another path, or overwrite it with --force", f.Path)
		}
	}
	for _, f := range files {
		if err := os.MkdirAll(filepath.Dir(f.Path), 0o755); err != nil {
			return exit.With(exit.CantCreate, err)
		}
		if err := source.WriteFile(f.Path, []byte(f.Text)); err != nil {
			return err
		}
		c.info("wrote %s", f.Path)
	}
	return nil
}

func alreadyWritten(f template.File) bool {
	info, err := os.Stat(f.Path)
	if err != nil || info.Size() != int64(len(f.Text)) {
		return false
	}
	text, err := os.ReadFile(f.Path)
	return err == nil && string(text) == f.Text
}
