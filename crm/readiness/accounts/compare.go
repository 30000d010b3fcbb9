package accounts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/view/lists"
	"systole/resources/plaintext"
)

// This file finds the differences between the accounts of two machines, and decides what a copy does about each.

// Storage says which accounts are compared.
type Storage struct {
	// Key names the records. Dirs are searched on Holder, the node that has the data; that is "" if none has.
	Key, Holder string
	Dirs        []string
	// Units are the service's systemd units. Named are accounts that count even if they own nothing.
	Units []string `json:",omitempty"`
	Named []Name   `json:",omitempty"`
	// NumbersOnly compares only the numbers of the owners, and lets the accounts of persons be missing.
	NumbersOnly bool `json:",omitempty"`
}

// Action is what a copy does about a difference.
type Action string

const (
	Create Action = "create"
	Update Action = "update"
	Remove Action = "remove"
	Keep   Action = "keep"   // only the target has the account, and nothing shows that it was removed
	Refuse Action = "refuse" // a name or number is taken, or an entry is damaged
)

// Change is an account that differs. It has no secret.
type Change struct {
	Name   Name
	Action Action
	// Difference is a description for people, such as "missing on b". Remedy is set if the Action is Refuse.
	Difference, Remedy string
	// Effect is what the owner may not expect of the change, such as "can log in again".
	Effect string
	// Reverts is true if the target's version is the later one, so that the change needs --force.
	Reverts bool
}

// Writes reports whether a copy can make the change.
func (c Change) Writes() bool { return c.Action != Keep && c.Action != Refuse }

// Describe returns the account with its difference: "the user shop does not exist on b".
func (c Change) Describe() string {
	if c.Action == Update {
		return fmt.Sprintf("the %s (%s)", c.Name, c.Difference)
	}
	return fmt.Sprintf("the %s %s", c.Name, c.Difference)
}

// String describes the change for a plan: "create the user shop (gets root's rights through the group sudo)".
func (c Change) String() string {
	details := []string{c.Effect}
	if c.Action == Update {
		details = []string{c.Difference, c.Effect}
	}
	text := fmt.Sprintf("%s the %s (%s)", c.Action, c.Name, strings.Trim(strings.Join(details, "; "), "; "))
	return strings.TrimSuffix(text, " ()")
}

// Objection says why a copy from one node to another does not make the change by itself, and what to do.
func (c Change) Objection(from, to string) string {
	switch c.Action {
	case Refuse:
		return c.Describe() + "; " + c.Remedy
	case Keep:
		return c.Describe() + "; run crm cluster copy --from " + to
	}
	return fmt.Sprintf("the %s was changed later on %s (%s); run crm cluster copy --from %[2]s, "+
		"or undo that change with crm cluster copy --force --from %[4]s", c.Name, to, c.Difference, from)
}

// Result is the outcome of [Compare].
type Result struct {
	Changes []Change
	// Users are the service's users on the source, by their names in the files.
	Users map[string]*Account
	// From and To are the new records of the two machines.
	From, To Record
}

type comparison struct {
	Storage
	from, to side
}

// Compare finds how the accounts of to differ from those of from. The owners of the files must be among s.Named.
func Compare(s Storage, from, to View, now time.Time) Result {
	c := comparison{s, newSide(from, from.Node == s.Holder, now), newSide(to, to.Node == s.Holder, now)}
	r := Result{Users: map[string]*Account{}, From: c.from.record, To: c.to.record}
	var joined []Name
	names := c.names()
	for _, name := range names {
		if change := c.change(name); change.Action != "" {
			r.Changes = append(r.Changes, change)
		}
		if s.NumbersOnly {
			continue
		}
		share(name, c.from, c.to)
		if kind, bare := name.Split(); kind == User && c.from.db[name] != nil {
			r.Users[bare] = c.from.db[name]
			for _, group := range c.from.db[name].Groups {
				joined = append(joined, Group.Named(group))
			}
		}
	}
	for _, name := range lists.SortedSet(joined) {
		if c.to.db[name] == nil && !slices.Contains(names, name) {
			r.Changes = append(r.Changes, c.change(name))
		}
	}
	c.holdBackMembers(r.Changes)
	return r
}

// holdBackMembers refuses to write a user whose group is refused. Without that group, sshd might not confine the user.
// A lock is written in any case.
func (c comparison) holdBackMembers(changes []Change) {
	for i, change := range changes {
		user := c.from.db[change.Name]
		if kind, _ := change.Name.Split(); kind != User || user == nil || !change.Writes() || c.locks(change.Name) {
			continue
		}
		for _, other := range changes {
			kind, group := other.Name.Split()
			isOwn := kind == Group && other.Action == Refuse &&
				(slices.Contains(user.Groups, group) || slices.Contains(c.from.db.WithID(Group, user.PrimaryGID), other.Name))
			if isOwn {
				changes[i].Action, changes[i].Remedy = Refuse, "first repair the group "+group
			}
		}
	}
}

