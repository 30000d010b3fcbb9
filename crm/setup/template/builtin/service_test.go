package builtin

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/readiness/leftbehind"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

const (
	pg     = "service name=pg units=postgresql address=192.0.2.21"
	pgData = "/var/lib/postgresql"
	pgUnit = "postgresql@15-main"
	pgMark = "/etc/systole/services/pg"
)

// postgresPair has a database with data on a, and a new one on b. The command is typed on a.
func postgresPair() *Cluster {
	c := debianPair()
	c.Here = "a"
	for i := range c.Machines {
		m := &c.Machines[i]
		m.Sites, m.Volumes = map[string]inspect.Saved{}, map[string]inspect.Volume{}
		m.Units["postgresql"] = inspect.Unit{Name: "postgresql", Enabled: true, Active: true}
		m.Units[pgUnit] = inspect.Unit{Name: pgUnit, Active: true}
		m.Services = map[string][]inspect.Service{"postgresql": {{Name: pgUnit, Umbrella: "postgresql", Listens: []netip.AddrPort{netip.MustParseAddrPort("0.0.0.0:5432")}}}}
		m.Dirs = map[string]inspect.Dir{pgData: {Files: 900, Bytes: int64(90-50*i) << 20, Users: []string{"postgres"}, Groups: []string{"postgres"}}, "/etc/postgresql": {}}
		m.Files[pgData], m.Files["/usr/sbin/rpc.nfsd"] = inspect.File{}, inspect.File{}
		m.Users["postgres"], m.Groups = "105", map[string]string{"postgres": "110"}
		m.Modules["nfsd"] = true
		m.Accounts = accountsOf(*m)
	}
	return c
}

func save(m *inspect.Machine, answers string) {
	m.Answers, m.AnswersSaved = answers, m.AnswersSaved.Add(time.Second)
	m.Sites["service-pg"] = inspect.Saved{Text: m.Answers, Written: m.AnswersSaved}
}

// formattedPair is as it is when the copy begins, with another mark if wanted.
func formattedPair(t *testing.T, as datastep.Mark) *Cluster {
	c := postgresPair()
	site, _, err := planned(c, pg)
	if err != nil {
		t.Fatal(err)
	}
	a := &c.Machines[0]
	save(a, site.Answers.Text)
	a.Files["/etc/drbd.d/systole-pg.res"] = inspect.File{Checksum: inspect.Checksum(site.Rendered.Files[0].Text)}
	a.Files[pgMark] = inspect.File{Checksum: inspect.Checksum(string(as) + " /dev/disk/by-id/a\n")}
	a.Disks[2].Use = "is in use"
	a.Volumes["/dev/disk/by-id/a"] = inspect.Volume{ID: strings.ReplaceAll(site.Volume.UUID, "-", "")}
	return c
}

// loadedPair runs the service on a.
func loadedPair(t *testing.T) *Cluster {
	c := formattedPair(t, datastep.HasData)
	members := []string{"pg-data", "pg-dir-var-lib-postgresql", "pg-unit-postgresql-15-main", "pg-vip"}
	c.Resources, c.Groups = append([]string{"pg", "pg-disk", "pg-disks"}, members...), map[string][]string{"pg": members}
	c.Mounts, c.Units = map[string]string{pgData: members[1]}, map[string]template.UnitResource{pgUnit: {ID: members[2]}}
	c.Machines[0].Files["/srv/systole/pg/files"] = inspect.File{}
	c.Machines[0].Files["/srv/systole/pg/files"+pgData] = inspect.File{}
	save(&c.Machines[1], c.Machines[0].Answers)
	return c
}

func stopUnits(c *Cluster) {
	for _, m := range c.Machines {
		m.Units[pgUnit] = inspect.Unit{Name: pgUnit}
	}
}

func stepTexts(steps ...[]Step) (all string) {
	for _, s := range slices.Concat(steps...) {
		all += s.What + "\n"
	}
	return all
}

