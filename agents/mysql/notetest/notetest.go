// Package notetest lets tests outside the agent read the notes in which its instances record their replication.
// A note is a node attribute, such as "replica term=3 nonce=ab12 gen=4 state=in".
package notetest

import (
	"slices"

	"systole/agents/mysql/internal/lineage"
)

// HasCaughtUp reports whether a replica has all that the newest primary has acknowledged. texts has each node's note.
func HasCaughtUp(texts map[string]string) (_ bool, err error) {
	notes := map[string]lineage.Note{}
	for node, text := range texts {
		if notes[node], err = lineage.ParseNote(text); err != nil {
			return false, err
		}
	}
	_, primary, _ := lineage.Latest(notes)
	members := primary.With // the replicas that may acknowledge its commits
	return slices.ContainsFunc(members, func(m lineage.Member) bool {
		replica := notes[m.Node]
		followsThisPrimary := replica.Is(primary.Term, primary.Nonce)
		isCurrentMembership := replica.Gen == m.Gen // not one from before it left and joined again
		return followsThisPrimary && isCurrentMembership && replica.State == lineage.StateIn
	}), nil
}
