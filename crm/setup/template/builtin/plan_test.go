package builtin

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/options"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
	"systole/crm/setup/template/lamp"
)

const (
	lampPair        = "lamp-pair"
	storageMark     = "/etc/systole/site/storage"
	databaseDir     = "/srv/site/mysql"
	debianWordPress = "/usr/share/wordpress"
	versionFile     = "/wp-includes/version.php"
)

func optionsOf(pairs ...string) options.Options {
	set := cib.New("cluster_property_set", "id", "options")
	for _, p := range pairs {
		name, value, _ := strings.Cut(p, "=")
		set = set.Append(cib.New("nvpair", "id", name, "name", name, "value", value))
	}
	return options.Read(cib.New("configuration").Append(cib.New("crm_config").Append(set)), time.Time{})
}

// debianPair is a pair on which all packages for WordPress were just installed, with a blank disk in each machine.
func debianPair() *Cluster {
	c := &Cluster{Options: optionsOf(), Voters: 2, Addresses: map[string]netip.Addr{}}
	c.Attributes = map[string]map[string]string{"a": {lampPair: "prepared"}, "b": {lampPair: "prepared"}}
	for node, address := range map[string]string{"a": "192.0.2.11", "b": "192.0.2.12"} {
		m := inspect.Machine{
			Node: node, Release: thisRelease, Hostname: node + ".example.org", DRBD: "8.4.11", Installer: "apt",
			Nets:     []inspect.Net{{Device: "ens3", Address: netip.MustParsePrefix(address + "/24")}, {Device: "ens4", Address: netip.MustParsePrefix("10.1.0.1/24")}},
			Gateways: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
			Disks:    []inspect.Disk{{Path: "/dev/vda", Name: "/dev/vda", Size: 8 << 30, Use: "is in use"}, {Path: "/dev/vda14", Name: "/dev/vda14", Size: 3 << 20}, {Path: "/dev/vdb", Name: "/dev/disk/by-id/" + node, Size: 8 << 30, ReadsAsZeros: true}},
			Files:    map[string]inspect.File{"/dev/vda": {Path: "/dev/vda"}, "/dev/vda14": {Path: "/dev/vda14"}, "/dev/disk/by-id/" + node: {Path: "/dev/vdb"}},
			Units:    map[string]inspect.Unit{"apache2": {Name: "apache2", Enabled: true, Active: true}, "mariadb": {Name: "mariadb", Enabled: true, Active: true}},
			Users:    map[string]string{"www-data": "33", "mysql": "104"},
			Modules:  map[string]bool{"drbd": true, "ip_vs": true, "softdog": true},
			Ports:    map[uint16][]string{80: {"apache2"}},
		}
		for _, file := range installed {
			m.Files[file] = inspect.File{Path: file}
		}
		m.Rendered = new("")
		c.Machines, c.Addresses[node] = append(c.Machines, m), netip.MustParseAddr(address)
	}
	slices.SortFunc(c.Machines, func(a, b inspect.Machine) int { return strings.Compare(a.Node, b.Node) })
	return c
}

// planned does what crm template does up to the plan, with nobody to ask.
func planned(c *Cluster, command string) (Site, Plan, error) {
	words := strings.Fields(command)
	t := find(words[0])
	answers, err := parse(t, words[1:])
	c.Displaced = lamp.Displaced(*c)
	if err == nil {
		t, err = t.ForSite(answers, *c, nil, func(inspect.Questions) (Cluster, error) { return *c, nil })
	}
	var g Goal
	if err == nil {
		g, _, err = t.Goal(answers, *c, nil, today)
	}
	if err != nil {
		return Site{}, Plan{}, err
	}
	site, err := g.Site(*c)
	if err != nil {
		return site, Plan{}, err
	}
	plan, err := site.Plan(*c)
	return site, plan, err
}

