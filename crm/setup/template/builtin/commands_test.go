package builtin

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/examples"
	"systole/crm/setup/template/form"
)

// This file runs the commands of a story. It calls the templates in the order in which crm template does.

func checksum(text string) string { return inspect.Checksum(text)[:6] }

// flags are the words of a command that begin with "--".
type flags []string

func (f flags) has(name string) bool { return slices.Contains(f, "--"+name) }

// jobLimit is how many jobs run before the command is interrupted.
func (f flags) jobLimit() (n int, isLimited bool) {
	for _, flag := range f {
		if text, found := strings.CutPrefix(flag, "--jobs="); found {
			n, _ = strconv.Atoi(text)
			return n, true
		}
	}
	return 0, false
}

func (s *story) command(node, name string, args []string) error {
	isFlag := func(arg string) bool { return arg[0] == '-' }
	assignments := slices.DeleteFunc(slices.Clone(args), isFlag)
	s.flags = template.Without(args, assignments)
	if i := slices.IndexFunc(examples.All, func(e *examples.Example) bool { return e.Name == name }); i >= 0 {
		s.show(examples.All[i].Short, examples.All[i].Variables())
		return nil
	}
	t := find(name)
	if s.flags.has("show") {
		s.show(t.Short, t.Variables())
		return nil
	}
	answers, err := parse(t, assignments)
	if err != nil {
		return err
	}
	if s.flags.has("paper") {
		return s.onPaper(t, answers)
	}
	var question form.Prompter
	if s.flags.has("asks") {
		question = s.ask
	}
	t, c, err := s.findSite(node, t, answers, question)
	switch {
	case err != nil:
		return err
	case s.flags.has("remove"):
		return s.remove(t, c)
	case s.flags.has("update") && !t.Loaded(c) && !t.Lost(c):
		return exit.Errorf(exit.Unsatisfied, "%s to update", t.Absent())
	}
	return s.apply(t, c, answers, question)
}

func (s *story) findSite(
	node string, t *Template, answers form.Answers, question form.Prompter,
) (_ *Template, c Cluster, err error) {
	c = s.snapshot(node, t.Questions(Cluster{}))
	named := t.Named(answers, c)
	switch {
	case s.flags.has("remove"):
		t = named
	case s.flags.has("update") && answers[template.NameVariable] != "" && !named.Exists(c):
		return nil, c, exit.Errorf(exit.NoSuch, "%s", named.Missing(c))
	default:
		reinspect := func(q inspect.Questions) (Cluster, error) { return s.snapshot(node, q), nil }
		if t, err = t.ForSite(answers, c, question, reinspect); err != nil {
			return nil, c, err
		}
	}
	c = s.snapshot(node, t.Questions(c.ForSite(t.Names())))
	if why := c.Unchecked(); why != "" && len(c.Machines) == 2 && !t.Loaded(c) && !s.flags.has("remove") {
		return nil, c, exit.Errorf(exit.Unavailable, "%s", why)
	}
	return t, c, nil
}

func (s *story) show(short string, variables []form.Variable) {
	s.out.say("%s", short)
	for _, v := range form.Settable(variables) {
		s.out.say("%s=%s (%s); example: %v; only with: %s", v.Name, v.Default, v.Kind(), v.DefaultIsExample(), v.When.Text)
		s.out.quote(strings.Join(append([]string{v.Meaning}, v.Tradeoffs...), "\n"))
	}
}

// ask is a person who takes the default, if there is one.
func (s *story) ask(v form.Variable, def string, wrong error) (string, error) {
	s.out.say("%s [%s]?", v.Name, def)
	if wrong != nil {
		return "", wrong
	}
	return "", nil
}

func (s *story) onPaper(t *Template, answers form.Answers) error {
	if _, err := t.Choose(answers, Cluster{}, nil); err != nil {
		return err
	}
	site, err := t.Render(answers, Cluster{}, today)
	if err != nil {
		return err
	}
	for _, f := range site.Output().Files {
		s.out.say("%s:", f.Path)
		s.out.text(strings.TrimPrefix(f.Path, "files"), f.Text)
	}
	return nil
}

