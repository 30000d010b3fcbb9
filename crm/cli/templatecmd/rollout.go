package templatecmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/admin/verify"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/clustercmd"
	"systole/crm/service/inspect"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
	"systole/resources/plaintext"
)

// This file is the command's side of --apply and --update: it plans for all machines, asks once, and starts their jobs.

// apply makes all machines of the site match the given values.
func (s *session) apply(ctx context.Context, given form.Answers) error {
	if !s.template.Loaded(s.Cluster) && !s.template.Lost(s.Cluster) && s.task == updateSite {
		return exit.Errorf(exit.Unsatisfied, "%s to update; to set one up, run %s",
			s.template.Absent(), s.template.Names().Command("--apply"))
	}
	goal, r, err := s.planRollout(ctx, given)
	if err != nil {
		return err
	}
	p, err := s.previewRollout(ctx, goal, r)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	s.result = p.result()
	s.printPlan(p)
	if s.onlyShows() {
		return s.endPreview()
	}
	if len(r.Jobs) > 0 {
		if goal, r, err = s.confirm(ctx, goal, r, p.question()); err != nil {
			return err
		}
	}
	if err := s.rollOut(ctx, goal, r); err != nil {
		return err
	}
	return s.conclude(api.OutlastingReloads(ctx), r)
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
	if s.secrets, found, err = verifySite(ctx, s.Call, site.OutputOf(site.Configuration)); s.task == printSite {
		s.WarnOfFindings(relevantFindings(s.Cluster, found)) // otherwise the commit prints them
	}
	if err != nil {
		return goal, template.Rollout{}, err
	}
	r, err := s.replan(ctx, goal)
	if err != nil {
		s.printValues()
		s.printAnswers()
		return goal, r, fmt.Errorf("%w\nnothing was changed", err)
	}
	return goal, r, nil
}

func (s *session) today() string { return s.Now().Format(time.DateOnly) }

func (s *session) replan(ctx context.Context, goal template.Goal) (template.Rollout, error) {
	if _, err := s.inspectFor(ctx, goal, inFull); err != nil {
		return template.Rollout{}, err
	}
	return goal.Rollout(s.Cluster)
}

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
	return goal.Site(s.Cluster)
}

// confirm asks the owner, and returns the goal with any risk that was accepted. --yes accepts none.
func (s *session) confirm(
	ctx context.Context, goal template.Goal, r template.Rollout, question string,
) (template.Goal, template.Rollout, error) {
	unattended, _ := s.Flags.GetBool("yes")
	if risk := r.Site.Acceptance; risk.Question != "" && !r.Loaded && !r.Lost {
		if unattended {
			return goal, r, exit.Errorf(exit.Unsatisfied, "%s\nnothing was changed", risk.Refusal)
		}
		if err := s.Confirm(ctx, risk.Question+" (y/n)? "); err != nil {
			return goal, r, err
		}
		goal.Answers[risk.Variable] = "yes"
		accepted, err := s.replan(ctx, goal) // the machines save that answer too
		if err != nil {
			return goal, r, fmt.Errorf("%w\nnothing was changed", err)
		}
		r = accepted
	}
	if err := s.Confirm(ctx, question); err != nil || unattended {
		return goal, r, err
	}
	current, err := s.replan(ctx, goal) // the prompt may have waited for hours
	if err == nil && !slices.EqualFunc(current.Jobs, r.Jobs, template.Job.Equal) {
		err = errStateChanged
	}
	if err != nil {
		return goal, r, fmt.Errorf("%w\nnothing was changed", err)
	}
	return goal, current, nil
}

var errStateChanged = exit.Errorf(exit.Old, "the state of the machines has changed in the meantime; run the command again")

// rollOut does what needs a person or must come first, and then has each machine do its job.
func (s *session) rollOut(ctx context.Context, goal template.Goal, r template.Rollout) error {
	if args := r.Site.FencingSetup(s.Cluster); args != nil {
		if err := clustercmd.SetUpFencing(ctx, s.Call, args[0], args[1:]); err != nil {
			return err
		}
	}
	if err := s.setSecrets(ctx, r.Site, s.newSecrets(r)); err != nil {
		return err
	}
	var err error
	switch {
	case r.Rebuilds:
		err = s.beginRebuild(ctx, r.Site)
	case r.Loaded: // the leader stores changed values together with the resources
		err = s.takeIn(ctx, s.template)
	default: // so that the next run can finish this one: it could not detect a disk that has been formatted
		err = s.storeValues(ctx, r.Site, r.Lost)
	}
	if err != nil {
		return err
	}
	return s.runJobs(ctx, goal, r.Jobs)
}