// prepare runs a template for a machine, and changes the machine as its steps would. It returns what they say.
func prepare(t *testing.T, c *Cluster, side int, command string) (output string) {
	t.Helper()
	_, plan, err := planned(c, command)
	if err != nil {
		t.Fatal(err)
	}
	m := &c.Machines[side]
	for _, s := range plan.Steps[m.Node] {
		output += s.What + "\n"
		_, setsAttribute := s.Action.(datastep.SetAttribute)
		switch words := strings.Fields(s.Script); {
		case strings.HasPrefix(s.File.Path, inspect.AnswersDir):
			m.Rendered = &s.Record.Text
			m.Answers, m.AnswersSaved = s.File.Text, slices.MaxFunc([]time.Time{c.Machines[0].AnswersSaved, c.Machines[1].AnswersSaved}, time.Time.Compare).Add(time.Second)
		case s.File.Path != "":
			m.Files[s.File.Path] = inspect.File{Path: s.File.Path, Checksum: inspect.Checksum(s.File.Text)}
		case setsAttribute:
			c.Attributes[m.Node] = map[string]string{lampPair: "prepared"}
		case s.Action != nil:
			m.Disks[2].Use = "has data (drbd)"
			m.Files[storageMark] = inspect.File{Checksum: inspect.Checksum(markBy(s))}
		case words[0] == "systemctl":
			for _, unit := range words[3:] {
				m.Units[unit] = inspect.Unit{Active: words[3] != "--now"}
			}
			clear(m.Ports)
		case strings.Contains(s.Script, "softdog"):
			m.Watchdog = true
		}
	}
	return output
}

// markBy is the mark that a step leaves.
func markBy(s Step) string {
	switch a := s.Action.(type) {
	case datastep.CreateSite:
		return datastep.HasData.Text(a.Storage.Source)
	case datastep.JoinMirror:
		return datastep.SecondHalf.Text(a.Storage.Source)
	}
	return ""
}

const (
	usualLamp = "lamp-pair address=192.0.2.10"
	disks     = " storage=/dev/disk/by-id/a,/dev/disk/by-id/b"
)

func TestOnlyWhatCannotBeFoundIsAsked(t *testing.T) {
	for name, want := range map[string]string{"vip": "address fencing", "lvs-pair": "address servers port fencing", "lamp-pair": "address host admin-email after-crash"} {
		tmpl := find(name)
		var asked []string
		_, err := tmpl.Choose(map[string]string{}, *debianPair(), func(v form.Variable, def string, wrong error) (string, error) {
			asked = append(asked, v.Name)
			return map[string]string{"address": "192.0.2.10", "servers": "192.0.2.21,192.0.2.22"}[v.Name], wrong
		})
		if got := strings.Join(asked, " "); got != want || err != nil {
			t.Errorf("%s asks for %q, want %q: %v", name, got, want, err)
		}
	}
}

func TestSecondMachineAsksNothing(t *testing.T) {
	c := debianPair()
	prepare(t, c, 0, usualLamp)
	tmpl := find(lampPair)
	refuse := func(v form.Variable, _ string, _ error) (string, error) {
		return "", errors.New("it asks for " + v.Name)
	}
	if _, err := tmpl.Choose(map[string]string{}, *c, refuse); err != nil {
		t.Error(err)
	}
}

func TestFoundValues(t *testing.T) {
	for _, c := range []struct {
		command string
		change  func(*Cluster)
		want    string
	}{
		{usualLamp, func(*Cluster) {}, "interface=ens3 storage=/dev/disk/by-id/a,/dev/disk/by-id/b mirror=192.0.2.11,192.0.2.12 hostnames=a.example.org,b.example.org web=apache fencing=none tiebreaker=192.0.2.1"},
		{usualLamp, func(c *Cluster) { c.HasFenceDevices = true }, "fencing=configured"},
		{usualLamp, func(c *Cluster) { c.Voters = 3 }, "fencing=watchdog"},
		{usualLamp, func(c *Cluster) { c.Machines[1].Nets[0].Device, c.Machines[1].Gateways = "eth0", nil }, "interface=auto tiebreaker=none"},
		{"vip address=192.0.2.10", func(c *Cluster) { c.Machines[0].Units["haproxy"], c.Voters = inspect.Unit{}, 3 }, "service=apache2 fencing=none"},
		{"vip address=192.0.2.10 runs=once", func(c *Cluster) { c.Voters = 3 }, "fencing=watchdog"},
		{"vip address=192.0.2.10 bmc=10.9.0.1,10.9.0.2", func(*Cluster) {}, "fencing=ipmi"},
		{"lvs-pair address=192.0.2.10 servers=192.0.2.21", func(*Cluster) {}, "forward=dr check=http path=/ status=200-499"},
		{"lvs-pair address=192.0.2.10 servers=10.1.0.21,10.1.0.22 gateway=10.1.0.254 port=25", func(*Cluster) {}, "forward=masq check=tcp"},
	} {
		cluster := debianPair()
		c.change(cluster)
		site, _, err := planned(cluster, c.command)
		for _, want := range strings.Fields(c.want) {
			if !slices.Contains(strings.Fields(site.Answers.Text), want) {
				t.Errorf("%s: want %s, got %q (%v)", c.command, want, site.Answers.Text, err)
			}
		}
	}
}

