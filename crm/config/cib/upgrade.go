package cib

import (
	"fmt"
	"slices"

	"systole/crm/api/exit"
)

// newerSchema is the schema of Pacemaker 3. It is a subset of [CurrentSchema], so only its name has to be changed.
const newerSchema = "pacemaker-4.0"

// Notes describe for the user what an upgrade did.
type Notes struct {
	Changed []string // what was rewritten with the same meaning
	Lost    []string // what has no equivalent
	// Programs repeats the entries of Lost about old fence plugins and Heartbeat scripts. Their resources stay in the document.
	Programs []string
}

// Upgrade converts a document of Heartbeat 2 or Pacemaker 0.6 (validate-with pacemaker-0.6, transitional-0.6 or none), or
// of Pacemaker 1 or 2, to [CurrentSchema], keeping its meaning. A current document is returned as it is. The role names
// Master and Slave stay, as do unknown elements, which [Validate] reports. The error carries [exit.Config].
func Upgrade(root *Element) (upgraded *Element, notes Notes, err error) {
	original := root
	if root != nil && root.Get("validate-with") == newerSchema {
		root = root.With("validate-with", CurrentSchema)
	}
	u, from, err := newUpgrader(root)
	if err != nil {
		return original, notes, err
	}
	if root != original {
		u.note("the schema is now %s instead of %q", CurrentSchema, newerSchema)
	}
	next, mayBeHeartbeat := root, from == schemaAncient || from == schemaNone
	if mayBeHeartbeat {
		next = u.fromHeartbeat(next)
	}
	if from != schemaCurrent {
		next = u.configuration(next, u.optionSets)
		next = rewrite(next, u.device)
		next = u.configuration(next, u.settings)
	}
	next = u.translate(next, from)
	if from != schemaCurrent {
		next = u.configuration(next, u.normalize)
	}
	if mayBeHeartbeat {
		next = u.fixIDs(u.rootElement(next))
	}
	return next, Notes{u.notes, u.lost, u.programs}, nil
}

// ConvertLegacy converts a document that was read from a file to the current format, if it is from Heartbeat or Pacemaker 3, which only
// [Upgrade] understands. It returns any other document unchanged.
func ConvertLegacy(root *Element) (*Element, Notes, error) {
	if root.name != "cib" || root.Get("validate-with") != newerSchema && !IsHeartbeat(root) {
		return root, Notes{}, nil
	}
	return Upgrade(root)
}

// Outdated reports whether a document must be upgraded before it is interpreted. With validate-with="none" it is false.
func Outdated(root *Element) bool {
	if _, named := root.Lookup("validate-with"); !named {
		return IsHeartbeat(root)
	}
	s := schemaOf(root)
	return s == schemaAncient || s == schemaOld || root.Get("validate-with") == newerSchema
}

// upgrader holds the state of one upgrade: the messages for [Notes], and the ids that are in use.
type upgrader struct {
	vocabulary
	notes, lost []string
	programs    []string
	root        *Element        // the document before the upgrade
	ids         map[string]bool // see taken
	tried       map[string]int  // the last number that newID appended to each base
}

func newUpgrader(root *Element) (*upgrader, schema, error) {
	if root == nil || root.name != "cib" {
		return nil, schemaUnknown, exit.Errorf(exit.Config, "only a <cib> can be upgraded")
	}
	u := &upgrader{vocabulary: vocabulary{}, root: root, tried: make(map[string]int)}
	from := schemaOf(root)
	if _, named := root.Lookup("validate-with"); !named {
		from = schemaAncient
	}
	if from == schemaUnknown {
		return nil, from, exit.Errorf(exit.Config, "validate-with=%q is not a known schema", root.Get("validate-with"))
	}
	return u, from, nil
}

// taken returns the set of ids in use. It is built on first use, because most upgrades need no new id.
func (u *upgrader) taken() map[string]bool {
	if u.ids == nil {
		u.ids = make(map[string]bool)
		for e := range All(u.root) {
			if id, ok := e.Lookup("id"); ok {
				u.ids[id] = true
			}
		}
	}
	return u.ids
}

func (u *upgrader) note(format string, args ...any) { appendUnique(&u.notes, format, args) }

// lose records a setting that the upgraded document no longer has.
func (u *upgrader) lose(format string, args ...any) { appendUnique(&u.lost, format, args) }

func (u *upgrader) loseProgram(format string, args ...any) {
	u.lose(format, args...)
	appendUnique(&u.programs, format, args)
}

func appendUnique(to *[]string, format string, args []any) {
	if n := fmt.Sprintf(format, args...); !slices.Contains(*to, n) {
		*to = append(*to, n)
	}
}
