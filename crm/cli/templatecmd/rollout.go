package templatecmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/cli/clustercmd"
	"systole/crm/service/inspect"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/operation"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
	"systole/resources/plaintext"
)

// This file is the command's side of crm template --apply, --update and --remove. It plans for all machines, shows the
// plan, asks the owner once, and then starts a job on each machine that needs one (job.go).
//
// A site is a service that a template sets up. The goal is the settings that it is to have, and the rollout is the list
// of jobs that gets it there. A site is "loaded" once its resources are in the cluster, and "lost" if they are, but all
// its machines are new, as after a restore.

// apply makes all machines of the site match the given values.
func (s *session) apply(ctx context.Context, given form.Answers) error {
	isInCluster := s.template.Loaded(s.Cluster) || s.template.Lost(s.Cluster)
	if s.task == updateSite && !isInCluster {
		return exit.Errorf(exit.Unsatisfied, "%s to update; to set one up, run %s",
			s.template.Absent(), s.template.Names().Command("--apply"))
	}
	goal, rollout, err := s.planRollout(ctx, given)
	if err != nil {
		return err
	}
	p, err := s.previewRollout(ctx, goal, rollout)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	s.result = p.result()
	s.printPlan(p)
	if s.onlyShows() {
		return s.endPreview()
	}
	if len(rollout.Jobs) > 0 {
		if goal, rollout, err = s.confirm(ctx, goal, rollout, p.question()); err != nil {
			return err
		}
	}
	if err := s.rollOut(ctx, goal, rollout); err != nil {
		return err
	}
	return s.conclude(ctx, rollout)
}

// planRollout chooses the values, inspects the machines for them, and plans.
func (s *session) planRollout(ctx context.Context, given form.Answers) (template.Goal, template.Rollout, error) {
	goal, choices, err := s.template.Goal(given, s.Cluster, s.recordingPrompter(ctx), s.today())
	if err != nil {
		return goal, template.Rollout{}, err
	}
	s.choices = choices
	site, err := goal.Site(s.Cluster)
	if err != nil {
		return goal, template.Rollout{}, err
	}
	var found []verify.Finding
	s.secrets, found, err = verifySite(ctx, s.Call, site.OutputOf(site.Configuration))
	if s.task == printSite {
		s.WarnOfFindings(relevantFindings(s.Cluster, found)) // otherwise the commit prints them
	}
	if err != nil {
		return goal, template.Rollout{}, err
	}
	rollout, err := s.replan(ctx, goal)
	if err != nil {
		s.printValues()
		s.printAnswers()
		return goal, rollout, fmt.Errorf("%w\nnothing was changed", err)
	}
	return goal, rollout, nil
}

func (s *session) today() string { return s.Now().Format(time.DateOnly) }

// replan inspects the machines again, and returns the jobs that they need now.
func (s *session) replan(ctx context.Context, goal template.Goal) (template.Rollout, error) {
	if _, err := s.inspectFor(ctx, goal, inFull); err != nil {
		return template.Rollout{}, err
	}
	return goal.Rollout(s.Cluster)
}

// inFull and withoutSearch are the values for the parameter trim of inspectFor.
func inFull(q inspect.Questions) inspect.Questions { return q }

// withoutSearch leaves out the search for a service's data. It takes seconds, and only the plan's warnings need it.
func withoutSearch(q inspect.Questions) inspect.Questions {
	q.Writes = nil
	return q
}

// inspectFor inspects the machines for all that a goal's plans need, and returns its site.
func (s *session) inspectFor(
	ctx context.Context, goal template.Goal, trim func(inspect.Questions) inspect.Questions,
) (template.Site, error) {
	site, err := goal.Site(s.Cluster)
	if err == nil {
		err = s.inspectCluster(ctx, trim(site.Questions(s.Cluster)))
	}
	if err != nil {
		return site, err
	}
	if site.Directors.Nodes != nil && s.template.Loaded(s.Cluster) {
		s.DirectorStates, _ = directorstate.Ask(ctx, s.client) // if this fails, every real server counts as up
	}
	return goal.Site(s.Cluster) // again, with what the inspection has found
}