// In either order one machine creates the data, the second needs no answers, and a further run has no steps.
func TestSecondRunChangesNothing(t *testing.T) {
	for _, first := range []int{0, 1} {
		c := debianPair()
		c.Voters = 3
		output := prepare(t, c, first, usualLamp) + prepare(t, c, 1-first, "lamp-pair")
		if strings.Count(output, "create the database") != 1 || strings.Count(output, "format the blank disk") != 2 || strings.Count(output, "feed the watchdog") != 2 {
			t.Errorf("the steps were:\n%s", output)
		}
		for _, resources := range [][]string{nil, {"vip", "wordpress"}} {
			c.Resources = resources
			for _, command := range []string{usualLamp, "lamp-pair"} {
				if _, plan, err := planned(c, command); err != nil || len(plan.Steps) != 0 || plan.Loaded != (resources != nil) {
					t.Errorf("%s with the resources %q: %+v, %v", command, resources, plan, err)
				}
			}
		}
	}
}

func TestSmallerDiskIsFormattedFirst(t *testing.T) {
	c := debianPair()
	c.Machines[1].Disks[2].Size--
	if _, plan, err := planned(c, usualLamp); plan.Creator != "b" {
		t.Errorf("%s creates the data: %v", plan.Creator, err)
	}
}

// Whatever is corrected or interrupted between the runs, the data is created once, or the template refuses.
func TestDataIsCreatedOnce(t *testing.T) {
	for _, c := range []struct {
		first  int
		change func(*Cluster)
		want   string
	}{
		{0, func(c *Cluster) { c.Machines[1].Disks[2].Size-- }, "smaller than the disk on a, which has the data"},
		{1, func(c *Cluster) { c.Machines[0].Disks[2].Size++ }, "was set up earlier as the second half of a mirror"},
		{0, func(c *Cluster) { delete(c.Machines[0].Files, storageMark) }, "on a has data (drbd)"},
		{0, func(c *Cluster) { c.Machines[0].Answers = "" }, "<nil>"},
	} {
		cluster := debianPair()
		prepare(t, cluster, c.first, usualLamp)
		c.change(cluster)
		_, plan, err := planned(cluster, usualLamp+disks)
		again := slices.ContainsFunc(slices.Concat(plan.Steps["a"], plan.Steps["b"]), func(s Step) bool { return strings.Contains(s.What, "create") })
		if !strings.Contains(fmt.Sprint(err), c.want) || err == nil && again {
			t.Errorf("%v, want %q; the data is created again: %v", err, c.want, again)
		}
	}
}

// The mark says where the data is, also if the other disk has become the smaller one. It counts only while its disk has data.
func TestMarkOfTheStorage(t *testing.T) {
	c := debianPair()
	c.Machines[0].Disks[2].Size++
	prepare(t, c, 1, usualLamp)
	c.Machines[0].Disks[2].Size--
	if _, plan, err := planned(c, usualLamp); err != nil || plan.Creator != "b" {
		t.Errorf("b has the data, and %s is to create it: %v", plan.Creator, err)
	}
	c.Machines[1].Disks[2].Use = ""
	if output := prepare(t, c, 1, usualLamp); !strings.Contains(output, "format the blank disk") {
		t.Errorf("an erased disk counts as prepared:\n%s", output)
	}

	c = debianPair()
	const onNFS = usualLamp + " storage=nas:/site"
	for mark, want := range map[string]bool{"": true, "data nas:/site\n": false} {
		c.Machines[0].Files[storageMark] = inspect.File{Checksum: inspect.Checksum(mark)}
		if output := prepare(t, c, 0, onNFS); strings.Contains(output, "create the database") != want {
			t.Errorf("with the mark %q the steps are:\n%s", mark, output)
		}
	}
}

