package builtin

import (
	"errors"
	"slices"
	"strings"
	"time"

	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/setup/template"
	"systole/crm/setup/template/lamp"
)

// This file runs a machine's job in a story. As in crm template, it plans again, and takes only its own steps.

var errStateChanged = errors.New("the state of the machines has changed")

func (s *story) runJob(g Goal, job template.Job) error {
	site, c, err := s.inspectFor(g, s.snapshot(job.Node, g.Template.Questions(Cluster{})))
	if err != nil {
		return err
	}
	s.out.say("%s on %s", job.Task, job.Node)
	switch job.Task {
	case template.Remove:
		return s.removeHere(g, c)
	case template.Load:
		return s.load(site, c, job)
	}
	isOfSite := slices.Contains(site.Nodes.List(), c.Here) || c.Here == g.Leader
	if g.Template.Loaded(c) && c.Machine(c.Here).Answers != "" && isOfSite {
		if err := s.update(g, c, job); err != nil || job.OnlyUpdates {
			return err
		}
		if site, c, err = s.inspectFor(g, c); err != nil {
			return err
		}
	}
	plan, err := site.Plan(c)
	if err == nil {
		err = job.Consents().Check(plan.Steps[c.Here])
	}
	if err == nil {
		s.out.steps("prepare", plan.Steps[c.Here])
		s.carryOut(s.machine(c.Here), s.last, plan.Steps[c.Here]...)
	}
	return err
}

func (s *story) load(site Site, c Cluster, job template.Job) error {
	plan, err := site.Plan(c)
	switch {
	case err != nil, plan.Loaded:
		return err
	case !plan.LoadsOn(c.Here):
		return errStateChanged
	}
	var work Work
	if plan.Handover != nil {
		work = plan.Handover.Work
	}
	work.Before = slices.Concat(plan.Properties, work.Before)
	if err := job.Consents().Check(work.Before); err != nil {
		return err
	}
	err = s.work(c.Here, work, func() error {
		defer s.activate(s.last, plan.Creator)
		if plan.Lost {
			return s.commit(site, template.Edit{Nodes: site.Statements("node")}, c, false)
		}
		s.out.say("load on %s:", site.Members())
		s.out.text("site.crm", site.Script())
		s.out.quote(site.ExistingResources)
		s.configure(site.Script())
		s.store(site, false)
		s.checkCatalog(site)
		return nil
	})
	generated := slices.DeleteFunc([]string{"wordpress db_password", "wordpress admin_password", "db test_passwd"},
		func(secret string) bool { return !slices.Contains(site.Secrets, secret) })
	s.out.say("generated: %q; awaited: %s", generated, site.RequiredResources(""))
	for _, node := range site.ExtraNodes() {
		s.out.say("awaited on %s: %s", node, site.RequiredResources(node))
	}
	s.out.quote(site.SuccessMessage + "\n" + site.Afterwards)
	return err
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

func (s *story) work(node string, w Work, commit func() error) error {
	s.out.steps("before", w.Before)
	s.out.steps("after an error", w.Undo)
	if !s.carryOut(s.machine(node), s.last, w.Before...) {
		return errInterrupted
	}
	if err := commit(); err != nil {
		return err
	}
	s.out.steps("after", w.After)
	if !s.carryOut(s.machine(node), s.last, w.After...) {
		return errInterrupted
	}
	return nil
}

func (s *story) update(g Goal, c Cluster, job template.Job) error {
	u, err := g.Update(c)
	switch {
	case err != nil, u.Done():
		return err
	case u.AwaitsLeader:
		return errStateChanged
	}
	plan, err := u.Plan(c)
	if err == nil {
		err = job.Consents().Check(plan.Before, plan.After)
	}
	if err == nil {
		err = s.revise(u, c)
	}
	if err != nil {
		return err
	}
	err = s.work(c.Here, plan.Work, func() error {
		if !u.Active {
			return nil
		}
		return s.commit(u.To, plan.Edit, c, false)
	})
	if err != nil {
		return err
	}
	s.out.text("afterwards", plan.Afterwards)
	s.out.steps("last", []Step{u.Finish()})
	s.carryOut(s.machine(c.Here), s.last, u.Finish())
	return nil
}

func (s *story) revise(u Update, c Cluster) error {
	here := s.machine(c.Here)
	revisions, _ := u.Revisions(here.read)
	if change, isWebSite := lamp.ChangeOf(u, c); isWebSite {
		if err := change.CheckRoot(revisions); err != nil {
			return err
		}
		if conversion, converts := change.Conversion(); converts {
			s.out.say("first: %s", conversion)
		}
	}
	for _, r := range revisions {
		s.out.say("revise %s; check: %q; skipped: %q", r.Path, r.Check, r.Skipped)
		s.out.text("revise "+r.Path+checksum(r.After), differences(r.Before, r.After))
		s.write(here, File{Path: r.Path, Text: r.After})
	}
	return nil
}

func (s *story) removeHere(g Goal, c Cluster) error {
	if g.Leader != c.Here && g.Template.Loaded(c) {
		return errStateChanged
	}
	r, err := g.Removal(c, s.removalMode())
	if err == nil {
		err = s.work(c.Here, r.Work, func() error { return nil })
		s.out.quote(r.Outcome)
	}
	return err
}