// locks reports whether a copy takes away a password that works on the target.
func (c comparison) locks(name Name) bool {
	return c.to.db[name] != nil && c.to.db[name].HasPassword() && c.from.db[name].isLocked()
}

// names returns the accounts of the service, sorted.
func (c comparison) names() []Name {
	names := slices.Concat(c.Named, slices.Collect(maps.Keys(c.from.record)), slices.Collect(maps.Keys(c.to.record)))
	for _, name := range names {
		kind, _ := name.Split()
		if user := c.from.db[name]; kind == User && user != nil && !user.belongsToMachine() && !c.NumbersOnly {
			names = append(names, c.from.db.WithID(Group, user.PrimaryGID)...)
		}
	}
	return slices.DeleteFunc(lists.SortedSet(names), func(name Name) bool {
		from, to := c.from.db[name], c.to.db[name]
		kind, bare := name.Split()
		isPersonal := kind == Group && c.from.db[User.Named(bare)] != nil // its user gets at the files anyway
		return from != nil && from.belongsToMachine() || to != nil && to.belongsToMachine() || isPersonal && c.NumbersOnly
	})
}

// change returns the difference of one account. Its Action is empty if there is none.
func (c comparison) change(name Name) Change {
	change, from, to := Change{Name: name}, c.from.db[name], c.to.db[name]
	kind, bare := name.Split()
	number, option := "UID", "usermod -u"
	if kind == Group {
		number, option = "GID", "groupmod -g"
	}
	switch {
	case from == nil && to == nil, c.NumbersOnly && (from == nil || to == nil) && cmp.Or(from, to).ID >= firstPerson:
	case from != nil && from.IsDamaged, to != nil && to.IsDamaged:
		change.Action, change.Difference = Refuse, "has a line that cannot be parsed"
		change.Remedy = "run pwck and grpck on " + c.from.node + " and " + c.to.node
	case from == nil && c.from.hasRemoved(name, to.ID) && c.isStillUsed(name):
	case from == nil && c.from.hasRemoved(name, to.ID):
		change.Action, change.Difference = Remove, "was removed on "+c.from.node+", but not on "+c.to.node
	case from == nil:
		change.Action, change.Difference = Keep, "does not exist on "+c.from.node
	case to == nil && c.conflict(name) != "":
		_, other := c.conflict(name).Split()
		change.Action = Refuse
		change.Difference = fmt.Sprintf("has %s %d on %s, which belongs to %s on %s",
			number, from.ID, c.from.node, other, c.to.node)
		change.Remedy = fmt.Sprintf("give %s another number on %s with %s, and chown its files", other, c.to.node, option)
	case to == nil && c.to.hasRemoved(name, from.ID):
		if !c.reversed().isStillUsed(name) {
			change.Action, change.Difference = Create, "was removed on "+c.to.node+", but not on "+c.from.node
		}
	case to == nil:
		change.Action, change.Difference = Create, "does not exist on "+c.to.node
	case from.ID != to.ID:
		change.Action = Refuse
		change.Difference = fmt.Sprintf("has %s %d on %s but %d on %s", number, from.ID, c.from.node, to.ID, c.to.node)
		standby, id := c.to.node, from.ID
		if standby == c.Holder {
			standby, id = c.from.node, to.ID
		}
		change.Remedy = fmt.Sprintf("shared files need the same %s on both machines, so stop the service on %s, "+
			"run %s %d %s there, and chown its files", number, standby, option, id, bare)
	case !c.NumbersOnly && c.describe(name) != "":
		change.Action, change.Difference = Update, c.describe(name)
	}
	if change.Action == Create || change.Action == Update {
		change.Reverts = c.to.record[name].Changed > c.from.record[name].Changed && !c.locks(name)
		change.Effect = c.effect(name)
	}
	return change
}

func (c comparison) reversed() comparison { return comparison{c.Storage, c.to, c.from} }

// isStillUsed reports whether a group of the target has a user that a copy would not remove from it.
func (c comparison) isStillUsed(group Name) bool {
	kind, bare := group.Split()
	for name, user := range c.to.db {
		_, isOfService := c.from.record[name]
		k, _ := name.Split()
		isMember := user.PrimaryGID == c.to.db[group].ID || slices.Contains(user.Groups, bare)
		if kind == Group && k == User && isMember && !isOfService {
			return true
		}
	}
	return false
}