// A wrong BMC or a failed format must not leave the machine's running servers stopped.
func TestServersAreStoppedLast(t *testing.T) {
	c := debianPair()
	output := prepare(t, c, 0, usualLamp+" bmc=10.9.0.1,10.9.0.2")
	if !regexp.MustCompile(`(?s)^ask the BMC of b.*format the blank disk.*stop and disable`).MatchString(output) {
		t.Errorf("the steps are:\n%s", output)
	}
}

// With fencing the peer may take over at any moment, so a side must not acknowledge writes that only it has.
func TestMirrorWaitsForFencing(t *testing.T) {
	tmpl := find("lamp-pair")
	for fencing, want := range map[string]string{"ipmi": "resource-and-stonith", "configured": "resource-and-stonith", "watchdog": "resource-and-stonith", "none": "resource-only"} {
		site, err := tmpl.Render(map[string]string{"fencing": fencing}, Cluster{}, today)
		if err != nil || !strings.Contains(site.Rendered.Text(site.MirrorFile()), "fencing "+want+";") {
			t.Errorf("fencing=%s: DRBD does not get %s: %v", fencing, want, err)
		}
	}
}

// A site that runs is the administrator's. A new machine gets its files and an empty side of the mirror.
func TestLoadedSite(t *testing.T) {
	c := debianPair()
	prepare(t, c, 0, usualLamp)
	prepare(t, c, 1, usualLamp)
	c.Resources = []string{"vip", "wordpress"}
	c.Machines[1].Files["/etc/systole/site/my.cnf"] = inspect.File{Checksum: "edited"}
	c.Machines[0] = debianPair().Machines[0]
	c.Machines[0].AddressesInUse = []netip.Addr{netip.MustParseAddr("192.0.2.10")}
	delete(c.Attributes, "a")
	want := regexp.MustCompile(`(?s)my.cnf.*copy from b: /etc/apache2.*the second half of the mirror.*stop and disable.*let the cluster use a for the site\n$`)
	if output := prepare(t, c, 0, "lamp-pair"); strings.Contains(output, "create") || !want.MatchString(output) {
		t.Errorf("the new machine's steps:\n%s", output)
	}
	if output := prepare(t, c, 1, "lamp-pair"); output != "" {
		t.Errorf("the old machine's steps:\n%s", output)
	}
	if _, _, err := planned(c, "lamp-pair hostnames=x,y"); err == nil {
		t.Error("another host name is accepted for the machine that has the data")
	}
}

