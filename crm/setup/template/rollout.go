package template

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/api/exit"
	"systole/crm/control/catalog"
)

// This file plans one crm template command for all machines of a site: which of them get a job, and in which order. It
// only computes, and changes nothing. Two machines have a special role:
//
//   - The creator of a new site makes its passwords and data, which the others copy.
//   - The leader of a loaded site (one whose resources are in the cluster) is its active machine. It changes what all
//     machines share, so it is updated first.

// Rollout is all that makes a site match a [Goal].
type Rollout struct {
	Site Site
	Plan
	Jobs []Job // in the order in which they run
	// Skipped are the machines that may need a job, and cannot get one now.
	Skipped  []Skipped
	Warnings []string
	// Rebuilds is true if the site is [Plan.Lost], and the CIB must first get the values of the new machines.
	Rebuilds bool
}

// Task is what a job does on its machine.
type Task string

const (
	Match  Task = "match"  // update the machine, and then prepare it, as far as it needs that
	Load   Task = "load"   // load the configuration, with the handover of a service
	Remove Task = "remove" // take the machine out of the site
)

// Job is the work of one machine.
type Job struct {
	Node string
	Task Task
	// Update is nil unless the machine's record (its copy of the site's values) differs from the goal.
	Update *PlannedUpdate
	// Steps run after the update.
	Steps []Step
	// OnlyUpdates is true if the machine lacks nothing else, so that it need not be inspected again after its update.
	OnlyUpdates bool
}

// Skipped is a machine that a command leaves for the next one.
type Skipped struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// Rollout plans for all machines. c must have been inspected with the [Site.Questions] of [Goal.Site].
func (g Goal) Rollout(c Cluster) (r Rollout, err error) {
	if r.Site, err = g.Site(c); err != nil {
		return Rollout{}, err
	}
	updates := map[string]*PlannedUpdate{}
	if g.Template.Loaded(c) {
		if err := r.planUpdates(g, c, updates); err != nil {
			return Rollout{}, err
		}
	}
	if r.Plan, err = r.Site.Plan(c); err != nil {
		return Rollout{}, err
	}
	r.Rebuilds = g.Template.Lost(c) && !c.Stored[r.Site.Names()].IsRebuilding
	r.Warnings = r.Site.rolloutWarnings(c, r.Rebuilds)
	beforeLoad, afterLoad := r.machineJobs(g, c, updates)
	r.Jobs = slices.Concat(beforeLoad, r.loadJob(c), afterLoad)
	if !r.Loaded && r.isSkipped(r.Creator) && len(r.Jobs) == 0 {
		return Rollout{}, exit.Errorf(exit.Unsatisfied, "%s must begin, but %s", r.Creator, c.Blocker(r.Creator))
	}
	return r, nil
}

// machineJobs returns the job of each machine that needs one, and records those that must be skipped.
func (r *Rollout) machineJobs(g Goal, c Cluster, updates map[string]*PlannedUpdate) (beforeLoad, afterLoad []Job) {
	// The leader or the creator comes first, and then the other machines. Only one of those two is set.
	nodes := distinct([]string{g.Leader, r.Creator}, r.Site.Members(), slices.Sorted(maps.Keys(r.Steps)))
	for _, node := range Without(nodes, []string{""}) {
		job := Job{Node: node, Task: Match, Update: updates[node], Steps: r.Steps[node]}
		if job.Update != nil {
			job.OnlyUpdates = job.Steps == nil
			job.Steps = slices.DeleteFunc(slices.Clone(job.Steps), job.Update.takes) // no step is taken twice
		}
		isNeeded := job.Update != nil || job.Steps != nil
		mayBeNeeded := isNeeded || c.Machine(node).Error != "" // a machine that was not inspected may need anything
		// The handover of a running service waits only for some machines.
		mayComeAfterLoad := r.Handover != nil && node != r.Creator && !slices.Contains(r.Handover.Awaits, node)
		switch {
		case mayBeNeeded && c.Blocker(node) != "":
			r.skip(node, c.Blocker(node))
		case !isNeeded: // it is up to date
		case mayComeAfterLoad:
			afterLoad = append(afterLoad, job)
		default:
			beforeLoad = append(beforeLoad, job)
		}
	}
	return beforeLoad, afterLoad
}

