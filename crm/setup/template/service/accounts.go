package service

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
	"systole/crm/readiness/accounts"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
	"systole/resources/plaintext"
)

// This file plans the copy of the service's accounts to the standby, and offers to give both machines the same sshd.

// accountCopy is the comparison of the accounts on the machine with the data, and on its peer.
type accountCopy struct {
	accounts.Result
	storage        accounts.Storage
	source, target inspect.Machine
}

// compareAccounts returns no changes if a machine has not reported its accounts, or if it is not known which is right.
func (v *Values) compareAccounts(c template.Cluster) (a accountCopy) {
	a.source = v.dataSource(c)
	a.storage = accounts.Storage{Key: v.Names().Key(), Holder: a.source.Node, Units: v.Units,
		Dirs: template.Without(v.Mounted(), v.Exports), NumbersOnly: readiness.Covers(v.Except, accounts.PasswdFile)}
	if c.Has(v.Names().Group()) && !v.IsActive(a.source) { // the service is stopped, so only a new machine gets accounts
		isAdmitted := func(node string) bool { return c.HasAttribute(node, v.Names().Attribute()) }
		if !isAdmitted(a.source.Node) {
			a.source = c.Machine(v.PeerOf(a.source.Node))
		}
		if !isAdmitted(a.source.Node) || isAdmitted(v.PeerOf(a.source.Node)) {
			return accountCopy{}
		}
		a.storage.Holder = ""
	}
	a.target = c.Machine(v.PeerOf(a.source.Node))
	if a.source.Accounts == nil || a.target.Accounts == nil {
		return a
	}
	name := func(users, groups []string) {
		for _, user := range users {
			a.storage.Named = append(a.storage.Named, accounts.User.Named(user))
		}
		for _, group := range groups {
			a.storage.Named = append(a.storage.Named, accounts.Group.Named(group))
		}
	}
	for _, dir := range a.storage.Dirs {
		name(a.source.Dirs[dir].Users, a.source.Dirs[dir].Groups)
	}
	for _, unit := range v.servicesOn(a.source) {
		name(unit.Users, unit.Groups)
	}
	a.storage.Named = append(a.storage.Named, a.source.Accounts.Pools...)
	// A change on the source that no check has seen yet is the latest, whatever the time is.
	const latest = 1 << 40
	a.Result = accounts.Compare(a.storage, a.source.Accounts.View, a.target.Accounts.View, time.Unix(latest, 0))
	return a
}

// planAccounts adds the standby's first step, because the files that later steps copy may belong to those accounts.
func (p planner) planAccounts() {
	a := p.v.compareAccounts(p.Cluster)
	if a.storage.Dirs == nil || p.v.Units == nil || a.source.Error != "" || a.target.Error != "" {
		return // an absent machine is checked when it gets its job
	}
	for _, m := range []inspect.Machine{a.source, a.target} {
		if m.Accounts == nil && !p.Admits(a.target.Node) {
			p.Refuse("the accounts of %s cannot be compared; upgrade Systole there", m.Node)
		} else if m.Accounts != nil && m.Accounts.Error != "" {
			p.Refuse("the accounts of %s cannot be read: %s", m.Node, m.Accounts.Error)
			return
		}
	}
	for _, dir := range a.storage.Dirs {
		if why := a.source.Dirs[dir].OwnersUnknown; why != "" {
			p.Refuse("the accounts of %s are not known yet: %s on %s; run the command again", p.Name, why, a.source.Node)
		}
	}
	var changes []string
	for _, change := range a.Changes {
		if change.Action == accounts.Refuse {
			p.Refuse("%s", change.Objection(a.source.Node, a.target.Node))
		} else if change.Writes() && !change.Reverts {
			changes = append(changes, change.String())
		}
	}
	if changes != nil {
		p.Add(a.target.Node, template.Step{
			What:   "copy accounts from " + a.source.Node + ": " + strings.Join(changes, ", "),
			Action: datastep.CopyAccounts{From: a.source.Node, To: a.target.Node, Storage: a.storage},
		})
	}
}

// logins returns the service's users that can log in by SSH.
func (a accountCopy) logins() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.Users)), func(user string) bool {
		return !slices.Contains(a.source.Accounts.Logins, user)
	})
}

// accountWarnings names what a copy leaves out, and what would be different for a user who logs in after a failover.
func (v *Values) accountWarnings(c template.Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	a := v.compareAccounts(c)
	for _, change := range a.Changes {
		if change.Reverts || change.Action == accounts.Keep {
			warn("%s", change.Objection(a.source.Node, a.target.Node))
		}
	}
	var homes []string
	for _, user := range a.logins() {
		if home := a.Users[user].Home; !withinAny(home, v.Mounted()) {
			homes = append(homes, home+" ("+user+")")
		}
	}
	if homes != nil {
		warn("these homes do not fail over, and only their authorized_keys is copied: %s; "+
			"if they hold data, add them to dirs=", commaList(homes))
	}
	isShared := c.Stored[v.Names()].Values[sameSSHVariable] == "yes"
	switch users := a.logins(); {
	case v.SameSSH && !isShared:
		standby := v.PeerOf(v.dataSource(c).Node)
		warn("%s gets the SSH host keys and sshd's configuration of %s, so your SSH client will warn that the key of "+
			"%[1]s has changed; run ssh-keygen -R %[1]s on your computer", standby, v.PeerOf(standby))
	case !v.SameSSH && len(users) > 0:
		warn("%s can log in by SSH, but would meet another host key on %s, and its own sshd_config, "+
			"which may lack their chroot; to copy both, specify %s=yes", plaintext.And(users), a.target.Node, sameSSHVariable)
	}
	return warnings
}

const sameSSHVariable = "same-ssh"

// sshVariable is asked only if it matters. Its default is no, because a changed host key must never be a surprise.
func (v *Values) sshVariable(c template.Cluster) form.Variable {
	find := func() string {
		if len(v.compareAccounts(c).logins()) == 0 {
			return "no"
		}
		return ""
	}
	return form.Variable{
		Name: sameSSHVariable, Value: form.Bind(&v.SameSSH, form.YesOrNo),
		Meaning: "whether the standby gets the same SSH host keys and sshd configuration, for the service's users",
		Tradeoffs: []string{
			"yes  SSH and SFTP clients notice no failover; your own SSH client warns once that the standby's key has changed",
			"no   after a failover, clients refuse the other host key, and the standby's own sshd_config applies",
		},
		Default: "no", Update: form.Changeable, Find: find, FoundBy: "detected: no user of the service logs in by SSH",
	}
}

// sshFiles are what [Values.SameSSH] makes the same. A host's certificate is left out, because it has the host's name.
var sshFiles = []string{
	"/etc/ssh/ssh_host_*_key", "/etc/ssh/ssh_host_*_key.pub", "/etc/ssh/sshd_config", "/etc/ssh/sshd_config.d",
}

// SameFilesSetting returns the words of the group's meta attribute same-files.
func (v *Values) SameFilesSetting() (words []string) {
	if v.SameSSH {
		words = slices.Clone(sshFiles)
	}
	if v.Except != nil {
		words = slices.Concat(words, []string{"except"}, v.Except)
	}
	return words
}
