package drbd

import (
	"context"
	"strings"
)

// This file reads DRBD's generation identifiers, which name the version of the data on a disk. DRBD keeps them in the
// disk's metadata, and compares them with the peer's to decide in which direction it copies.

// generations is what "drbdadm get-gi" prints. It has a line for each volume, which begins like this:
//
//	CURRENT:BITMAP:HISTORY1:HISTORY2:consistent:was-up-to-date:was-primary
type generations string

// The fields that DRBD 8 and 9 have in common. The first four are UUIDs, and the others are flags.
const (
	currentField    = 0
	bitmapField     = 1 // not zero if this side has writes that its peer lacks
	wasPrimaryField = 6
)

// These are arguments of "drbdadm set-gi", which keeps every field that is left empty.
const (
	markInconsistent      = "::::0"    // clears the flag "consistent"
	markOutdatedSecondary = ":::::0:0" // clears the flags "was-up-to-date" and "was-primary"
)

// generations reads the generation identifiers of this node's disk.
func (m mirror) generations(ctx context.Context) (generations, error) {
	out, err := m.admOutput(ctx, "get-gi", m.name)
	return generations(strings.TrimSpace(out)), err
}

// editGenerations changes the given fields in every volume of a disk that is down.
func (m mirror) editGenerations(ctx context.Context, fields string) error {
	// DRBD refuses to edit metadata that a crash has left behind, until the activity log has been applied.
	if err := m.adm(ctx, "apply-al", m.name); err != nil {
		return err
	}
	minors, err := m.admOutput(ctx, "sh-minor", m.name)
	if err != nil {
		return err
	}
	for minor := range strings.FieldsSeq(minors) { // unlike the other commands, set-gi takes a single volume
		if err := m.adm(ctx, "--", "--force", fields, "set-gi", "minor-"+minor); err != nil {
			return err
		}
	}
	return nil
}

// allVolumes reports whether there are volumes, and the fields of each satisfy the predicate.
func (g generations) allVolumes(holds func(fields []string) bool) bool {
	lines := strings.Fields(string(g))
	for _, line := range lines {
		fields := strings.Split(line, ":")
		if len(fields) <= wasPrimaryField || !holds(fields) {
			return false
		}
	}
	return len(lines) > 0
}

// neverWroteAlone reports whether the peer has every write that this side has acknowledged. DRBD sets the bitmap
// UUID when a side writes without its peer. Identifiers that are missing or malformed give false.
func (g generations) neverWroteAlone() bool {
	return g.allVolumes(func(fields []string) bool { return strings.Trim(fields[bitmapField], "0") == "" })
}

// crashedAsPrimary reports whether a disk that is down was never demoted.
func (g generations) crashedAsPrimary() bool {
	return g.allVolumes(func(fields []string) bool { return fields[wasPrimaryField] == "1" })
}

// precedes reports whether g is an earlier state of the same disk as later. DRBD moves a replaced current UUID into the
// other UUID fields, so it is enough to find that of g anywhere in later.
func (g generations) precedes(later generations) bool {
	return g != later && g.allVolumes(func(fields []string) bool {
		const stableDigits = 15 // of 16: the last digit of a UUID changes with the role
		current := fields[currentField]
		isBlank := len(strings.TrimLeft(current, "0")) <= 1 // its stable digits are zeros, as in any unused field
		return len(current) > stableDigits && !isBlank && strings.Contains(string(later), current[:stableDigits])
	})
}