func TestServiceIsFoundAndHandedOver(t *testing.T) {
	c := postgresPair()
	c.Machines[1].Mirrors = inspect.Mirrors{Minors: []int{1}, Ports: []int{7790}}
	site, plan, err := planned(c, pg)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"dirs=" + pgData, "from=a", "members=" + pgUnit + "/postgresql", "port=5432", "minor=3"} {
		if !slices.Contains(strings.Fields(site.Answers.Text), want) {
			t.Errorf("%s is missing in\n%s", want, site.Answers.Text)
		}
	}
	if strings.Contains(stepTexts(plan.Steps["a"]), "stop") || plan.LoadsOn("a") || !strings.Contains(plan.Handover.Data, "data of a (90.0 MiB)") {
		t.Errorf("%s%s", stepTexts(plan.Steps["a"]), plan.Handover.Data)
	}
	if _, plan, err = planned(formattedPair(t, datastep.Formatted), "service"); err != nil || !plan.LoadsOn("a") || plan.LoadsOn("b") {
		t.Errorf("a does not go ahead without b: %v\n%s", err, stepTexts(plan.Steps["a"]))
	}
}

func TestUsedStorageIsNeverFilledAgain(t *testing.T) {
	for _, story := range []struct {
		mark   datastep.Mark
		change func(*Cluster)
		want   string
	}{
		{datastep.Formatted, stopUnits, "and copy"},
		{datastep.Formatted, func(c *Cluster) { stopUnits(c); c.Attributes["a"]["service-pg"] = "origin" }, "Nothing is copied"},
		{datastep.Formatted, func(c *Cluster) { clear(c.Machines[0].Volumes) }, "on a is in use"},
		{datastep.HasData, stopUnits, "Nothing is copied"},
		{datastep.HasData, func(*Cluster) {}, "has been in the cluster before"},
		{datastep.Returned, stopUnits, "has been in the cluster before"},
		{datastep.Formatted, func(c *Cluster) { c.Machines[1].Answers = "from=b\n" }, "awaits [b]"},
	} {
		c := formattedPair(t, story.mark)
		story.change(c)
		_, plan, err := planned(c, pg)
		got := fmt.Sprint(err)
		if err == nil {
			got = stepTexts(plan.Handover.Before) + plan.Handover.Data + fmt.Sprint(" awaits ", plan.Handover.Awaits)
		}
		if !strings.Contains(got, story.want) {
			t.Errorf("%s: want %q, got %s", story.mark, story.want, got)
		}
	}
}

func TestHandoverWaitsForWatchdogs(t *testing.T) {
	c := formattedPair(t, datastep.Formatted)
	c.Voters = 3
	if _, plan, err := planned(c, pg+" fencing=watchdog"); err != nil || !slices.Equal(plan.Handover.Awaits, []string{"b"}) {
		t.Errorf("%v: the handover is %+v", err, plan.Handover)
	}
}

