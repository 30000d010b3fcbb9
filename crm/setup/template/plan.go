package template

import (
	"errors"
	"fmt"
	"slices"

	"systole/crm/api/exit"
)

// This file computes the plan for --apply, by comparing what a site needs with what the machines have. A machine that
// has everything gets no step, so a second run changes nothing.

// Plan is what is left to do for a site.
type Plan struct {
	Steps  map[string][]Step // by node, in their order
	Loaded bool              // the cluster has the site's configuration
	// Lost is true if it has that from before a restore, and all machines are new. The site is not Loaded then.
	Lost bool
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
	plan := Plan{Steps: map[string][]Step{}, Loaded: s.Template.Loaded(c), Lost: s.Template.Lost(c)}
	return &Planner{Site: s, Cluster: c, Plan: plan}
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
	if !p.Loaded {
		p.Properties = slices.Concat(p.Properties, s.CrashSettings(c, s.Fencing.AfterCrash == Wait), s.voteSteps(c))
	}
	return p.Plan, p.err()
}

func errNotAMember(node string) error {
	return exit.Errorf(exit.Unsatisfied, "nodes: %s is not a cluster member that runs resources; "+
		"join it, or specify nodes= (crm cluster status lists the members)", node)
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
