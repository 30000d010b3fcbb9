package accounts

import (
	"fmt"
	"slices"
	"strings"
)

// This file edits the account files. Every line that a change does not concern stays as it is, and where it is.

// Apply returns the files after some changes. source must have been parsed from files that were not redacted.
func (f Files) Apply(changes []Change, source Database) Files {
	passwd, shadow := table(split(f.Passwd)), table(split(f.Shadow))
	group, gshadow := table(split(f.Group)), table(split(f.GShadow))
	for _, change := range changes { // the groups come first, so that the users can join them
		kind, name := change.Name.Split()
		switch a := source[change.Name]; {
		case kind != Group:
		case change.Action == Remove:
			group.remove(name)
			gshadow.remove(name)
		case f.GShadow == nil:
			group.put(name, a.Password, fmt.Sprint(a.ID), group.field(name, membersField))
		default:
			group.put(name, inShadow, fmt.Sprint(a.ID), group.field(name, membersField))
			gshadow.put(name, a.Password, gshadow.field(name, administratorsField), group.field(name, membersField))
		}
	}
	for _, change := range changes {
		kind, name := change.Name.Split()
		if kind != User {
			continue
		}
		a := source[change.Name]
		if change.Action == Remove {
			a = &Account{}
			passwd.remove(name)
			gshadow.enlist(name, administratorsField, nil)
		}
		group.enlist(name, membersField, a.Groups)
		gshadow.enlist(name, membersField, a.Groups)
		password := a.Password
		if a.Aging == nil {
			shadow.remove(name)
		} else {
			shadow.put(append([]string{name, password}, a.Aging...)...)
			password = inShadow
		}
		if change.Action != Remove {
			passwd.put(name, password, fmt.Sprint(a.ID), fmt.Sprint(a.PrimaryGID), a.Comment, a.Home, a.Shell)
		}
	}
	return Files{passwd.text(), shadow.text(), group.text(), gshadow.text()}
}

// These are fields of gshadow(5). The members are in the same place in group(5).
const administratorsField, membersField = 2, 3

// table has the fields of each line of a file.
type table [][]string

func (t table) index(name string) int {
	return slices.IndexFunc(t, func(fields []string) bool { return fields[0] == name })
}

func (t table) field(name string, number int) string {
	if i := t.index(name); i >= 0 && number < len(t[i]) {
		return t[i][number]
	}
	return ""
}

// put replaces the line with the same name, or adds one. That goes before the lines for NIS, as with useradd.
func (t *table) put(fields ...string) {
	if i := t.index(fields[0]); i >= 0 {
		(*t)[i] = fields
		return
	}
	end := slices.IndexFunc(*t, func(line []string) bool { return strings.IndexAny(line[0], "+-") == 0 })
	if end < 0 {
		end = len(*t)
	}
	*t = slices.Insert(*t, end, fields)
}

func (t *table) remove(name string) {
	*t = slices.DeleteFunc(*t, func(fields []string) bool { return fields[0] == name })
}

// enlist makes a user appear in a field of the given groups, and of no others.
func (t table) enlist(user string, field int, groups []string) {
	for _, fields := range t {
		if len(fields) != groupFields || strings.IndexAny(fields[0], "#+-") == 0 {
			continue
		}
		list := splitList(fields[field])
		switch is, should := slices.Contains(list, user), slices.Contains(groups, fields[0]); {
		case should && !is:
			fields[field] = strings.Join(append(list, user), ",")
		case is && !should:
			fields[field] = strings.Join(slices.DeleteFunc(list, func(name string) bool { return name == user }), ",")
		}
	}
}

func (t table) text() (text []byte) {
	for _, fields := range t {
		text = append(text, strings.Join(fields, ":")+"\n"...)
	}
	return text
}
