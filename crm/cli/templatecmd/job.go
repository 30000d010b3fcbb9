package templatecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"systole/crm/api/exit"
	"systole/crm/service/operation"
	"systole/crm/setup/template"
	"systole/crm/setup/template/lamp"
)

// This file is a machine's side of crm template. The command plans for all machines of a site (a service that a
// template sets up), asks the owner once, and then starts a job on each machine, with an [order] (rollout.go,
// remote.go). The leader is the one machine whose job also changes what all of them share, such as the resources.
//
// A job does not get its steps in the order. It inspects the machines and plans again, because the jobs before it have
// changed the cluster, and then takes only its own machine's steps. Its plan may thus differ from the one that the
// owner has seen. So it formats no disk, and copies no data, unless the confirmed plan had that very step.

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
	return s.updateAndPrepare(ctx, site, o)
}

// updateAndPrepare updates this machine if it belongs to the running site, and then takes any steps of preparation that
// it lacks.
func (s *session) updateAndPrepare(ctx context.Context, site template.Site, o order) error {
	isPrepared := s.Machine(s.Here).Answers != "" // a prepared machine has saved the site's settings
	isOfSite := slices.Contains(site.Nodes.List(), s.Here) || s.Here == o.Goal.Leader
	if s.template.Loaded(s.Cluster) && isPrepared && isOfSite {
		err := s.update(ctx, o)
		if err != nil || o.OnlyUpdates {
			return err
		}
		if site, err = s.inspectFor(ctx, o.Goal, withoutSearch); err != nil { // the update has changed the machine
			return err
		}
	}
	return s.prepare(ctx, site, o)
}

// checkConsent fails if one of the steps formats or copies, and the owner has not confirmed it.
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
	if archive := archiveOf(steps); archive != "" { // the steps create a new WordPress site from it
		defer os.RemoveAll(lamp.Staging)
		if err := s.stageNewSite(ctx, site, archive); err != nil {
			return err
		}
	}
	return s.runWork(ctx, template.Work{Before: steps})
}

// load commits the configuration, and waits until the site has started. For a service that is already running
// outside the cluster, that is the handover to the cluster.
func (s *session) load(ctx context.Context, site template.Site, o order) error {
	plan, err := site.Plan(s.Cluster)
	switch {
	case err != nil:
		return err
	case plan.Loaded: // a site without storage is loaded as soon as its rebuild has begun
		return nil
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
	err = s.runWork(ctx, work, operation.Step{Name: "load the configuration", Do: func(ctx context.Context) error {
		s.IO.Printf("Loading the configuration, and waiting for the %s to start.\n", s.template.Noun)
		return s.commitSite(ctx, site, plan.Lost)
	}})
	if err != nil {
		return err
	}
	err = s.Idle(ctx)
	if err == nil && s.checkRunning(ctx, site, nil) == nil {
		err = s.checkServedFromStorage(ctx, site)
	}
	// The backup is scheduled even after an error, because the site may start once it is repaired. This comes last,
	// because the first backup removes the file that checkServedFromStorage requests.
	return errors.Join(err, s.scheduleBackup(context.WithoutCancel(ctx), site))
}

// removeHere takes this machine out of the site. The leader goes first, and deletes the resources from the cluster.
func (s *session) removeHere(ctx context.Context, o order) error {
	isLeader := o.Goal.Leader == s.Here
	if !isLeader && s.template.Loaded(s.Cluster) { // the cluster may still be using the data
		return exit.Errorf(exit.Old, "the resources of the %s still exist; run the command again", s.template.Noun)
	}
	r, err := o.Goal.Removal(s.Cluster, o.RemovalMode)
	if err == nil {
		err = s.runWork(ctx, r.Work)
	}
	if err == nil {
		s.IO.Printf("%s", r.Outcome)
	}
	return err
}
