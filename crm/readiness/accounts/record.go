package accounts

import (
	"fmt"
	"time"
)

// This file keeps the evidence for a removal, and for the direction of a change.

// Record has the accounts of one service that a machine has had in common with a peer.
type Record map[Name]Seen

// Seen is an account as a machine last saw it.
type Seen struct {
	ID uint32
	// Version is a digest of the entry. It is empty once the account is removed.
	Version string `json:",omitempty"`
	// Changed is when this version appeared on a machine that had the storage, in seconds since 1970; 0 if unknown.
	Changed int64 `json:",omitempty"`
}

// View is what a comparison needs of one machine.
type View struct {
	Node   string
	Files  Files // redacted
	Record Record
}

// side is a parsed View, with its record brought up to date.
type side struct {
	node   string
	db     Database
	record Record
}

func newSide(v View, hasStorage bool, now time.Time) side {
	s := side{v.Node, v.Files.Parse(), Record{}}
	for name, seen := range v.Record {
		if version := s.version(name); version != seen.Version {
			seen.Version = version
			if hasStorage {
				seen.Changed = now.Unix()
			}
		}
		s.record[name] = seen
	}
	return s
}

func (s side) version(name Name) string {
	if s.db[name] == nil {
		return ""
	}
	return digest(fmt.Sprint(s.db[name].ID, s.properties(name)))
}

// share enters an account into both records if both machines have it, and forgets it if neither has.
func share(name Name, a, b side) {
	switch onA, onB := a.db[name], b.db[name]; {
	case onA == nil && onB == nil:
		delete(a.record, name)
		delete(b.record, name)
	case onA != nil && onB != nil && onA.ID == onB.ID:
		seenOnA := Seen{onA.ID, a.version(name), a.record[name].Changed}
		seenOnB := Seen{onB.ID, b.version(name), b.record[name].Changed}
		if seenOnA.Version == seenOnB.Version {
			seenOnA.Changed = max(seenOnA.Changed, seenOnB.Changed)
			seenOnB = seenOnA
		}
		a.record[name], b.record[name] = seenOnA, seenOnB
	}
}

// hasRemoved reports whether the machine has had an account with this number, and has it no longer.
func (s side) hasRemoved(name Name, id uint32) bool {
	seen, isKnown := s.record[name]
	return isKnown && seen.ID == id && s.db[name] == nil
}