func TestServiceRefusals(t *testing.T) {
	for _, story := range []struct {
		more   string
		change func(c *Cluster, b *inspect.Machine)
		want   string
	}{
		{"", func(c *Cluster, _ *inspect.Machine) { c.Here = "b" }, "from is missing"},
		{"", func(_ *Cluster, b *inspect.Machine) { b.Groups["postgres"] = "111"; b.Accounts = accountsOf(*b) }, "GID 110 on a but 111 on b"},
		{"", func(_ *Cluster, b *inspect.Machine) { b.Accounts = nil }, "upgrade Systole there"},
		{" from=a", func(c *Cluster, _ *inspect.Machine) { c.Machines[0].Dirs[pgData] = inspect.Dir{OwnersUnknown: "slow"} }, "not known yet"},
		{"", func(_ *Cluster, b *inspect.Machine) { clear(b.Units) }, "b has no systemd unit " + pgUnit},
		{"", func(_ *Cluster, b *inspect.Machine) { b.Dirs[pgData] = inspect.Dir{Blocker: "is a mount point"} }, "on b is a mount point"},
		{"", func(c *Cluster, _ *inspect.Machine) { c.Mounts = map[string]string{pgData + "/15": "fs"} }, "the resource fs mounts"},
		{"", func(c *Cluster, _ *inspect.Machine) { c.Units = map[string]template.UnitResource{pgUnit: {ID: "old"}} }, "as the resource old"},
		{disks, func(_ *Cluster, b *inspect.Machine) { b.Disks[2].Size = 64 << 20 }, "does not fit"},
		{" storage=shared:/dev/disk/by-id/a,/dev/disk/by-id/b", func(_ *Cluster, b *inspect.Machine) { b.Disks[2].Size++ }, "are not the same disk"},
		{" clients=192.0.2.50 exports=" + pgData, func(c *Cluster, _ *inspect.Machine) { c.NFSServer = "nfs" }, "only one NFS server"},
		{" exports=" + pgData, nil, "clients is missing"},
		{" after-crash=wait", func(c *Cluster, _ *inspect.Machine) { c.Options = optionsOf("two-node-takeover=everything") }, "holds for all sites"},
		{" dirs=/var/lib", nil, "needs its own"},
		{" dirs=/etc/systemd/system", nil, "needs its own /etc/systemd"},
		{" dirs=/var/lib/postgres", nil, "a has no directory"},
		{" dirs=/srv/a-b,/srv/a/b", nil, "rename one of the directories"},
		{" dirs=none", nil, "crm template vip"},
		{" from=c", nil, "not one of the machines"},
	} {
		c := postgresPair()
		if story.change != nil {
			story.change(c, &c.Machines[1])
		}
		if _, _, err := planned(c, pg+story.more); !strings.Contains(fmt.Sprint(err), story.want) {
			t.Errorf("%s: %v, want %q", story.more, err, story.want)
		}
	}
}

func TestServiceWarnings(t *testing.T) {
	c := postgresPair()
	c.Machines[0].Services["postgresql"][0].Listens[0] = netip.MustParseAddrPort("127.0.0.1:5432")
	c.Machines[0].Dirs["/etc/postgresql"] = inspect.Dir{Links: map[string]string{"/etc/postgresql/keys": "/srv/keys"}}
	c.Machines[0].Writes.Traces = []leftbehind.Trace{{Unit: pgUnit, Node: "a", Dir: pgData, File: pgData + "/base"}}
	c.Machines[0].Writes.Guesses = []leftbehind.Trace{{Unit: pgUnit, Node: "a", Dir: "/dumps", File: "/dumps/all"}}
	c.Machines[0].Writes.HostNamed = []string{"/etc/postgresql/node@a"}
	site, _, err := planned(c, pg+" dirs=/etc/postgresql/")
	for _, want := range []string{
		"specify dirs=/etc/postgresql," + pgData, "specify except=" + pgData, `node@a" has the host name`,
		"listens on 127.0.0.1:5432", "leads to /srv/keys", "owns new files in /dumps",
	} {
		if got := fmt.Sprint(site.Warnings(*c)); err != nil || !strings.Contains(got, want) {
			t.Errorf("%v: want %q in %s", err, want, got)
		}
	}
}

func TestServiceExcepts(t *testing.T) {
	c := postgresPair()
	c.Machines[0].Writes.Traces = []leftbehind.Trace{{Unit: pgUnit, Node: "a", Dir: "/srv/dumps", File: "/srv/dumps/all"}}
	site, _, err := planned(c, pg+" except=/srv/dump*")
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(site.Warnings(*c)); strings.Contains(got, "dumps") {
		t.Errorf("an excepted directory gets a warning: %s", got)
	}
	if !strings.Contains(site.Script(), `same-files="except /srv/dump*"`) {
		t.Errorf("the standby check would not know the exception:\n%s", site.Script())
	}
}

