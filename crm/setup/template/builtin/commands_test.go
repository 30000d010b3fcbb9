package builtin

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/clitext"
	"systole/crm/control/catalog"
	"systole/crm/exit"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/examples"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
	"systole/crm/status"
)

// This file runs the commands of a story. It calls the templates in the order in which crm template does.

func checksum(text string) string { return inspect.Checksum(text)[:6] }

func (s *story) command(node, name string, args []string) error {
	option := func(name string) bool { return slices.Contains(args, "--"+name) }
	if i := slices.IndexFunc(examples.All, func(e *examples.Example) bool { return e.Name == name }); i >= 0 {
		s.show(examples.All[i].Short, examples.All[i].Variables())
		return nil
	}
	t := find(name)
	if option("show") {
		s.show(t.Short, t.Variables())
		return nil
	}
	answers, err := parse(t, slices.DeleteFunc(slices.Clone(args), func(a string) bool { return a[0] == '-' }))
	if err != nil {
		return err
	}
	if option("paper") {
		return s.onPaper(t, answers)
	}
	var question form.Prompter
	if option("asks") {
		question = s.ask
	}
	c := s.snapshot(node, t.Questions())
	if option("update") || option("remove") {
		if err := t.CheckExists(c, answers); err != nil {
			return err
		}
	}
	reinspect := func(q inspect.Questions) (Cluster, error) { return s.snapshot(node, q), nil }
	if t, err = t.ForSite(answers, c, question, reinspect); err != nil {
		return err
	}
	c = s.snapshot(node, t.Questions())
	switch {
	case option("update") && t.Updatable(c, answers):
		return s.update(t, c, answers)
	case option("remove") && option("keep-storage"):
		return s.remove(t, c, template.ByMount)
	case option("remove"):
		return s.remove(t, c, template.ByCopy)
	}
	return s.apply(t, c, answers, question)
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

func (s *story) apply(t *Template, c Cluster, answers form.Answers, question form.Prompter) error {
	choices, err := t.Choose(answers, c, question)
	if err != nil {
		return err
	}
	var values strings.Builder
	for _, choice := range choices {
		values.WriteString(choice.Name + "=" + choice.Value + " (" + choice.Origin + ")\n")
	}
	s.out.say("values:")
	s.out.text("values on "+c.Here, values.String())
	site, err := t.Render(answers, c, today)
	if err != nil {
		return err
	}
	s.last = placeOf(site.Answers)
	c = s.snapshot(c.Here, site.Questions(c))
	plan, err := site.Plan(c)
	if err != nil {
		return err
	}
	s.printPlan(site, plan, c)
	if site.FencingSetup(c) != nil {
		s.configure("primitive fence-all stonith:fence_dummy")
	}
	s.carryOut(s.machine(c.Here), s.last, plan.Steps[c.Here]...)
	c = s.snapshot(c.Here, site.Questions(c))
	if plan, err = site.Plan(c); err != nil {
		return err
	}
	if plan.LoadsOn(c.Here) {
		s.load(site, plan, c)
	}
	somewhere, here := site.RequiredResources(c.Here)
	s.out.say("pending: %s; awaited: %s, here %s", plan.Pending(), somewhere, here)
	return nil
}

func (s *story) printPlan(site Site, plan Plan, c Cluster) {
	if args := site.FencingSetup(c); args != nil {
		s.out.say("first: fencing setup %s", args)
	}
	for _, node := range slices.Sorted(maps.Keys(plan.Steps)) {
		if node == c.Here {
			s.out.steps("to do on "+node, plan.Steps[node])
		} else {
			s.out.say("to do on %s: %d steps", node, len(plan.Steps[node]))
		}
	}
	if h := plan.Handover; h != nil {
		s.out.say("%s", h.Data)
	}
	if !plan.Loaded {
		s.out.say("creator: %s; price:", plan.Creator)
		s.out.text("price", site.FailoverSummary(c))
		s.warn(site.Warnings(c))
	}
}

func (s *story) warn(warnings []string) {
	for _, warning := range slices.Sorted(slices.Values(warnings)) {
		s.out.say("warning: %s", warning)
	}
}

func (s *story) load(site Site, plan Plan, c Cluster) {
	var work Work
	if plan.Handover != nil {
		work = plan.Handover.Work
	}
	work.Before = slices.Concat(plan.Properties, work.Before)
	s.work(c.Here, work, func() {
		s.out.say("load on %s:", site.Members())
		s.out.text("site.crm", site.Script())
		if risk := site.Acceptance; risk.Question != "" {
			s.out.say("with --yes: %s", risk.Refusal)
			s.out.say("after a yes at the prompt:")
			s.out.text("site.crm", site.WithDate(risk.Configuration))
		}
		s.out.quote(site.Assumed)
		s.configure(site.Script())
		s.activate(s.last, plan.Creator)
		s.checkCatalog(site)
	})
	generated := slices.DeleteFunc([]string{"wordpress db_password", "wordpress admin_password", "db test_passwd"},
		func(secret string) bool { return !slices.Contains(site.Secrets, secret) })
	s.out.say("generated: %q", generated)
	s.out.quote(site.Serving + "\n" + site.Afterwards)
}

// checkCatalog holds the names in the texts against those by which the daemon knows a site.
func (s *story) checkCatalog(site Site) {
	var known []string
	for _, service := range catalog.Read(status.Unpack(s.root(), time.Time{})) {
		for _, part := range service.Parts {
			for _, r := range part.Primitives {
				if service.Site == site.Names() {
					known = append(known, r.BaseID)
				}
			}
		}
	}
	for _, id := range template.Without(site.IDs("primitive"), known) {
		if !strings.HasPrefix(id, "fence-") {
			s.t.Errorf("the daemon does not count %s as a part of %s", id, site.Names().Key())
		}
	}
}

func (s *story) work(node string, w Work, commit func()) {
	s.out.steps("before", w.Before)
	s.out.steps("after an error", w.Undo)
	s.carryOut(s.machine(node), s.last, w.Before...)
	commit()
	s.out.steps("after", w.After)
	s.carryOut(s.machine(node), s.last, w.After...)
}

func (s *story) update(t *Template, c Cluster, changes form.Answers) error {
	u, err := t.Update(c, changes, today)
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), ", only ") // the list grows
		return exit.Errorf(exit.Of(err), "%s", reason)
	}
	s.last = placeOf(u.To.Answers)
	if !u.Done() {
		c = s.snapshot(c.Here, u.To.Questions(c))
		if err := s.updateHere(u, c); err != nil {
			return err
		}
	}
	s.warn(u.To.VoteWarnings(c))
	s.out.say("next: %q; to be applied on: %s", u.Next, u.UnpreparedNodes(c))
	if u.NextIsOlder {
		s.out.say("it must be upgraded first")
	}
	return nil
}

