package pair

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	"systole/integration/lab/labcluster"
	"systole/integration/lab/scenario"
	releases "systole/integration/namespaces/nscluster"
)

// This test follows docs/website.md.

// secondRelease is 1.1.0.
const secondRelease = "6f01983f"

// TestFarmGrowsFromAnOldPair takes a site of 1.1.0 to three web machines, of which the third has no fence device, and back.
// It measures no times, because WordPress overloads the lab's machines.
func TestFarmGrowsFromAnOldPair(t *testing.T) {
	needDebian(t)
	old, err := releases.Released(secondRelease)
	if err != nil {
		t.Fatal(err)
	}
	m := farmMachines(t, "apache2")
	m.add("c", "apache2")
	m.boot("rm /usr/sbin/nginx; [ $(hostname) = c ] || cp /outside" + old + "/* /usr/sbin/" + offline + sparing)
	m.protectFarm(nil)
	pair := []*lab.Node{m.a, m.b}
	template := m.form()[0].Command + " --yes host=" + hostName + " address=" + address.String()
	m.addFenceDevice()
	ca := m.startAuthority()
	for _, n := range pair { // 1.1.0 prepares only the machine on which it is typed
		m.run(n, template)
	}
	m.healthyOn(m.a)
	m.follow(m.recipe("Turn on HTTPS", 0))
	f := farm{machines: m, url: "https://" + hostName, account: editor.Account{User: "admin", Password: m.adminPassword()}}
	author := editor.New(f.url, f.account, commandTime)
	m.must(author.Login(t.Context()))
	first, err := author.Post(t.Context(), "The first year", "Written on the pair", 0)
	m.must(err)

	m.reloadOnto(releases.Release140, pair...)
	m.reloadOnto(releases.LastRelease, pair...)
	for _, n := range pair {
		m.run(n, "dpkg -i systole_*.deb")
	}
	m.run(m.a, "echo '"+greeting+"' >> /srv/site/settings.php")
	m.run(m.a, "crm template lamp-pair --update --yes app=upstream archive="+m.archive())
	m.run(m.b, "crm template lamp-pair --update --yes")
	f.follow("Put the standby to work")
	f.servedBy(pair...)
	m.a.PowerCut()
	f.servedBy(m.b)
	m.must(m.a.Boot(t.Context()))
	f.healthyOn(m.a)
	f.follow("Add a machine")
	f.servedBy(m.Nodes...)
	m.checkStandby()
	f.refusesStrangers()
	f.locksSessions()
	m.run(m.a, "for i in 1 2 3 4 5 6; do curl -fsk -m 20 https://"+address.String()+"/machine.php?wait=1 & done | sort -u | grep -c . | grep 3")
	renewed := ca.renew(m.a)
	for _, n := range m.Nodes {
		if ca.serialAt(n.Addr) != renewed {
			t.Errorf("%s does not have the renewed certificate", n.Name)
		}
	}

	o := m.logIn(f.url, f.account.Password)
	o.prettyPermalinks()
	o.installExtensions()
	m.until(m.a, "sleep 2; grep cli /srv/site/www/wp-content/task")
	o.writeArticle()
	s := f.begin("a farm of three")
	s.Play(s.PowerCut("active machine", m.a, scenario.Targets{}))
	s.End()
	o.carryOn()

	f.healthyOn(m.a)
	m.run(m.a, "crm cluster drill --yes")
	m.refused(m.b, "crm site backup b.tar.gz", "on the active machine")
	m.run(m.a, "crm site backup site.tar.gz; rm -r /srv/site/www/wp-content/uploads; mariadb wordpress -e 'DELETE FROM wp_posts'")
	m.run(m.a, "crm site restore --yes site.tar.gz")
	f.servedBy(m.Nodes...)
	o.readArticle()
	f.follow("Go back to the pair")
	f.servedBy(m.a)
	m.checkStandby()
	m.leftNothing()
	o.readArticle()
	o.visit(fmt.Sprint("/?p=", first), shows("Written on the pair")+" && window.wpadminbar")
	o.shot("pair-again")
}

// sparing keeps PHP from asking for each of its scripts over the lab's slow network, every two seconds.
const sparing = "; for file in /etc/php/*/*/php.ini; do echo 'opcache.revalidate_freq = 600' >>$file; done"

func farmMachines(t *testing.T, web string) *machines {
	m := newMachines(t, web, "nfs-server")
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	for _, n := range m.Nodes {
		m.blankDisk(n, 640)
	}
	return m
}

// archive is upstream's WordPress, as the machines see it.
func (m *machines) archive() string { return "/outside" + os.Getenv("SYSTOLE_WORDPRESS") }

// farm is a running site.
type farm struct {
	*machines
	url     string
	account editor.Account
}

func (f farm) recipe(heading string) []labcluster.Typed {
	page, err := os.ReadFile("../../../docs/website.md")
	f.must(err)
	blocks, err := labcluster.Steps(strings.ReplaceAll(string(page), "192.0.2.11", f.a.Addr.String()), heading)
	f.must(err)
	return labcluster.Commands(blocks[0])
}

func (f farm) follow(heading string) {
	commands := f.recipe(heading)
	f.Logf("%s: %d commands", heading, len(commands))
	f.machines.follow(slices.DeleteFunc(commands, func(c labcluster.Typed) bool { return strings.Contains(c.Command, "systole_*.deb") }))
}

func (f farm) healthyOn(n *lab.Node) {
	f.Helper()
	f.until(n, "sleep 2; grep UpToDate/UpToDate /proc/drbd; crm health")
	f.run(n, "grep ro:Primary /proc/drbd || { crm -w resource move site "+n.Name+"; crm -w resource clear site; }")
	f.until(n, "sleep 2; crm health")
}

// farmPace stays below what the farm can serve, or "crm health" would call it busy for good. A page takes 2 s here, and even without
// visitors the active machine uses three quarters of a processor.
var farmPace = editor.Pace{Post: 15 * time.Second, Picture: 2, Comment: 2500 * time.Millisecond, Writers: 2, Visit: 4 * time.Second, Visitors: 1}

func (f farm) begin(name string) *scenario.Story {
	return scenario.Begin(f.T, scenario.Site{
		Cluster: f.Cluster, Name: name, Address: address, URL: f.url, Candidates: []*lab.Node{f.a, f.b},
		Account: f.account, Installed: true, Pace: farmPace, Services: []scenario.Service{scenario.Primary()},
		Repaired: func(context.Context) error {
			_, err := f.try(f.a, "sleep 5; grep ds:UpToDate/UpToDate /proc/drbd; crm health")
			return err
		},
	})
}