// confirm asks the owner, and returns the goal with any risk that was accepted. --yes accepts no risk.
// It fails if the plan has changed while the prompt was waiting.
func (s *session) confirm(
	ctx context.Context, goal template.Goal, rollout template.Rollout, question string,
) (template.Goal, template.Rollout, error) {
	unattended, _ := s.Flags.GetBool("yes")
	isNewSite := !rollout.Loaded && !rollout.Lost
	if risk := rollout.Site.Acceptance; risk.Question != "" && isNewSite {
		if unattended {
			return goal, rollout, exit.Errorf(exit.Unsatisfied, "%s\nnothing was changed", risk.Refusal)
		}
		if err := s.Confirm(ctx, risk.Question+" (y/n)? "); err != nil {
			return goal, rollout, err
		}
		goal.Answers[risk.Variable] = "yes"
		accepted, err := s.replan(ctx, goal) // the machines save that answer too
		if err != nil {
			return goal, rollout, fmt.Errorf("%w\nnothing was changed", err)
		}
		rollout = accepted
	}
	if err := s.Confirm(ctx, question); err != nil || unattended {
		return goal, rollout, err
	}
	current, err := s.checkPlan(ctx, goal, rollout)
	return goal, current, err
}

// checkPlan plans again after a prompt, which may have waited for hours while other operations ran. It fails if the jobs have changed.
func (s *session) checkPlan(ctx context.Context, goal template.Goal, rollout template.Rollout) (template.Rollout, error) {
	current, err := s.replan(ctx, goal)
	if err == nil && !slices.EqualFunc(current.Jobs, rollout.Jobs, template.Job.Equal) {
		err = errStateChanged
	}
	if err != nil {
		return rollout, fmt.Errorf("%w\nnothing was changed", err)
	}
	return current, nil
}

var errStateChanged = exit.Errorf(exit.Old,
	"the state of the machines has changed in the meantime; run the command again")

// rollOut sets up fencing and secrets, which may need a person, stores the settings, and then runs the jobs.
func (s *session) rollOut(ctx context.Context, goal template.Goal, rollout template.Rollout) error {
	if args := rollout.Site.FencingSetup(s.Cluster); args != nil {
		if err := clustercmd.SetUpFencing(ctx, s.Call, args[0], args[1:]); err != nil {
			return err
		}
	}
	asked := len(s.asked)
	err := s.setSecrets(ctx, rollout.Site, s.newSecrets(rollout))
	if err == nil && len(s.asked) > asked {
		_, err = s.checkPlan(ctx, goal, rollout)
	}
	if err != nil {
		return err
	}
	store := operation.Step{Name: "store the values", Do: func(ctx context.Context) error {
		switch {
		case rollout.Rebuilds:
			return s.beginRebuild(ctx, rollout.Site)
		case rollout.Loaded: // the leader stores changed values together with the resources
			return s.importValues(ctx, s.template)
		}
		// The values are stored before the jobs run. After an interruption, the next run could not detect them all
		// again: a disk that has been formatted is no longer found.
		return s.storeValues(ctx, rollout.Site, rollout.Lost)
	}}
	return runSteps(ctx, slices.Insert(s.jobSteps(goal, rollout.Jobs), 0, store)...)
}

// newSecrets returns the secrets that must exist before the jobs, as "RESOURCE PARAMETER". A resource that the site
// has had before may have been deleted or edited, so nobody is asked for its password again.
func (s *session) newSecrets(rollout template.Rollout) []string {
	if !rollout.Loaded {
		createsWordPress := func(j template.Job) bool { return archiveOf(j.Steps) != "" }
		if slices.ContainsFunc(rollout.Jobs, createsWordPress) {
			return append(slices.Clone(s.secrets), lamp.AdminSecret)
		}
		return s.secrets
	}
	latest, _ := s.template.Latest(s.Cluster) // the plan has rendered it
	return slices.DeleteFunc(slices.Clone(s.secrets), func(name string) bool {
		return slices.Contains(latest.IDs("primitive"), secretKey(name).Resource)
	})
}

// conclude checks that the site runs, and says what the command has done.
func (s *session) conclude(ctx context.Context, rollout template.Rollout) error {
	var changedNodes []string
	for _, job := range rollout.Jobs {
		changedNodes = template.Union(changedNodes, []string{job.Node})
	}
	s.IO.Printf("%s\n", outcome(s.template.Noun, changedNodes, rollout.Skipped))
	defer s.printSkipped(rollout.Skipped)
	loads := slices.ContainsFunc(rollout.Jobs, func(j template.Job) bool { return j.Task == template.Load })
	if !rollout.Loaded && !loads {
		return nil
	}
	if err := s.awaitRunning(ctx, rollout, changedNodes); err != nil {
		return err
	}
	hasNewMachine := slices.ContainsFunc(rollout.Jobs, isWithoutUpdate)
	switch {
	case loads:
		allPrepared := rollout.Skipped == nil
		s.printSummary(ctx, rollout.Site, allPrepared)
	case hasNewMachine:
		s.printJoinSummary(ctx, rollout.Site)
	case changedNodes == nil && rollout.Skipped != nil:
		return nil
	case changedNodes == nil:
		s.printDone()
	default:
		s.printUpdateSummary(ctx, rollout)
		return nil
	}
	s.printDrillHint(ctx, rollout.Site)
	return nil
}

