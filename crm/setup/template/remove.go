package template

import (
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/control/catalog"
	"systole/crm/setup/template/datastep"
)

// This file plans --remove, which takes a site out of the cluster. It never erases data.

// RemovalMode says where the data of a removed service goes.
type RemovalMode int

// The data is either copied into the machine's own directories, or its storage is mounted by /etc/fstab.
const (
	ByCopy RemovalMode = iota
	ByMount
)

// Removal is the plan of --remove for one machine. The steps in Before delete the resources, and those in After clean up.
type Removal struct {
	Work
	Outcome string // the closing message
}

// Removal plans --remove for the machine c.Here. c must have been inspected with [Site.Questions]. The leader deletes
// the resources, and keeps whatever can run on only one machine.
func (g Goal) Removal(c Cluster, by RemovalMode) (Removal, error) {
	site, err := g.Site(c)
	if err != nil {
		return Removal{}, err
	}
	p := site.planner(c)
	if g.Template.Lost(c) && !c.Stored[site.Names()].IsRebuilding { // no machine has anything of it
		return Removal{Work: Work{Before: p.DeleteResources()}}, p.err()
	}
	p.Creator = g.Leader
	planned := site.Values.PlanRemoval(p, by)
	if g.Template.Lost(c) { // it is being rebuilt, so it has no data to hand back
		planned.Before = p.DeleteResources()
	}
	return planned, p.err()
}

// Remembered returns the goal of the site as it is, for its removal. A value that is a missing secret does not matter then.
func (t *Template) Remembered(c Cluster) (Goal, error) {
	answers := t.LatestAnswers(c)
	if len(answers) == 0 {
		return Goal{}, exit.Errorf(exit.Unsatisfied, "the backup had no values of the %s; delete its resources "+
			"and %s with crm configure delete", t.Noun, t.Names().ValuesID())
	}
	return Goal{Answers: withoutMissingSecrets(answers)}.Bind(t)
}

// Removals plans a job for each machine that has something of the site, and returns the goal with its leader. c must
// have been inspected with [Site.Questions].
func (g Goal) Removals(c Cluster, by RemovalMode) (_ Goal, r Rollout, err error) {
	t := g.Template
	if r.Site, err = g.Site(c); err != nil {
		return Goal{}, Rollout{}, err
	}
	var nodes []string
	for _, node := range distinct([]string{c.Here}, r.Site.Nodes.List(), c.names()) {
		hasAttribute := func(a catalog.Attribute) bool { return c.HasAttribute(node, a) }
		hasPart := c.Machine(node).Answers != "" || slices.ContainsFunc(t.Names().Attributes(), hasAttribute)
		mayHavePart := c.Machine(node).Error != "" && slices.Contains(r.Site.Members(), node)
		switch {
		case !hasPart && !mayHavePart:
		case c.Blocker(node) != "":
			r.skip(node, c.Blocker(node))
		default:
			nodes = append(nodes, node)
		}
	}
	if t.hasResources(c) {
		if nodes, err = r.Site.withLeaderFirst(nodes, c); err != nil {
			return Goal{}, Rollout{}, err
		}
		g.Leader = nodes[0]
	}
	for _, node := range nodes {
		removal, err := g.Removal(c.On(node), by)
		if err != nil {
			return Goal{}, Rollout{}, err
		}
		r.Jobs = append(r.Jobs, Job{Node: node, Task: Remove, Steps: slices.Concat(removal.Before, removal.After)})
		c.Resources, c.Constraints = nil, nil // the first job deletes them
	}
	return g, r, nil
}

// withLeaderFirst puts the machine first that deletes the resources. For a service that is this machine, because the
// owner chooses by it where the data goes.
func (s Site) withLeaderFirst(nodes []string, c Cluster) ([]string, error) {
	keepsData := s.Template.Name == catalog.ServiceTemplate && s.Template.Loaded(c)
	if keepsData && (c.Machine(c.Here).Answers == "" || !slices.Contains(s.Nodes.List(), c.Here)) {
		const elsewhere = "%s was never prepared for %s; run this command on the machine that is to keep it"
		return nil, exit.Errorf(exit.Unsatisfied, elsewhere, c.Here, s.Name)
	}
	if len(nodes) == 0 {
		return []string{c.Here}, nil
	}
	return nodes, nil
}

// OwnIDs returns the site's resources that exist, each group before its members. Fence devices belong to the whole
// cluster. It refuses a group to which the owner has added members.
func (p *Planner) OwnIDs() []string {
	ids := slices.DeleteFunc(p.IDs("group", "clone", "primitive"), func(id string) bool {
		return !p.Cluster.Has(id) || strings.HasPrefix(id, "fence-")
	})
	for _, group := range ids {
		if foreign := Without(p.Cluster.Groups[group], ids); len(foreign) > 0 {
			p.Refuse("the group %s has members that the template has not made (%s); stop and delete them first",
				group, strings.Join(foreign, ", "))
		}
	}
	slices.Reverse(ids)
	return ids
}

// DeleteResources returns the step that stops and deletes the site's resources, or none if they are gone.
func (p *Planner) DeleteResources() []Step {
	if !p.Template.hasResources(p.Cluster) {
		return nil
	}
	for _, other := range p.Cluster.Sites("") {
		if clone := p.Cluster.ValuesOf(other)[CloneVariable]; slices.Contains(p.IDs("clone"), clone) {
			p.Refuse("%s uses %s too; remove it first, with %s", other.Key(), clone, other.Command("--remove"))
		}
	}
	what := "stop and delete the resources of the " + p.Noun() + ", including the address " + p.Address.String()
	return []Step{{What: what, Action: datastep.DeleteResources{IDs: p.OwnIDs()}}}
}

// Forget returns the last steps of a removal, which take this machine's attributes and its record away.
func (p *Planner) Forget() (steps []Step) {
	here := p.Cluster.Here
	for _, attribute := range p.Names().Attributes() {
		if p.Cluster.HasAttribute(here, attribute) {
			action := datastep.DeleteAttribute{Node: here, Name: string(attribute)}
			steps = append(steps, Step{What: "delete the attribute " + string(attribute) + " of " + here, Action: action})
		}
	}
	script := "rm -f " + p.Answers.Path + " " + p.Template.RecordFile()
	return append(steps, Step{What: "remove the template's record", Script: script})
}
