package status

import (
	"slices"
	"strings"
)

// Spelling returns a node name that somebody has typed as the cluster spells it. Node names are host names, so case does not
// matter. The name is returned unchanged unless it matches exactly one of the known names.
func Spelling(typed string, known []string) string {
	like := slices.DeleteFunc(slices.Clone(known), func(name string) bool { return !strings.EqualFold(name, typed) })
	if len(like) != 1 {
		return typed
	}
	return like[0]
}

// Spelling is [Spelling] among the nodes of the cluster.
func (s *Status) Spelling(typed string) string {
	names := make([]string, len(s.Nodes))
	for i := range s.Nodes {
		names[i] = s.Nodes[i].Name
	}
	return Spelling(typed, names)
}
