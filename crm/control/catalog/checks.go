package catalog

import (
	"slices"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file finds the health checks of servers that the cluster does not run itself, and the resources that follow
// them. For example, a check sets a node attribute where a database is primary, and a rule keeps the virtual IP there.

// Check is a resource of the agent [resources.CheckAgent]. Get all of them from [Checks].
type Check struct {
	// Resource is one of its instances; a check usually runs as a clone, on every node.
	Resource  *status.Resource
	Attribute string // the node attribute that holds the result
	// Primary is true if the check is meant to pass on only one node, such as the one with the primary database.
	Primary bool
	// Constrained are the primitives that may run only where the check passes. There is at least one.
	Constrained []string
	// Followers are the IDs of the top-level resources that contain the Constrained primitives,
	// or must run on the same node.
	Followers []string

	cluster *status.Status
}

// Checks returns the checks on which the placement of some resource depends, in the order of the configuration.
func Checks(s *status.Status) (all []Check) {
	for i := range s.Resources {
		r := &s.Resources[i]
		listed := func(c Check) bool { return c.Resource.BaseID == r.BaseID }
		if !isCheck(r) || slices.ContainsFunc(all, listed) {
			continue
		}
		params := s.Evaluator().Params(r.Index, status.NoNode)
		c := Check{Resource: r, Attribute: params[resources.CheckAttributeParam], cluster: s}
		c.Primary = effective.TruthOr(params[resources.CheckPrimaryParam], false)
		if c.Constrained = constrainedBy(s, c.Attribute); c.Constrained != nil {
			c.Followers = colocatedTopLevel(s, c.Constrained)
			all = append(all, c)
		}
	}
	return all
}

func isCheck(r *status.Resource) bool {
	return r.Config != nil && !r.Orphan && r.Config.Provider == "systole" && r.Config.Type == resources.CheckAgent
}

// constrainedBy returns the primitives whose location rules follow a check's node attribute. It finds them by
// evaluating the rules twice: such a primitive has more bans on a node where the check fails than where it passes.
func constrainedBy(s *status.Status, attribute string) (ids []string) {
	view := effective.Of(s.Config, s.Now)
	bans := func(r effective.Resource, state resources.Standing) int {
		return len(view.Bans(r, []effective.Attributes{{attribute: string(state)}}))
	}
	for _, r := range view.Resources() {
		if r.Kind == model.Primitive && bans(r, resources.Failing) > bans(r, resources.Passing) {
			ids = append(ids, r.ID)
		}
	}
	return ids
}

// colocatedTopLevel returns the top-level resources that move together with one of the primitives: all [Part]s of
// its service. It leaves out plain clones, which do not move, unless they contain such a primitive.
func colocatedTopLevel(s *status.Status, primitives []string) (ids []string) {
	containsOne := func(p Part) bool {
		return slices.ContainsFunc(p.Primitives, func(r *status.Resource) bool {
			return slices.Contains(primitives, r.BaseID)
		})
	}
	for _, service := range Read(s) {
		if !slices.ContainsFunc(service.Parts, containsOne) {
			continue
		}
		for _, p := range service.Parts {
			if moves := p.Clone == nil || p.Promotable; moves || containsOne(p) {
				ids = append(ids, p.ID)
			}
		}
	}
	return ids
}

// Nodes returns the names of the online nodes on which the check is in one of the given states.
func (c Check) Nodes(states ...resources.Standing) (nodes []string) {
	for _, id := range c.cluster.NodesByName {
		n := &c.cluster.Nodes[id]
		if n.Online && !n.Unclean && slices.Contains(states, resources.Standing(n.Attributes[c.Attribute])) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// PassesOn reports whether a node is online, and passes the check.
func (c Check) PassesOn(node string) bool { return slices.Contains(c.Nodes(resources.Passing), node) }

// PrimaryChecks are the [Checks] that pass on one node by design.
func PrimaryChecks(s *status.Status) []Check {
	return slices.DeleteFunc(Checks(s), func(c Check) bool { return !c.Primary })
}

// Followed returns the check that a top-level resource follows; false if it follows none of them.
func Followed(checks []Check, part string) (Check, bool) {
	for _, c := range checks {
		if slices.Contains(c.Followers, part) {
			return c, true
		}
	}
	return Check{}, false
}
