// Package attrs holds transient node attributes that are not in the CIB: dampened ones, whose write is delayed, and private
// ones. It also evaluates counting updates such as "value++".
//
// Each node owns one [Table] for its own attributes, and commits what is due. The table never reads a clock. What is not
// yet in the CIB is lost with the daemon: agents set their attributes again with every monitor.
package attrs

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Key names an attribute of a node.
type Key struct{ Node, Name string }

// Update is a request to change one attribute.
type Update struct {
	Key
	Set        string         // the attribute set's id; "" is the node's usual one
	Value      *string        // nil deletes
	Dampen     *time.Duration // the new delay for writes; nil keeps the old one
	DampenOnly bool           // change only the delay, and ignore Value
	Private    bool           // never write the attribute into the CIB
	// User is who asked for the update; "" is the daemon.
	User string `json:",omitempty"`
}

// Change is what is to be committed: Value nil deletes.
type Change struct {
	Key
	Set   string
	Value *string
	// User has asked for a change that was delayed.
	User string `json:"-"`
}

// Table holds the private values, the values whose write is delayed, and the delays. It is not safe for concurrent use.
type Table struct {
	known map[Key]*entry
}

type entry struct {
	dampen  time.Duration
	private bool
	value   *string // the private value, or the newest one that waits to be written
	set     string
	user    string
	waiting bool // value must be written at due
	due     time.Time
}

// Apply takes an update. current is the attribute's value in the CIB, if has is true. If commit is true, the caller must
// commit c at once; a dampened change comes from [Table.Due] later. A new value or dampening restarts the delay, so a
// flapping value is written once it is steady. Repeating an update changes nothing.
func (t *Table) Apply(u Update, current string, has bool, now time.Time) (c Change, commit bool, err error) {
	if t.known == nil {
		t.known = map[Key]*entry{}
	}
	e := t.known[u.Key]
	if e == nil {
		e = &entry{private: u.Private}
		t.known[u.Key] = e
	}
	if u.Dampen != nil && max(0, *u.Dampen) != e.dampen {
		e.dampen = max(0, *u.Dampen)
		if e.waiting {
			e.due = now.Add(e.dampen)
		}
	}
	if u.DampenOnly {
		return Change{}, false, nil
	}
	if e.private || e.waiting {
		current, has = "", e.value != nil // the table's value is newer than the CIB's
		if has {
			current = *e.value
		}
	}
	value := u.Value
	if value != nil {
		v, err := expand(*value, current)
		if err != nil {
			return Change{}, false, fmt.Errorf("attribute %s of %s: %w", u.Name, u.Node, err)
		}
		value = &v
	}
	if e.private {
		e.value = value
		return Change{}, false, nil
	}
	unchanged := has == (value != nil) && (value == nil || *value == current)
	if unchanged && (!e.waiting || e.dampen > 0) {
		return Change{}, false, nil
	}
	if e.dampen == 0 {
		e.waiting = false
		return Change{Key: u.Key, Set: u.Set, Value: value}, true, nil
	}
	e.waiting, e.value, e.set, e.user, e.due = true, value, u.Set, u.User, now.Add(e.dampen)
	return Change{}, false, nil
}

// Get returns the value of a private attribute, or of one that waits. ok is false if the CIB's value applies.
func (t *Table) Get(k Key) (value *string, ok bool) {
	e := t.known[k]
	if e == nil || !e.private && !e.waiting {
		return nil, false
	}
	return e.value, true
}

// All returns the private and the waiting values, sorted by node and name.
func (t *Table) All() []Change {
	var out []Change
	for k, e := range t.known {
		if e.private || e.waiting {
			out = append(out, Change{Key: k, Set: e.set, Value: e.value})
		}
	}
	slices.SortFunc(out, compare)
	return out
}

// Due returns the changes whose delay is over, each of them once.
func (t *Table) Due(now time.Time) []Change {
	var out []Change
	for k, e := range t.known {
		if e.waiting && !now.Before(e.due) {
			e.waiting = false
			out = append(out, Change{Key: k, Set: e.set, Value: e.value, User: e.user})
		}
	}
	slices.SortFunc(out, compare)
	return out
}

// Next returns when the next change is due, or zero if none waits.
func (t *Table) Next() time.Time {
	var next time.Time
	for _, e := range t.known {
		if e.waiting && (next.IsZero() || e.due.Before(next)) {
			next = e.due
		}
	}
	return next
}

func compare(a, b Change) int {
	return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.Name, b.Name))
}

// infinity is the limit of a counting value, as it is of a score.
const infinity = 1_000_000

// expand evaluates "value++" and "value+=N", and returns any other value as it is. A current that is no number counts as 0.
func expand(value, current string) (string, error) {
	var step int
	switch {
	case value == "value++":
		step = 1
	case strings.HasPrefix(value, "value+="):
		n, err := parseScore(value[len("value+="):])
		if err != nil {
			return "", fmt.Errorf("invalid increment %q: expected value++ or value+=NUMBER", value)
		}
		step = n
	default:
		return value, nil
	}
	n, _ := parseScore(current)
	n = max(-infinity, min(infinity, n+step))
	switch n {
	case infinity:
		return "INFINITY", nil
	case -infinity:
		return "-INFINITY", nil
	}
	return strconv.Itoa(n), nil
}

func parseScore(s string) (int, error) {
	switch s {
	case "INFINITY", "+INFINITY":
		return infinity, nil
	case "-INFINITY":
		return -infinity, nil
	}
	return strconv.Atoi(s)
}
