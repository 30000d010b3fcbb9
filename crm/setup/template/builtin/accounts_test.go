package builtin

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"systole/crm/service/inspect"
)

// accountsOf returns the account files for a machine's Users and Groups.
func accountsOf(m inspect.Machine) *inspect.Accounts {
	a := &inspect.Accounts{}
	a.Node = m.Node
	for _, name := range slices.Sorted(maps.Keys(m.Users)) {
		a.Files.Passwd = fmt.Appendf(a.Files.Passwd, "%s:x:%s:110::/home/%[1]s:/bin/sh\n", name, m.Users[name])
	}
	for _, name := range slices.Sorted(maps.Keys(m.Groups)) {
		a.Files.Group = fmt.Appendf(a.Files.Group, "%s:x:%s:\n", name, m.Groups[name])
	}
	return a
}

func TestAccountsAreTheStandbysFirstStep(t *testing.T) {
	for name, c := range map[string]*Cluster{"new": postgresPair(), "loaded": loadedPair(t)} {
		b := &c.Machines[1]
		delete(b.Users, "postgres")
		b.Accounts = accountsOf(*b)
		_, plan, err := planned(c, pg)
		if err != nil || !strings.HasPrefix(stepTexts(plan.Steps["b"]), "copy accounts from a: create the user postgres\n") {
			t.Errorf("%s: %v\n%s", name, err, stepTexts(plan.Steps["b"]))
		}
	}
}

func TestHostKeysAreOnlyOffered(t *testing.T) {
	for more, want := range map[string]string{"": "specify same-ssh=yes", " same-ssh=yes": "ssh-keygen -R b"} {
		c := postgresPair()
		c.Machines[0].Accounts.Logins = []string{"postgres"}
		site, _, err := planned(c, pg+more)
		if err != nil {
			t.Fatal(err)
		}
		warnings := strings.Join(site.Warnings(*c), "\n")
		isCopied := strings.Contains(site.Configuration, "ssh_host_")
		if !strings.Contains(warnings, want) || !strings.Contains(warnings, "/home/postgres") || isCopied != (more != "") {
			t.Errorf("%q: the keys are copied: %v\n%s", more, isCopied, warnings)
		}
	}
}