// An answer can be corrected until the site is loaded, and what follows from it follows again.
func TestCorrectedAnswer(t *testing.T) {
	c := debianPair()
	prepare(t, c, 0, usualLamp)
	if output := prepare(t, c, 0, "lamp-pair address=192.0.2.20"); strings.Contains(output, "format") {
		t.Errorf("the steps were:\n%s", output)
	}
	if site, _, err := planned(c, "lamp-pair"); err != nil || !strings.Contains(site.Script(), `url="http://192.0.2.20"`) {
		t.Errorf("%v\n%s", err, site.Script())
	}
	if _, _, err := planned(c, "lamp-pair address=198.51.100.1"); err == nil {
		t.Error("an address in another network is put on the NIC that was found for the first one")
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		command string
		change  func(c *Cluster, b *inspect.Machine)
		want    string
	}{
		{"lamp-pair", nil, "address is missing"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { b.Disks[0].Use = "" }, "storage is missing"},
		{usualLamp + " storage=/dev/vda", nil, "/dev/vda on b is in use; its blank disks are /dev/disk/by-id/b"},
		{usualLamp + " storage=/dev/vda14", nil, "/dev/vda14 on a has only 3 MiB"},
		{usualLamp + " storage=/dev/sdx", nil, "a has no disk /dev/sdx"},
		{usualLamp + disks, func(_ *Cluster, b *inspect.Machine) { b.Disks[2].Use = "has data (drbd)" }, "on b has data (drbd); the machine has no blank disk"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { b.Files["/sys/block/drbd0"] = inspect.File{} }, "b is already using the DRBD device /dev/drbd0"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) {
			delete(b.Files, "/usr/sbin/drbdadm")
			delete(b.Files, "/usr/bin/php")
		}, "b is missing packages; there, run apt install php-cli drbd-utils"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { clear(b.Modules) }, "the kernel on b does not have the drbd module"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { b.Users["mysql"] = "107" }, "mysql has UID 104 on a but 107 on b"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { b.Ports[80] = []string{"haproxy"} }, "haproxy is using port 80 on b"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { clear(b.Units) }, "apache2 is using port 80 on b"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) {
			b.AddressesInUse = []netip.Addr{netip.MustParseAddr("192.0.2.10")}
		}, "b found another machine already using 192.0.2.10"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { b.Unreachable = []string{"192.0.2.1"} }, "b got no response from 192.0.2.1"},
		{usualLamp, func(c *Cluster, _ *inspect.Machine) { c.Resources = []string{"db"} }, "the site needs the resource name db"},
		{usualLamp + " mirror=192.0.2.12,192.0.2.11", nil, "a does not have the address 192.0.2.12"},
		{usualLamp + " fencing=watchdog", nil, "needs a third voter"},
		{usualLamp + " fencing=configured", nil, "the cluster has no fence device"},
		{usualLamp + " fencing=none", func(c *Cluster, _ *inspect.Machine) { c.HasFenceDevices = true }, "the cluster has fence devices"},
		{usualLamp, func(_ *Cluster, b *inspect.Machine) { b.Files["/etc/wordpress/config-default.php"] = inspect.File{} }, "which the cluster must write itself"},
		{"vip address=192.0.2.10", func(c *Cluster, _ *inspect.Machine) { c.HasResources = true }, "crm configure property two-node-takeover=addresses"},
		{"vip address=192.0.2.10 bmc=10.9.0.1,10.9.0.2", func(c *Cluster, _ *inspect.Machine) { c.Options = optionsOf("stonith-enabled=no") }, "crm configure property stonith-enabled=true"},
		{"vip address=192.0.2.10 tiebreaker=192.0.2.12", nil, "must not be one of the nodes (b)"},
		{"vip address=192.0.2.10/24", nil, "omit the prefix length"},
		{"vip address=192.0.2.12", nil, "b already has the address 192.0.2.12"},
		{"vip address=192.0.2.255", nil, "the first or last address"},
		{"vip address=198.51.100.1", nil, "interface is missing"},
		{"vip address=192.0.2.10", func(_ *Cluster, b *inspect.Machine) {
			*b = inspect.Machine{Node: "b", Error: "it does not answer"}
		}, "interface was not detected, and b cannot be checked: it does not answer"},
		{"vip address=198.51.100.1 interface=eth7", nil, "a has no NIC eth7"},
		{"vip address=192.0.2.10 interface=ens4", nil, "specify interface=ens3"},
		{"vip address=192.0.2.10 service=varnish", nil, "a has no systemd unit varnish"},
		{"vip address=192.0.2.10 nodes=a,c interface=ens3", nil, "c is not a cluster member"},
		{"lvs-pair address=192.0.2.10 servers=10.1.0.21 gateway=10.2.0.1", nil, "10.2.0.1 is not in any network that a is connected to"},
	} {
		cluster := debianPair()
		if c.change != nil {
			c.change(cluster, &cluster.Machines[1])
		}
		if _, _, err := planned(cluster, c.command); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.command, err, c.want)
		}
	}
}