// isWithoutUpdate reports whether a job only prepares a machine, or loads the site.
func isWithoutUpdate(j template.Job) bool { return j.Update == nil }

// outcome says on which machines the command has worked. A site is not up to date while one of them is skipped.
func outcome(noun string, changedNodes []string, skipped []template.Skipped) string {
	switch {
	case changedNodes != nil:
		return fmt.Sprintf("The %s was changed on %s.", noun, plaintext.And(changedNodes))
	case skipped != nil:
		return fmt.Sprintf("The %s may not be up to date on all machines; nothing changed.", noun)
	}
	return fmt.Sprintf("The %s is up to date; nothing changed.", noun)
}

// awaitRunning waits for the cluster, and fails unless the site runs, and is served from its storage.
func (s *session) awaitRunning(ctx context.Context, rollout template.Rollout, changedNodes []string) error {
	// Even if nothing was changed, another command may have loaded the site a moment ago.
	if changedNodes != nil || s.checkRunning(ctx, rollout.Site, nil) != nil {
		if err := s.Idle(ctx); err != nil {
			return err
		}
	}
	err := s.checkRunning(ctx, rollout.Site, changedNodes)
	onlyUpdates := changedNodes != nil && !slices.ContainsFunc(rollout.Jobs, isWithoutUpdate)
	if err == nil && !onlyUpdates { // after a mere update this is only a warning, because the site served before
		err = s.checkServedFromStorage(ctx, rollout.Site)
	}
	return err
}

func (s *session) printSkipped(skipped []template.Skipped) {
	for _, m := range skipped {
		s.Warn("%s is left for the next run: %s\nthen run %s",
			m.Node, m.Reason, s.template.Names().Command("--"+string(s.task)))
	}
}

// remove takes the site out of the cluster, on all machines that can be reached.
func (s *session) remove(ctx context.Context, given form.Answers) error {
	delete(given, template.NameVariable)
	if len(given) > 0 {
		return exit.Errorf(exit.Usage, "--remove takes no variable but name=NAME")
	}
	s.result = result{Site: s.template.Names().Key()}
	if !s.template.Exists(s.Cluster) {
		s.IO.Printf("There is nothing to remove: %s; nothing changed.\n", s.template.Missing(s.Cluster))
		return nil
	}
	goal, rollout, err := s.planRemoval(ctx)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	p := preview{Rollout: rollout, siteKey: s.result.Site, isRemoval: true}
	s.result = p.result()
	s.printPlan(p)
	if s.onlyShows() {
		return s.endPreview()
	}
	if err := s.Confirm(ctx, p.question()); err != nil {
		return err
	}
	_, current, err := s.planRemoval(ctx) // the prompt may have waited for hours
	if err != nil || !slices.EqualFunc(current.Jobs, rollout.Jobs, template.Job.Equal) {
		return fmt.Errorf("%w\nnothing was changed", errStateChanged)
	}
	forget := operation.Step{Name: "forget the values", Do: s.forgetValues}
	if err := runSteps(ctx, append(s.jobSteps(goal, rollout.Jobs), forget)...); err != nil {
		return err
	}
	s.IO.Printf("The %s is removed from the cluster. No data was erased.\n", s.template.Noun)
	s.printSkipped(rollout.Skipped)
	return nil
}

func (s *session) planRemoval(ctx context.Context) (template.Goal, template.Rollout, error) {
	goal, err := s.template.Remembered(s.Cluster)
	if err == nil {
		_, err = s.inspectFor(ctx, goal, withoutSearch)
	}
	if err != nil {
		return goal, template.Rollout{}, err
	}
	return goal.Removals(s.Cluster, s.removalMode())
}

func (s *session) removalMode() template.RemovalMode {
	if keep, _ := s.Flags.GetBool("keep-storage"); keep {
		return template.ByMount
	}
	return template.ByCopy
}
