package templatecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"systole/crm/api/exit"
	"systole/crm/setup/template"
	"systole/crm/setup/template/lamp"
)

// This file is a machine's side of a command. A job inspects and plans again, because the jobs before it have changed
// the cluster, and then takes only its own machine's steps.

// work carries out an order on this machine.
func (s *session) work(ctx context.Context, o order) error {
	site, err := s.inspectFor(ctx, o.Goal, withoutSearch)
	if err != nil {
		return err
	}
	switch o.Task {
	case template.Remove:
		return s.removeHere(ctx, o)
	case template.Load:
		return s.load(ctx, site, o)
	}
	isPrepared := s.Machine(s.Here).Answers != ""
	isOfSite := slices.Contains(site.Nodes.List(), s.Here) || s.Here == o.Goal.Leader
	if s.template.Loaded(s.Cluster) && isPrepared && isOfSite {
		err := s.update(ctx, o)
		if err != nil || o.OnlyUpdates {
			return err
		}
		if site, err = s.inspectFor(ctx, o.Goal, withoutSearch); err != nil {
			return err
		}
	}
	return s.prepare(ctx, site, o)
}

func (o order) checkConsent(steps ...[]template.Step) error {
	if err := o.Consents.Check(steps...); err != nil {
		return fmt.Errorf("%w\n%w", errStateChanged, err)
	}
	return nil
}

// prepare takes the steps that this machine lacks.
func (s *session) prepare(ctx context.Context, site template.Site, o order) error {
	plan, err := site.Plan(s.Cluster)
	steps := plan.Steps[s.Here]
	if err == nil {
		err = o.checkConsent(steps)
	}
	if err != nil || steps == nil {
		return err
	}
	if archive := archiveOf(steps); archive != "" {
		defer os.RemoveAll(lamp.Staging)
		if err := s.stageNewSite(ctx, site, archive); err != nil {
			return err
		}
	}
	return s.runWork(ctx, template.Work{Before: steps}, nil)
}

// load commits the configuration, and waits until the site has started. For a service, that is the handover.
func (s *session) load(ctx context.Context, site template.Site, o order) error {
	plan, err := site.Plan(s.Cluster)
	switch {
	case err != nil, plan.Loaded: // a site without storage is loaded as soon as its rebuild has begun
		return err
	case !plan.LoadsOn(s.Here):
		return errStateChanged
	}
	var work template.Work
	if plan.Handover != nil {
		work = plan.Handover.Work
	}
	work.Before = slices.Concat(plan.Properties, work.Before)
	if err := o.checkConsent(work.Before); err != nil {
		return err
	}
	err = s.runWork(ctx, work, func() error {
		s.IO.Printf("Loading the configuration, and waiting for the %s to start.\n", s.template.Noun)
		return s.commitSite(ctx, site, plan.Lost)
	})
	if err != nil {
		return err
	}
	err = s.Idle(ctx)
	if err == nil && s.checkRunning(ctx, site, nil) == nil {
		err = s.checkServedFromStorage(ctx, site)
	}
	// A site that starts only after a repair needs its backup too. This comes last, because the first backup removes
	// the check's probe.
	return errors.Join(err, s.scheduleBackup(context.WithoutCancel(ctx), site))
}

func (s *session) removeHere(ctx context.Context, o order) error {
	isLeader := o.Goal.Leader == s.Here
	if !isLeader && s.template.Loaded(s.Cluster) { // this machine must not take the data
		return exit.Errorf(exit.Old, "the resources of the %s still exist; run the command again", s.template.Noun)
	}
	r, err := o.Goal.Removal(s.Cluster, o.RemovalMode)
	if err == nil {
		err = s.runWork(ctx, r.Work, nil)
	}
	if err == nil {
		s.IO.Printf("%s", r.Outcome)
	}
	return err
}