// variants are answers for all branches of the texts.
var variants = map[string][][]string{
	"vip":       {{"runs=both", "runs=once"}, {"name=none", "name=proxy"}},
	"service":   {{"exports=/srv/share", "storage=shared:/dev/sdb", "storage=nas:/pg", "address-first=yes"}},
	"lvs-pair":  {{"forward=dr", "forward=masq", "forward=tun"}, {"check=tcp", "check=/"}},
	"lamp-pair": {{"drbd=8", "drbd=9", "storage=nas:/site"}, {"web=apache", "web=nginx"}, {"app=wordpress", "app=own"}, {"database=/usr/sbin/mariadbd", "database=/usr/sbin/mysqld"}},
}

// everyVariant calls try with all combinations.
func everyVariant(choices [][]string, chosen []string, try func([]string)) {
	if len(choices) == 0 {
		try(chosen)
		return
	}
	for _, c := range choices[0] {
		everyVariant(choices[1:], append(slices.Clone(chosen), c), try)
	}
}

func TestAllVariantsRender(t *testing.T) {
	common := [][]string{{"fencing=none", "fencing=ipmi", "fencing=configured", "fencing=watchdog", "fencing=proxmox"}, {"address=192.0.2.10", "address=2001:db8::10"}}
	for _, tmpl := range Templates {
		everyVariant(slices.Concat(common, variants[string(tmpl.Name)]), nil, func(chosen []string) {
			answers, _ := parse(tmpl, chosen)
			site, err := tmpl.Render(answers, Cluster{}, today)
			if err == nil {
				_, err = clitext.Statements(site.Script())
			}
			if err != nil || site.SuccessMessage == "" || !strings.HasSuffix(site.FailoverSummary(Cluster{Voters: 2}), ".") || !strings.HasSuffix(site.FailoverSummary(Cluster{Voters: 3}), ".") {
				t.Fatalf("%s %s: %v", tmpl.Name, chosen, err)
			}
		})
	}
}

func TestNotifySetsUpMailOfProblems(t *testing.T) {
	const alert = "people mail attributes server=mx:587 select problems to ops@example.org\n"
	for _, tmpl := range Templates {
		for _, notify := range []string{"ops@example.org", "none"} {
			site, err := tmpl.Render(map[string]string{"notify": notify, "mail-server": "mx:587"}, Cluster{}, today)
			if err != nil || strings.Contains(site.Script(), alert) != (notify != "none") {
				t.Errorf("%s notify=%s: %v\n%s", tmpl.Name, notify, err, site.Script())
			}
		}
	}
}

// An answer that is accepted must not be able to say more than itself in a shell script or a configuration, whether a
// person gave it or a machine had saved it.
func FuzzPairAnswers(f *testing.F) {
	for _, s := range []string{
		"storage=nas:/a;reboot", "storage=[::1]:/", "storage=/dev/a,/dev/b", "storage=$(x):/a", "host=a b", "service=-H x",
		"nfs-options=a'b", "bmc-options=a=b\ncommit", "servers=,", "fence-options=ip=$(x)", "takeover-deadline=1m",
		"hostnames=a,b{", "title=a\"", "dirs=/a b", "name=a;b", "members=a/$b", "exports=/srv/a\nclients=$(x)",
		"storage=shared:/a:/b", "app=own\nedition=3\nwebs=a\nmachines=a/192.0.2.1/x,b/192.0.2.2/y", "edition=2\napp=upstream",
	} {
		f.Add(s)
	}
	sites := []string{"fencing=ipmi\n", "fencing=vmware\n", "after-crash=takeover\n", "fencing=watchdog\nstorage=nas:/site\n"}
	f.Fuzz(func(t *testing.T, text string) {
		for _, tmpl := range Templates {
			for _, usual := range sites {
				site, _ := tmpl.SiteOn(inspect.Machine{Answers: usual + text, Rendered: &text})
				for name, value := range form.Read(site.Answers.Text) {
					if name == "clients" { // they are quoted wherever they are used
						value = strings.ReplaceAll(value, "*", "any")
					}
					reachesOnlyGo := name == "archive"
					isFreeText := name == "title" // it is quoted, which FuzzTitleStaysText checks
					if !reachesOnlyGo && !isFreeText && (strings.ContainsAny(value, "\"'`$;&|<>(){}\\#*\n") || strings.HasPrefix(value, "-")) {
						t.Errorf("%s: %s=%q", tmpl.Name, name, value)
					}
				}
			}
		}
	})
}
