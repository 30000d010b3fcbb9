package lvs

import (
	"slices"

	"systole/crm/planning/status"
)

// DirectorNodes returns the online nodes that run a director, active or standby.
func DirectorNodes(s *status.Status) []string {
	return nodesWith(s, func(r *status.Resource) bool { return isOfType(r, "ipvs") })
}

// RealServerNodes returns the online nodes that run ocf:systole:realserver.
func RealServerNodes(s *status.Status) []string { return nodesWith(s, isRealServer) }

// Runs reports whether a primitive is active on an online node.
func Runs(s *status.Status, id string) bool {
	return nodesWith(s, func(r *status.Resource) bool { return r.BaseID == id }) != nil
}

func nodesWith(s *status.Status, matches func(*status.Resource) bool) (names []string) {
	for i := range s.Resources {
		r := &s.Resources[i]
		if !matches(r) {
			continue
		}
		for _, at := range r.Active {
			if n := &s.Nodes[at]; n.Online && !n.Unclean {
				names = append(names, n.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func isRealServer(r *status.Resource) bool { return isOfType(r, "realserver") }

func isOfType(r *status.Resource, agent string) bool {
	return r.Config != nil && r.Config.Provider == "systole" && r.Config.Type == agent
}
