package api

// This file derives the voters and the non-voting nodes from a Status.

// Voters returns the nodes that have a vote.
func (s Status) Voters() []string { return s.nodesWith(func(n NodeStatus) bool { return n.Voter }) }

// Auxiliaries returns the nodes that the option voting-nodes keeps from getting a vote.
func (s Status) Auxiliaries() []string {
	return s.nodesWith(func(n NodeStatus) bool { return n.Auxiliary })
}

// HasPair reports whether two nodes work as a pair. The field Pair is set only if one of those two was queried.
func (s Status) HasPair() bool {
	auxiliaries := len(s.Auxiliaries())
	return s.Pair != nil || auxiliaries > 0 && len(s.Nodes)-auxiliaries == 2
}

func (s Status) nodesWith(holds func(NodeStatus) bool) (names []string) {
	for _, n := range s.Nodes {
		if holds(n) {
			names = append(names, n.Name)
		}
	}
	return names
}