// conflict returns the account that has the number of a missing one on the target. A second name for that number is
// none if the source has it too, or has removed it.
func (c comparison) conflict(missing Name) Name {
	kind, _ := missing.Split()
	id := c.from.db[missing].ID
	for _, name := range c.to.db.WithID(kind, id) {
		isAlias := c.from.db[name] != nil && c.from.db[name].ID == id
		if isLeaving := c.from.hasRemoved(name, id) && !c.isStillUsed(name); !isAlias && !isLeaving {
			return name
		}
	}
	return ""
}

// property is a part of an entry that must be the same. A private one is never shown.
type property struct {
	name, value string
	isPrivate   bool
}

// properties returns all that matters about an account, apart from its number.
func (s side) properties(name Name) []property {
	a := s.db[name]
	kind, _ := name.Split()
	password, comment, lock := strings.TrimLeft(a.Password, lockMarks), a.Comment, "unlocked"
	// Packages and their releases differ in how they mark an account without a password, and in its comment.
	isOfPackage := a.ID < firstPerson && !hasHash(a.Password)
	switch {
	case kind == Group && !hasHash(a.Password):
		return []property{{"password", "", true}}
	case kind == Group:
		return []property{{"password", a.Password, true}}
	case isOfPackage && a.Password != "":
		password, comment = inShadow, ""
	case a.isLocked() && a.Password != "*": // sshd admits a key for "*"
		lock = "locked"
	case a.Password == "*":
		password = inShadow
	}
	primary := fmt.Sprint(a.PrimaryGID)
	if groups := s.db.WithID(Group, a.PrimaryGID); groups != nil {
		_, primary = groups[0].Split()
	}
	return []property{
		{"", lock, false}, {"password", password, true}, {"expiry", a.expiry(), false},
		{"password aging", a.aging(), true}, {"home", a.Home, false}, {"shell", a.Shell, false},
		{"group", primary, false}, {"groups", strings.Join(a.Groups, ","), false}, {"comment", comment, true},
	}
}

// These are indexes of [Account.Aging].
const lastChangeField, maxAgeField, inactiveField, expiryField = 0, 2, 4, 5

func (a *Account) expiry() string {
	if a.Aging == nil {
		return ""
	}
	days, err := strconv.ParseInt(a.Aging[expiryField], 10, 32)
	if err != nil || days < 0 {
		return ""
	}
	return time.Unix(days*24*60*60, 0).UTC().Format(time.DateOnly)
}

// aging returns the fields that can make a password expire. Without a maximum age, the day of its change is harmless.
func (a *Account) aging() string {
	if a.Aging == nil || !hasHash(a.Password) {
		return ""
	}
	mustChange := a.Aging[lastChangeField] == "0"
	if slices.Contains([]string{"", "-1", "99999"}, a.Aging[maxAgeField]) && !mustChange {
		return ""
	}
	return fmt.Sprint(a.Aging[lastChangeField], " ", a.Aging[maxAgeField], " ", a.Aging[inactiveField])
}

// describe lists the properties that differ; "" if none does.
func (c comparison) describe(name Name) string {
	var parts []string
	to := c.to.properties(name)
	for i, from := range c.from.properties(name) {
		switch {
		case from.value == to[i].value:
		case from.isPrivate:
			parts = append(parts, "the "+from.name+" differs")
		default:
			parts = append(parts, strings.TrimSpace(fmt.Sprintf("%s %s on %s, %s on %s", from.name,
				cmp.Or(from.value, "none"), c.from.node, cmp.Or(to[i].value, "none"), c.to.node)))
		}
	}
	return strings.Join(parts, "; ")
}

// rootGroups let their members become root.
var rootGroups = []string{"root", "sudo", "wheel", "admin", "disk", "docker", "lxd", "haclient"}

// effect says whom the creation or update of an account lets in.
func (c comparison) effect(name Name) string {
	var parts []string
	from, to := c.from.db[name], cmp.Or(c.to.db[name], &Account{})
	wasShutOut := to.isLocked() && !from.isLocked() || to.expiry() != "" && from.expiry() == "" ||
		c.to.hasRemoved(name, from.ID) && (from.HasPassword() || from.ID >= firstPerson)
	if kind, _ := name.Split(); kind == User && wasShutOut {
		parts = append(parts, "can log in again")
	}
	gained := lists.Filter(from.Groups, func(group string) bool {
		return slices.Contains(rootGroups, group) && !slices.Contains(to.Groups, group)
	})
	if gained != nil {
		parts = append(parts, "gets root's rights as a member of "+plaintext.And(gained))
	}
	return strings.Join(parts, "; ")
}
