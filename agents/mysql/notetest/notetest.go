// Package notetest lets tests outside the agent read the notes in which its instances record their replication.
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
	return slices.ContainsFunc(primary.With, func(m lineage.Member) bool {
		replica := notes[m.Node]
		return replica.Is(primary.Term, primary.Nonce) && replica.Gen == m.Gen && replica.State == lineage.StateIn
	}), nil
}
