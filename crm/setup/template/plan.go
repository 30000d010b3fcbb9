package template

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"systole/crm/exit"
)

// This file computes the plan for --apply, by comparing what a site needs with what the machines have. A machine that
// has everything gets no step, so a second run changes nothing.

// Plan is what is left to do for a site.
type Plan struct {
	Steps  map[string][]Step // by node, in their order
	Loaded bool              // the cluster has the site's configuration
	// Creator is the node that creates the passwords and the data. There is none once the site is loaded.
	Creator string
	// Properties are the steps that set cluster properties, just before the configuration is loaded.
	Properties []Step
	// Handover is nil unless the cluster takes over a service that is already running outside it.
	Handover *Handover
}

// Handover is the work that moves a running service into the cluster (crm template service). It runs on [Plan.Creator],
// which loads the configuration without waiting for its peer.
type Handover struct {
	Work
	// Data is the message that says which machine's data will be used.
	Data string
	// Awaits are the nodes that must be prepared first.
	Awaits []string
}

// Pending returns the nodes on which the administrator must run --apply next. Call it only if [Plan.LoadsOn] is false.
func (p Plan) Pending() []string {
	if p.Handover == nil {
		return slices.Sorted(maps.Keys(p.Steps))
	}
	if p.Handover.Awaits != nil {
		return p.Handover.Awaits
	}
	return []string{p.Creator}
}

// LoadsOn reports whether a node is to load the configuration now.
func (p Plan) LoadsOn(node string) bool {
	if p.Handover == nil {
		return !p.Loaded && len(p.Steps) == 0
	}
	return node == p.Creator && p.Steps[node] == nil && p.Handover.Awaits == nil
}

// Planner collects the steps for a site, and the errors that prevent it. A template's [Values.Plan] calls
// [Planner.CheckCluster] and [Planner.PrepareMachines], and adds its own with [Planner.Add] and [Planner.Refuse].
type Planner struct {
	Site
	Plan
	Cluster  Cluster
	problems []error
}

func (s Site) planner(c Cluster) *Planner {
	return &Planner{Site: s, Cluster: c, Plan: Plan{Steps: map[string][]Step{}, Loaded: s.Template.Loaded(c)}}
}

// Plan returns the steps, or all reasons why the site cannot run on these machines.
func (s Site) Plan(c Cluster) (Plan, error) {
	for _, node := range s.Nodes.List() {
		if !c.IsMember(node) {
			return Plan{}, errNotAMember(node)
		}
	}
	p := s.planner(c)
	if !p.Loaded {
		p.Creator = s.Nodes.First
	}
	s.Values.Plan(p)
	p.checkTrials()
	if p.Loaded {
		p.checkUnchanged()
	} else {
		p.Properties = slices.Concat(p.Properties, s.CrashSettings(c, s.Fencing.AfterCrash == Wait), s.voteSteps(c))
	}
	return p.Plan, p.err()
}

func (p *Planner) err() error { return exit.With(exit.Unsatisfied, errors.Join(p.problems...)) }

// Refuse records an error that prevents the site. Planning continues, so that the owner sees all errors at once.
func (p *Planner) Refuse(format string, args ...any) {
	p.problems = append(p.problems, fmt.Errorf(format, args...))
}

// Add appends a step for a node, unless the node already has an equal step.
func (p *Planner) Add(node string, s Step) {
	if !slices.ContainsFunc(p.Steps[node], s.Equal) {
		p.Steps[node] = append(p.Steps[node], s)
	}
}

// checkUnchanged refuses --apply with changed answers for a site that is already in the CIB. Such a site keeps its configuration
// and its files, so the new answers would have no effect.
func (p *Planner) checkUnchanged() {
	before, err := p.Template.render(p.Template.LatestAnswers(p.Cluster))
	// Different answers are fine if they lead to steps, as for a replacement machine whose disk has another name.
	changesNothing := before.Answers != p.Answers && len(p.Steps) == 0
	if err == nil && before.Configuration == p.Configuration && !changesNothing {
		return
	}
	remedy := "crm configure edit"
	if len(p.Template.Changeable()) > 0 {
		remedy = "--update or " + remedy
	}
	p.Refuse("this site is already configured in the cluster, but with different values (see %s); "+
		"use %s to change a running site", p.Answers.Path, remedy)
}