func TestServiceFindsDirs(t *testing.T) {
	c := postgresPair()
	c.Machines[0].Files["/etc/postgresql"] = inspect.File{Path: "/etc/postgresql"}
	site, _, err := planned(c, pg)
	if err != nil || !strings.Contains(site.Answers.Text, "dirs="+pgData+"\n") {
		t.Errorf("a database: %v\n%s", err, site.Answers.Text)
	}
	c.Machines[0].Writes.Config = []string{"/etc/app"}
	c.Machines[0].Writes.Traces = []leftbehind.Trace{{Unit: "app", Node: "a", Dir: "/srv/app", File: "/srv/app/db"}}
	c.Machines[0].Writes.Guesses = []leftbehind.Trace{{Unit: "app", Node: "a", Dir: "/dumps", File: "/dumps/all"}}
	if _, _, err = planned(c, "service name=app units=app"); !strings.Contains(fmt.Sprint(err), "dirs=/etc/app,/srv/app ") {
		t.Errorf("an application: %v", err)
	}
	a := &c.Machines[0]
	a.Writes = inspect.Writes{}
	a.Files["/var/www"], a.Files["/var/lib/mysql"] = inspect.File{Path: "/var/www"}, inspect.File{Path: "/var/lib/mysql"}
	for roots, want := range map[string]string{
		"/var/www/shop /srv/blog /usr/share/phpmyadmin": "dirs=/srv/blog,/var/lib/mysql,/var/www ",
		"/srv/shop/public /srv/www":                     "dirs=/srv/shop,/srv/www,/var/lib/mysql ",
		"":                                              "dirs=/var/lib/mysql ", // a proxy
	} {
		a.Services["apache2"] = []inspect.Service{{Name: "apache2", DocumentRoots: strings.Fields(roots)}}
		if _, _, err = planned(c, "service name=web units=mariadb,apache2"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a web server with %q: %v", roots, err)
		}
	}
}

func TestSitesBesideEachOther(t *testing.T) {
	c := postgresPair()
	for _, m := range c.Machines {
		m.Units["haproxy"] = inspect.Unit{Name: "haproxy"}
	}
	var properties string
	for _, command := range []string{usualLamp, pg, "vip name=one service=haproxy address=192.0.2.22", "vip name=two service=haproxy address=192.0.2.23"} {
		site, plan, err := planned(c, command)
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		c.Resources = append(c.Resources, site.IDs("primitive", "group", "clone", "order", "colocation", "location")...)
		c.HasResources, c.Options = true, optionsOf("stonith-enabled=false", "accept-unfenced-data="+today)
		if slices.Contains(c.Resources, "one-service") {
			c.Units = map[string]template.UnitResource{"haproxy": {ID: "one-service", Clone: "one-services"}}
		}
		properties = stepTexts(plan.Properties)
	}
	if len(template.Union(c.Resources)) != len(c.Resources) || slices.Contains(c.Resources, "two-service") || !strings.Contains(properties, "two-node-takeover=addresses") {
		t.Errorf("%s\n%s", c.Resources, properties)
	}
}

func TestDataKeepsWaitingWhenAThirdNodeJoins(t *testing.T) {
	for command, waits := range map[string]bool{usualLamp: true, pg: true, pg + " after-crash=takeover": false} {
		_, plan, err := planned(postgresPair(), command)
		if got := stepTexts(plan.Properties); err != nil || strings.Contains(got, "unfenced-takeover=confirm") != waits {
			t.Errorf("%s: %v\n%s", command, err, got)
		}
	}
}

