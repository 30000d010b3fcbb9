package template

import "slices"

// This file has the common part of crm template --remove.

// Remover is implemented by the [Values] of a template that can give a site back to one machine.
type Remover interface {
	Values
	// PlanRemoval plans for this machine, which is one of the pair, and refuses through p.
	PlanRemoval(p *Planner, by RemovalMode) Removal
}

// SupportsRemove says whether the template can give a site back.
func (t *Template) SupportsRemove() bool {
	_, removes := t.New().(Remover)
	return removes
}

// RemovalMode says where the data of a removed site goes.
type RemovalMode int

// The data is either copied into the machine's own directories, or its storage is mounted by /etc/fstab.
const (
	ByCopy RemovalMode = iota
	ByMount
)

// Removal takes a site out of the cluster, or clears up after that. Before deletes the resources.
type Removal struct {
	Work
	Outcome string
	Next    string // the other machine, if it has yet to clear up
}

// SiteToRemove returns the site with its latest answers, if this machine was prepared for it.
func (t *Template) SiteToRemove(c Cluster) (Site, error) {
	if c.Machine(c.Here).Answers == "" {
		return Site{}, t.errNoSuchSite(c)
	}
	return t.SiteOn(c.LastPrepared())
}

// Removal plans for this machine. c has the answers to the site's questions.
func (s Site) Removal(c Cluster, by RemovalMode) (Removal, error) {
	if !slices.Contains(s.Nodes.List(), c.Here) {
		return Removal{}, s.Template.errNoSuchSite(c)
	}
	p := s.planner(c)
	r := s.Values.(Remover).PlanRemoval(p, by)
	if peer := c.Machine(s.PeerOf(c.Here)); peer.Answers != "" || peer.Error != "" {
		r.Next = peer.Node
	}
	return r, p.err()
}
