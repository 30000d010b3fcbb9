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
	// Resource is one of its instances.
	Resource  *status.Resource
	Attribute string // the node attribute that holds the result
	// Primary is true if the check is meant to pass on only one node, such as the one with the primary database.
	Primary bool
	// Placed are the primitives that a location rule bans from the nodes where the check fails. There is at least one.
	Placed []string
	// Followers are the IDs of the top-level resources that contain the Placed primitives, or must run on the same node.
	Followers []string

	s *status.Status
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
		c := Check{Resource: r, Attribute: params[resources.CheckAttributeParam], s: s}
		c.Primary = effective.TruthOr(params[resources.CheckPrimaryParam], false)
		if c.Placed = placedBy(s, c.Attribute); c.Placed != nil {
			c.Followers = partsBeside(s, c.Placed)
			all = append(all, c)
		}
	}
	return all
}

func isCheck(r *status.Resource) bool {
	return r.Config != nil && !r.Orphan && r.Config.Provider == "systole" && r.Config.Type == resources.CheckAgent
}

// placedBy finds the primitives that have more bans where a check fails than where it passes.
func placedBy(s *status.Status, attribute string) (ids []string) {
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

// partsBeside returns the top-level resources of each service that contains one of the primitives. It leaves out plain clones,
// which do not move, unless they contain such a primitive.
func partsBeside(s *status.Status, primitives []string) (ids []string) {
	hasOne := func(p Part) bool {
		return slices.ContainsFunc(p.Primitives, func(r *status.Resource) bool {
			return slices.Contains(primitives, r.BaseID)
		})
	}
	for _, v := range Read(s) {
		if !slices.ContainsFunc(v.Parts, hasOne) {
			continue
		}
		for _, p := range v.Parts {
			if p.Clone == nil || p.Promotable || hasOne(p) {
				ids = append(ids, p.ID)
			}
		}
	}
	return ids
}

// Nodes returns the names of the online nodes on which the check is in one of the given states.
func (c Check) Nodes(states ...resources.Standing) (nodes []string) {
	for _, id := range c.s.NodesByName {
		n := &c.s.Nodes[id]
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