// newSecrets returns the secrets that must exist before the jobs, as "RESOURCE PARAMETER". A resource that the site
// has had before may have been deleted or edited, so nobody is asked for its password again.
func (s *session) newSecrets(r template.Rollout) []string {
	if !r.Loaded {
		createsWordPress := func(j template.Job) bool { return archiveOf(j.Steps) != "" }
		if slices.ContainsFunc(r.Jobs, createsWordPress) {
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
func (s *session) conclude(ctx context.Context, r template.Rollout) error {
	var worked []string
	for _, job := range r.Jobs {
		worked = template.Union(worked, []string{job.Node})
	}
	s.IO.Printf("%s\n", outcome(s.template.Noun, worked, r.Skipped))
	defer s.printSkipped(r.Skipped)
	loads := slices.ContainsFunc(r.Jobs, func(j template.Job) bool { return j.Task == template.Load })
	if !r.Loaded && !loads {
		return nil
	}
	if err := s.awaitRunning(ctx, r, worked); err != nil {
		return err
	}
	hasNewMachine := slices.ContainsFunc(r.Jobs, func(j template.Job) bool { return j.Update == nil })
	switch {
	case loads:
		s.printSummary(ctx, r.Site, r.Skipped == nil)
	case hasNewMachine:
		s.printJoinSummary(ctx, r.Site)
	case worked == nil && r.Skipped != nil:
		return nil
	case worked == nil:
		s.printDone()
	default:
		s.printUpdateSummary(ctx, r)
		return nil
	}
	s.printDrillHint(ctx, r.Site)
	return nil
}

// outcome says on which machines the command has worked. A site is not up to date while one of them is skipped.
func outcome(noun string, worked []string, skipped []template.Skipped) string {
	switch {
	case worked != nil:
		return fmt.Sprintf("The %s was changed on %s.", noun, plaintext.And(worked))
	case skipped != nil:
		return fmt.Sprintf("Nothing changed, but the %s may not be up to date on all machines.", noun)
	}
	return fmt.Sprintf("The %s is up to date; nothing changed.", noun)
}

// awaitRunning waits for the cluster, and fails unless the site runs, and is served from its storage.
func (s *session) awaitRunning(ctx context.Context, r template.Rollout, worked []string) error {
	if worked != nil || s.checkRunning(ctx, r.Site, nil) != nil { // another command may have loaded it a moment ago
		if err := s.Idle(ctx); err != nil {
			return err
		}
	}
	err := s.checkRunning(ctx, r.Site, worked)
	onlyUpdates := worked != nil && !slices.ContainsFunc(r.Jobs, func(j template.Job) bool { return j.Update == nil })
	if err == nil && !onlyUpdates { // an update only warns of that, because the site served before
		err = s.checkServedFromStorage(ctx, r.Site)
	}
	return err
}

func (s *session) printSkipped(skipped []template.Skipped) {
	for _, m := range skipped {
		s.Warn("%s is left for the next run: %s\nthen run %s", m.Node, m.Reason, s.template.Names().Command("--"+string(s.task)))
	}
}

// remove takes the site out of the cluster, on all machines that can be reached.
func (s *session) remove(ctx context.Context, given form.Answers) error {
	if delete(given, template.NameVariable); len(given) > 0 {
		return exit.Errorf(exit.Usage, "--remove takes no variable but name=NAME")
	}
	s.result = result{Site: s.template.Names().Key()}
	if !s.template.Exists(s.Cluster) {
		s.IO.Printf("There is nothing to remove: %s; nothing changed.\n", s.template.Missing(s.Cluster))
		return nil
	}
	goal, r, err := s.planRemoval(ctx)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	p := preview{Rollout: r, key: s.result.Site, forgets: true}
	s.result = p.result()
	s.printPlan(p)
	if s.onlyShows() {
		return s.endPreview()
	}
	if err := s.Confirm(ctx, p.question()); err != nil {
		return err
	}
	if _, current, err := s.planRemoval(ctx); err != nil || !slices.EqualFunc(current.Jobs, r.Jobs, template.Job.Equal) {
		return fmt.Errorf("%w\nnothing was changed", errStateChanged)
	}
	if err := s.runJobs(ctx, goal, r.Jobs); err != nil {
		return err
	}
	if err := s.forgetValues(ctx); err != nil {
		return err
	}
	s.IO.Printf("The %s is removed from the cluster. No data was erased.\n", s.template.Noun)
	s.printSkipped(r.Skipped)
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