func namedService(t *testing.T, c *Cluster) *Template {
	tmpl, err := find("service").ForSite(map[string]string{"name": "pg"}, *c, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return tmpl
}

func TestRepeatedUpdateCopiesNothing(t *testing.T) {
	c := loadedPair(t)
	for _, copies := range []bool{true, false} {
		u, err := updateOf(namedService(t, c), c, map[string]string{"dirs": pgData + ",/etc/postgresql"})
		if err != nil {
			t.Fatal(err)
		}
		w, err := u.Plan(*c)
		if err != nil || strings.Contains(stepTexts(w.Before), "copy /etc/postgresql of a") != copies {
			t.Errorf("%v\n%s", err, stepTexts(w.Before))
		}
		c.Mounts["/etc/postgresql"] = "pg-dir-etc-postgresql"
		c.Groups["pg"] = append(c.Groups["pg"], "pg-dir-etc-postgresql")
	}
}

func TestUpdateComparesAnAddedDirectory(t *testing.T) {
	const zone = "/var/lib/bind"
	none, some, more := inspect.Dir{}, inspect.Dir{Files: 1, Bytes: 1 << 10}, inspect.Dir{Files: 2, Bytes: 9 << 10}
	const add, copies = "dirs=" + pgData + "," + zone, "copy " + zone + " of a"
	for _, story := range []struct {
		onA, onB      inspect.Dir
		changes, want string
	}{
		{some, none, add, copies},
		{none, none, add, copies},
		{more, some, add, copies},
		{none, some, add, zone + " has 1 KiB on b, but no files on a"},
		{none, some, add, "to use the files of b, run crm -w resource move pg b"},
		{some, more, add, "to use those of a, add from=a"},
		{more, inspect.Dir{Files: 1, Partial: true}, add, "has more than"},
		{none, some, "clients=192.0.2.0/24 exports=" + zone, "no files on a"},
		{none, some, add + ",/etc/postgresql", "no files on a"},
		{none, some, add + " from=a", copies},
		{some, none, add + " from=b", "copies only from the active machine"},
		{some, none, add + " from=c", "not one of the machines"},
		{some, more, "dirs=" + pgData + "/15", "copy " + pgData + "/15 of a"},
	} {
		c := loadedPair(t)
		for i, dir := range []inspect.Dir{story.onA, story.onB} {
			c.Machines[i].Dirs[zone], c.Machines[i].Dirs[pgData+"/15"] = dir, dir
		}
		c.Machines[0].Dirs["/etc/postgresql"] = more
		changes := map[string]string{}
		for word := range strings.FieldsSeq(story.changes) {
			name, value, _ := strings.Cut(word, "=")
			changes[name] = value
		}
		var w template.UpdatePlan
		u, err := updateOf(namedService(t, c), c, changes)
		if err == nil {
			w, err = u.Plan(*c)
		}
		got := fmt.Sprint(err)
		if err == nil {
			got = stepTexts(w.Before)
		}
		if !strings.Contains(got, story.want) {
			t.Errorf("%+v: got %s", story, got)
		}
	}
}

func TestOnlyTheMachineWithTheDataStarts(t *testing.T) {
	idle := func(c *Cluster, here string) *Cluster {
		stopUnits(c)
		save(&c.Machines[1], c.Machines[0].Answers)
		c.Here = here
		return c
	}
	replaced := idle(formattedPair(t, datastep.SecondHalf), "a")
	replaced.Attributes["a"]["service-pg"] = "prepared"
	for i, story := range []struct {
		*Cluster
		starts bool
	}{
		{loadedPair(t), true}, {idle(formattedPair(t, datastep.Returned), "a"), true}, {idle(formattedPair(t, datastep.Formatted), "a"), true},
		{idle(formattedPair(t, datastep.Returned), "b"), false}, {idle(formattedPair(t, datastep.HasData), "a"), false}, {replaced, false},
	} {
		goal, err := namedService(t, story.Cluster).Remembered(*story.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		r, err := goal.Removal(*story.Cluster, template.ByCopy)
		if err != nil || strings.Contains(stepTexts(r.After), "enable and start") != story.starts {
			t.Errorf("%d: %v\n%s", i, err, stepTexts(r.After))
		}
	}
}

func TestReturnedServiceDoesNotStartTwice(t *testing.T) {
	c := formattedPair(t, datastep.Returned)
	goal, _ := namedService(t, c).Remembered(*c)
	if _, err := goal.Removal(*c, template.ByCopy); !strings.Contains(fmt.Sprint(err), "running on b") {
		t.Errorf("got %v", err)
	}
}