// inspectFor inspects the machines for all that a goal's plans need.
func (s *story) inspectFor(g Goal, c Cluster) (Site, Cluster, error) {
	site, err := g.Site(c)
	if err != nil {
		return site, c, err
	}
	c = s.snapshot(c.Here, site.Questions(c))
	site, err = g.Site(c)
	return site, c, err
}

func (s *story) rollout(g Goal, c Cluster) (template.Rollout, Cluster, error) {
	_, c, err := s.inspectFor(g, c)
	if err != nil {
		return template.Rollout{}, c, err
	}
	r, err := g.Rollout(c)
	return r, c, err
}

func (s *story) apply(t *Template, c Cluster, given form.Answers, question form.Prompter) error {
	g, choices, err := t.Goal(given, c, question, today)
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "; these can change") // the list grows
		return exit.Errorf(exit.Of(err), "%s", reason)
	}
	var values strings.Builder
	for _, choice := range choices {
		values.WriteString(choice.Name + "=" + choice.Value + " (" + choice.Origin + ")\n")
	}
	if choices != nil {
		s.out.say("values:")
		s.out.text(fmt.Sprint("values ", t.Loaded(c)), values.String())
	}
	r, c, err := s.rollout(g, c)
	if err == nil {
		err = s.preview(r, c)
	}
	if err != nil || len(s.flags) == 0 { // without a flag, the command only prints
		return err
	}
	if risk := r.Site.Acceptance; risk.Question != "" && !r.Loaded && !r.Lost {
		s.out.say("with --yes: %s", risk.Refusal)
		s.out.say("after a yes at the prompt:")
		g.Answers[risk.Variable] = "yes"
		if r, c, err = s.rollout(g, c); err != nil {
			return err
		}
	}
	s.last = placeOf(r.Site.Answers)
	if err := s.beforeJobs(t, r, c); err != nil {
		return err
	}
	if err := s.runJobs(g, r, c.Here); err != nil {
		return err
	}
	if r.Skipped == nil {
		s.syncMirror(s.last)
		s.checkSecondRun(t, c.Here, given)
	}
	return nil
}

// preview prints the plan, and tries its changes of the configuration on a copy.
func (s *story) preview(r template.Rollout, c Cluster) error {
	if args := r.Site.FencingSetup(c); args != nil {
		s.out.say("first: fencing setup %s", args)
	}
	s.printJobs(r)
	if h := r.Handover; h != nil {
		s.out.say("%s", h.Data)
	}
	if !r.Loaded {
		s.out.say("creator: %s; price:", r.Creator)
		s.out.text("price", r.Site.FailoverSummary(c))
	}
	warnings := r.Warnings
	for _, job := range r.Jobs {
		if job.Update == nil {
			continue
		}
		warnings = template.Union(warnings, job.Update.Warnings)
		if job.Update.Active {
			if _, err := job.Update.Apply(clitext.NewDraft(s.draft.Configuration()), s.parser(r.Site)); err != nil {
				return err
			}
		}
	}
	s.warn(warnings)
	return nil
}

func (s *story) printJobs(r template.Rollout) {
	var jobs []string
	for _, job := range r.Jobs {
		jobs = append(jobs, string(job.Task)+" "+job.Node)
	}
	s.out.say("jobs: [%s]", strings.Join(jobs, ", "))
	for _, m := range r.Skipped {
		s.out.say("skipped: %s: %s", m.Node, m.Reason)
	}
}

func (s *story) warn(warnings []string) {
	for _, warning := range slices.Sorted(slices.Values(warnings)) {
		s.out.say("warning: %s", warning)
	}
}

// beforeJobs sets up the fencing, and stores the values unless a job must do that.
func (s *story) beforeJobs(t *Template, r template.Rollout, c Cluster) error {
	if r.Site.FencingSetup(c) != nil {
		s.configure("primitive fence-all stonith:fence_dummy")
	}
	switch {
	case r.Rebuilds, r.Lost && !r.Site.IsStored(c):
		edit, err := r.Site.Rebuilding(c)
		if err != nil {
			return err
		}
		return s.commit(r.Site, edit, c, r.Site.Values.Workload().Stores())
	case !r.Loaded:
		s.store(r.Site, r.Lost)
	case len(c.Stored[t.Names()].Values) == 0 && c.Unchecked() == "":
		latest, err := t.Latest(c)
		s.store(latest, false)
		return err
	}
	return nil
}