func (s *story) updateHere(u Update, c Cluster) error {
	here := s.machine(c.Here)
	plan, err := u.Plan(c)
	if err != nil {
		return err
	}
	revisions, _ := u.Revisions(here.read)
	if change, isWebSite := lamp.ChangeOf(u, c); isWebSite {
		if err := change.CheckRoot(revisions); err != nil {
			return err
		}
		if conversion, converts := change.Conversion(); converts {
			s.out.say("first: %s", conversion)
		}
	}
	s.warn(plan.Warnings)
	for _, r := range revisions {
		s.out.say("revise %s; check: %q; skipped: %q", r.Path, r.Check, r.Skipped)
		s.out.text("revise "+r.Path+checksum(r.After), differences(r.Before, r.After))
		s.write(here, File{Path: r.Path, Text: r.After})
	}
	s.work(c.Here, plan.Work, func() {
		if u.Active {
			err = s.merge(u, plan)
		}
	})
	if err != nil {
		return err
	}
	s.out.text("afterwards", plan.Afterwards)
	s.out.steps("last", []Step{u.Finish()})
	s.carryOut(here, s.last, u.Finish())
	return nil
}

func (s *story) merge(u Update, plan template.UpdatePlan) error {
	parsed := func(script string) *cib.Element {
		draft := clitext.NewDraft(cib.Empty().Configuration())
		if err := draft.Load(draftable(u.To.WithDate(script)), clitext.LoadUpdate); err != nil {
			s.t.Fatal(err)
		}
		return draft.Configuration()
	}
	before := s.shown()
	merged, skipped, err := plan.Merge(parsed(plan.Base), s.draft.Configuration(), parsed(plan.Wanted))
	if err != nil {
		return err
	}
	s.draft.Replace(merged)
	for _, node := range u.NewNodeStatements() {
		s.configure("node " + strings.Join(node.Args(), " "))
	}
	s.out.say("commit; skipped: %q", skipped)
	s.out.quote(differences(before, s.shown()))
	return nil
}

func (s *story) remove(t *Template, c Cluster, by template.RemovalMode) error {
	site, err := t.SiteToRemove(c)
	if err != nil {
		return err
	}
	s.last = placeOf(site.Answers)
	r, err := site.Removal(s.snapshot(c.Here, site.Questions(c)), by)
	if err != nil {
		return err
	}
	s.work(c.Here, r.Work, func() {})
	s.out.quote(r.Outcome)
	s.out.say("next: %q", r.Next)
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
