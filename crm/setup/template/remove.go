package template

import "slices"

// Remover is implemented by the [Values] of a template that supports --remove, which hands a site back to one machine.
type Remover interface {
	Values
	// PlanRemoval plans for this machine, which is one of the pair. It reports errors with p.Refuse.
	PlanRemoval(p *Planner, by RemovalMode) Removal
}

// SupportsRemove reports whether the template's values implement [Remover].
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

// Removal is the plan of --remove for one machine. The steps in Before delete the resources, and those in After clean up.
type Removal struct {
	Work
	Outcome string // the closing message
	Next    string // the other machine, if it has yet to run --remove
}

// SiteToRemove returns the site with its latest answers, or an error if this machine was never prepared for it.
func (t *Template) SiteToRemove(c Cluster) (Site, error) {
	if c.Machine(c.Here).Answers == "" {
		return Site{}, t.errNoSuchSite(c)
	}
	return t.SiteOn(c.LastPrepared())
}

// Removal plans --remove for this machine. c must have been inspected with [Site.Questions].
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