func (s *story) store(site Site, isRebuilding bool) {
	stored := catalog.Stored{Values: form.Read(site.Answers.Text), IsRebuilding: isRebuilding}
	s.draft.Replace(site.Names().Store(s.draft.Configuration(), stored))
}

// commit makes an edit, prints what it changes, and stores the site's values.
func (s *story) commit(site Site, edit template.Edit, c Cluster, isRebuilding bool) error {
	before := s.shown()
	skipped, err := edit.Apply(s.draft, s.parser(site))
	if err != nil {
		return err
	}
	s.out.say("commit; skipped: %q", skipped)
	s.out.quote(differences(before, s.shown()))
	s.store(site, isRebuilding)
	return nil
}

func (s *story) parser(site Site) func(string) (*cib.Element, error) {
	return func(text string) (*cib.Element, error) {
		draft := clitext.NewDraft(cib.Empty().Configuration())
		err := draft.Load(site.ExistingResources+"\n"+draftable(site.WithDate(text)), clitext.LoadUpdate)
		return draft.Configuration(), err
	}
}

var errInterrupted = errors.New("interrupted")

func (s *story) runJobs(g Goal, r template.Rollout, here string) error {
	limit, isLimited := s.flags.jobLimit()
	for i, job := range r.Jobs {
		if isLimited && i == limit {
			return errInterrupted
		}
		own := g
		if job.Node != here {
			var err error
			if own, err = g.Bind(find(string(g.Template.Name))); err != nil {
				return err
			}
		}
		if err := s.runJob(own, job); err != nil {
			return fmt.Errorf("on %s: %w", job.Node, err)
		}
	}
	return nil
}

// unfinished begins a line that no story should have, unless it says why.
const unfinished = "UNFINISHED"

// checkSecondRun plans the same command again, which must find nothing to do.
func (s *story) checkSecondRun(t *Template, node string, given form.Answers) {
	t, c, err := s.findSite(node, find(string(t.Name)), given, nil)
	var g Goal
	var r template.Rollout
	if err == nil {
		g, _, err = t.Goal(given, c, nil, today)
	}
	if err == nil {
		r, _, err = s.rollout(g, c)
	}
	if err != nil || r.Jobs != nil || !r.Loaded {
		s.out.say("%s: a second run has %d jobs, and the error %v", unfinished, len(r.Jobs), err)
	}
}

func (s *story) removalMode() template.RemovalMode {
	if s.flags.has("keep-storage") {
		return template.ByMount
	}
	return template.ByCopy
}

func (s *story) remove(t *Template, c Cluster) error {
	if !t.Exists(c) {
		s.out.say("there is nothing to remove: %s", t.Missing(c))
		return nil
	}
	g, err := t.Remembered(c)
	if err == nil {
		_, c, err = s.inspectFor(g, c)
	}
	if err != nil {
		return err
	}
	g, r, err := g.Removals(c, s.removalMode())
	if err != nil {
		return err
	}
	s.printJobs(r)
	s.last = placeOf(r.Site.Answers)
	if err := s.runJobs(g, r, c.Here); err != nil {
		return err
	}
	s.draft.Replace(t.Names().Forget(s.draft.Configuration()))
	return nil
}

// released gives both machines a site as an earlier release has set it up.
func (s *story) released(active, name, answers string) {
	site, err := find(name).SiteOn(inspect.Machine{Answers: answers})
	if err != nil {
		s.t.Fatal(err)
	}
	saved := File{Path: site.Answers.Path, Text: answers}
	s.last = placeOf(saved)
	for _, h := range s.machines {
		for _, f := range site.Rendered.Files {
			s.write(h, f)
		}
		s.write(h, saved)
		s.mark(h, s.last, map[bool]string{true: "data", false: "mirror"}[h.Node == active])
		h.switchUnits("stop and disable apache2 mariadb")
	}
	s.configure(strings.Replace(site.Rendered.Configuration, "TODAY", today, 1))
	s.activate(s.last, active)
}
