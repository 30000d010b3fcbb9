// Package quorum says which nodes are enough to run the cluster. Everything that needs a majority asks here: the DC's
// lease, fencing, restarts, the removal of a node and the status. It never knows who is alive; the caller says that.
package quorum

import "slices"

// Voters lists the names of the nodes that vote. An empty list never has a quorum.
type Voters []string

// Of returns the smallest majority of a number of votes.
func Of(votes int) int { return votes/2 + 1 }

// Needed returns how many of the voters are a quorum.
func (v Voters) Needed() int { return Of(len(v)) }

// Has reports whether a node votes.
func (v Voters) Has(node string) bool { return slices.Contains(v, node) }

// Met reports whether the voters that are present are a quorum.
func (v Voters) Met(present func(voter string) bool) bool {
	return len(v)-len(v.Absent(present)) >= v.Needed()
}

// MetWithout reports whether the present voters would still be a quorum if one node were down but kept its vote.
func (v Voters) MetWithout(node string, present func(voter string) bool) bool {
	return v.Met(func(voter string) bool { return voter != node && present(voter) })
}

// Absent returns the voters that are not present.
func (v Voters) Absent(present func(voter string) bool) []string {
	return slices.DeleteFunc(slices.Clone(v), present)
}

// Without returns the voters that remain when a node gives up its vote.
func (v Voters) Without(node string) Voters {
	return v.Absent(func(voter string) bool { return voter == node })
}
