package drill

import (
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file has the unit that a drill (a test failover) moves, and reads from the status where each one runs.

// Service is a top-level resource, such as a group, that runs or is promoted on exactly one node.
type Service struct {
	ID, Node string
	Promoted bool
	// Members are the ids of its running primitives, sorted.
	Members []string
}

func (v Service) same(other Service) bool {
	return v.ID == other.ID && slices.Equal(v.Members, other.Members)
}

func (v Service) part(s *status.Status) catalog.Part {
	top, _ := s.Resource(v.ID)
	return catalog.PartOf(s, top.Index)
}

func isManaged(p catalog.Part) bool {
	return !slices.ContainsFunc(p.Primitives, func(r *status.Resource) bool { return !r.Managed })
}

// Services is a list in which two services count as the same if their IDs and members are equal, on whatever node.
type Services []Service

// IDs returns the IDs of the services.
func (all Services) IDs() (ids []string) {
	for _, v := range all {
		ids = append(ids, v.ID)
	}
	return ids
}

func (all Services) has(v Service) bool { return slices.ContainsFunc(all, v.same) }

func (all Services) hasElsewhere(v Service) bool {
	return slices.ContainsFunc(all, func(other Service) bool { return v.same(other) && v.Node != other.Node })
}

func (all Services) where(wanted func(Service) bool) Services {
	return slices.DeleteFunc(slices.Clone(all), func(v Service) bool { return !wanted(v) })
}

// Running returns the services of a cluster, in the order of the configuration.
func Running(s *status.Status) (all Services) {
	for _, part := range catalog.Parts(s) {
		if members, nodes := part.Serving(); len(nodes) == 1 {
			all = append(all, Service{ID: part.ID, Node: s.NameOf(nodes[0]), Promoted: part.Promotable, Members: members})
		}
	}
	return all
}

// Missing returns the services that, in the status s, do not run on their Node with exactly their Members.
func (all Services) Missing(s *status.Status) (missing Services) {
	running := Running(s)
	for _, v := range all {
		i := slices.IndexFunc(running, v.same)
		if i < 0 || running[i].Node != v.Node {
			missing = append(missing, v)
		}
	}
	return missing
}

// Locations says where the services really run: "site runs on a; mail is not running".
func (all Services) Locations(s *status.Status) string {
	running := Running(s)
	var parts []string
	for _, v := range all {
		i := slices.IndexFunc(running, v.same)
		switch {
		case i < 0:
			parts = append(parts, v.ID+" is not running")
		case v.Promoted:
			parts = append(parts, v.ID+" is promoted on "+running[i].Node)
		default:
			parts = append(parts, v.ID+" runs on "+running[i].Node)
		}
	}
	return strings.Join(parts, "; ")
}

// Phrase lists the services with their nodes: "disks, site to b and mail to c".
func (all Services) Phrase(preposition string) string {
	var nodes, parts []string
	ids := map[string][]string{}
	for _, v := range all {
		if ids[v.Node] == nil {
			nodes = append(nodes, v.Node)
		}
		ids[v.Node] = append(ids[v.Node], v.ID)
	}
	for _, node := range nodes {
		parts = append(parts, strings.Join(ids[node], ", ")+" "+preposition+" "+node)
	}
	return strings.Join(parts, " and ")
}