// planUpdates fills in the update of each prepared machine that needs one.
func (r *Rollout) planUpdates(g Goal, c Cluster, updates map[string]*PlannedUpdate) error {
	latest, err := g.Template.Latest(c)
	if err != nil {
		return err
	}
	// leaderBlocker says why no job can run on the active machine; "" if one can.
	leaderBlocker := fmt.Sprintf("the %s runs on no machine; start it, or see crm explain %s",
		r.Site.Noun(), r.Site.Names().Group())
	if g.Leader != "" {
		leaderBlocker = c.Blocker(g.Leader)
	}
	if leaderBlocker != "" && latest.Answers != r.Site.Answers {
		return exit.Errorf(exit.Unsatisfied, "the values can change only on the active machine, but %s", leaderBlocker)
	}
	for _, node := range distinct([]string{g.Leader}, r.Site.Nodes.List()) {
		if isPrepared := c.Machine(node).Answers != ""; !isPrepared {
			continue
		}
		u, err := g.Update(c.On(node))
		switch {
		case err != nil:
			return err
		case u.Done(): // it is up to date
		case c.Blocker(node) != "":
			r.skip(node, c.Blocker(node))
		case u.AwaitsLeader && leaderBlocker != "":
			r.skip(node, "it is updated after the active machine, but "+leaderBlocker)
		default:
			plan, err := u.Plan(c.On(node))
			if err != nil {
				return err
			}
			updates[node] = &PlannedUpdate{u, plan}
		}
	}
	return nil
}

// loadJob returns the job that loads the configuration, unless the site is loaded or waits for a skipped machine.
func (r Rollout) loadJob(c Cluster) []Job {
	job := Job{Node: r.Creator, Task: Load, Steps: r.Properties}
	awaited := slices.Collect(maps.Keys(r.Steps)) // the machines that must be prepared first
	switch {
	case r.Handover != nil:
		job.Steps = slices.Concat(job.Steps, r.Handover.Before)
		awaited = append([]string{r.Creator}, r.Handover.Awaits...)
	case slices.Contains(r.Site.Nodes.List(), c.Here):
		job.Node = c.Here
	}
	if r.Loaded || c.Blocker(job.Node) != "" || slices.ContainsFunc(awaited, r.isSkipped) {
		return nil
	}
	return []Job{job}
}

func (r *Rollout) skip(node, reason string) {
	if !r.isSkipped(node) {
		r.Skipped = append(r.Skipped, Skipped{node, reason})
	}
}

func (r Rollout) isSkipped(node string) bool {
	return slices.ContainsFunc(r.Skipped, func(s Skipped) bool { return s.Node == node })
}

// rolloutWarnings returns what the owner should know before confirming the plan. rebuilds is [Rollout.Rebuilds].
func (s Site) rolloutWarnings(c Cluster, rebuilds bool) []string {
	if !s.Template.Loaded(c) {
		warnings := s.Warnings(c)
		if rebuilds && c.HasFenceDevices && s.Fencing.Way != ByIPMI {
			warnings = append(warnings, "the fence devices are those of the lost machines; "+
				"run crm cluster fencing setup")
		}
		return warnings
	}
	warnings := s.VoteWarnings(c)
	latest, _ := s.Template.Latest(c) // the caller has rendered it
	id := s.Names().ID(catalog.VIP)
	actual := c.VirtualIPs[id]
	wasEditedByHand := actual.IsValid() && actual != latest.Address && actual != s.Address
	if wasEditedByHand {
		const edited = "your edit is kept: the resource %s has the address %s, and not %s; specify address=%[2]s"
		warnings = append(warnings, fmt.Sprintf(edited, id, actual, s.Address))
	}
	return warnings
}

// Equal reports whether two jobs would do the same.
func (j Job) Equal(other Job) bool {
	return j.Node == other.Node && j.Task == other.Task && slices.EqualFunc(j.allSteps(), other.allSteps(), Step.Equal)
}

func (j Job) allSteps() []Step {
	if j.Update == nil {
		return j.Steps
	}
	return slices.Concat(j.Update.Before, j.Update.After, []Step{j.Update.Finish()}, j.Steps)
}

// Consents are the descriptions of the steps that no machine may take unless the owner has seen them.
type Consents []string

// Check refuses a step that formats or copies, unless the confirmed plan has named it.
func (c Consents) Check(steps ...[]Step) error {
	for _, step := range slices.Concat(steps...) {
		if step.NeedsConsent() && !slices.Contains(c, step.What) {
			return fmt.Errorf("the plan did not have this step: %s", step.What)
		}
	}
	return nil
}

// Consents returns the job's steps that format or copy, for the owner to confirm.
func (j Job) Consents() (named Consents) {
	for _, s := range j.allSteps() {
		if s.NeedsConsent() {
			named = append(named, s.What)
		}
	}
	return named
}

// distinct returns the names in some lists, in their order, and each once.
func distinct(lists ...[]string) (all []string) {
	for _, name := range slices.Concat(lists...) {
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}
