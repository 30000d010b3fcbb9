package pair

import (
	"cmp"
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	releases "systole/integration/namespaces/nscluster"
)

// These tests do what a site's owner does over the years, in a browser and with the recipes of the manual.

// TestOwnerOfANewSite uses the README's site, loses a machine, and replaces it.
func TestOwnerOfANewSite(t *testing.T) {
	m := siteWithDevice(t, 3*time.Second)
	m.healthyOn(m.a)
	m.run(m.a, "echo '"+greeting+"' >> /srv/site/settings.php")
	m.run(m.a, "echo 'Header set X-Owner me' > /etc/apache2/conf-enabled/mine.conf; crm resource reload web; crm cluster copy --yes")
	m.run(m.a, "cd /srv/site; mv wp-content wp-content.old; mkdir wp-content; tar -C wp-content.old -c . | tar -C wp-content -x")

	m.run(m.b, "echo 'ProxyPass /a http://127.0.0.1:1' > /etc/apache2/conf-enabled/spoiled.conf")
	m.refused(m.a, "crm health --check", "spoiled.conf")
	m.refused(m.a, "crm health --check", "ProxyPass") // on a slow machine, the first check's deadline comes before Apache's test
	m.run(m.a, "crm cluster copy --yes")
	m.checkStandby()

	o := m.logIn("http://"+address.String(), m.adminPassword())
	o.throughAPowerCut("/srv/site/wp-content")
	m.run(m.b, "grep 'BEGIN WordPress' /srv/site/.htaccess")

	m.must(m.a.Boot(t.Context()))
	m.healthyOn(m.a)
	m.replaceStandby()
	m.checkStandby()
	m.healthyOn(m.b)
	m.run(m.b, "curl -sI http://"+address.String()+"/ | grep X-Owner")
	o.readArticle()
}

// TestOwnerOfAnImportedSite brings a site, gives it HTTPS, and restores it, before a machine dies.
func TestOwnerOfAnImportedSite(t *testing.T) {
	m, _ := fenced(t, "apache2", "rm /usr/sbin/nginx")
	ca := m.startAuthority()
	m.bringOldSite()
	recipe := m.recipe("Bring an existing site", 0)
	m.apply(recipe[:1], "address="+address.String())
	m.healthyOn(m.a)
	m.follow(recipe[1:])
	m.follow(m.recipe("Turn on HTTPS", 0))
	m.follow(m.recipe("Back up and restore", 0))
	renewed := ca.renew(m.a)
	m.run(m.b, "systemctl start systole-site-renew systole-site-cron; ! pgrep apache2")
	m.refused(m.b, "crm site backup b.tar.gz", "on the active machine")

	m.run(m.a, "rm /srv/site/www/wp-login.php; mariadb old-blog -e 'DELETE FROM old_posts'")
	m.follow(m.recipe("Back up and restore", 1))
	m.checkStandby()

	o := m.logIn("https://"+hostName, "old password")
	o.throughAPowerCut("/srv/site/www/wp-content")
	o.url = "http://" + hostName
	o.visit("/", "location.protocol == 'https:' && "+shows("Café Überall")+" && "+shows("Žluťoučký kůň, 日本語, 𝄞"))
	o.shot("front")
	if ca.serial() != renewed {
		t.Error("b does not have the renewed certificate")
	}
	ca.renew(m.b)
}

// firstRelease is 1.0.0.
const firstRelease = "f9698dc9"

// TestOwnerOfAnOldSite updates an edited site of the first release, with nginx, and gives it a name and HTTPS.
func TestOwnerOfAnOldSite(t *testing.T) {
	needDebian(t)
	old, err := releases.Released(firstRelease)
	if err != nil {
		t.Fatal(err)
	}
	m, template := fenced(t, "nginx", "rm /usr/sbin/apache2; cp /outside"+old+"/* /usr/sbin/")
	ca := m.startAuthority()
	m.apply(template, "address="+address.String())
	m.run(m.a, "crm resource meta site set migration-threshold 5")
	m.until(m.a, "grep UpToDate/UpToDate /proc/drbd")
	m.healthyOn(m.a)
	m.withoutOutage("the upgrade", func() {
		m.refused(m.a, "dpkg -i systole_*.deb", "this node runs Systole 1.0.0, which is too old")
		m.reloadOnto(releases.Release140, m.Nodes...)
		m.reloadOnto(releases.LastRelease, m.Nodes...)
		for _, n := range m.Nodes {
			m.run(n, "sed -i s/64m/200m/ /etc/nginx/conf.d/systole-site.conf; dpkg -i systole_*.deb")
		}
		m.refused(m.b, "crm template lamp-pair --check", "would change")
	})
	m.follow(m.recipe("Update a site from an earlier release", 0))
	for _, n := range m.Nodes {
		m.run(n, "drbdsetup show site | grep 'ping-timeout.*80;'")
	}
	m.run(m.b, "grep 200m /etc/nginx/conf.d/systole-site.conf; crm configure show site | grep migration-threshold=5")
	m.run(m.a, "grep '/srv/site.*sync' /proc/mounts; echo '"+greeting+"' >> /srv/site/settings.php")
	m.follow(m.recipe("Set the host name", 0))
	m.follow(m.recipe("Turn on HTTPS", 0))
	m.follow(m.recipe("Back up and restore", 0))
	m.follow(m.recipe("Back up and restore", 1))
	m.checkStandby()

	m.logIn("https://"+hostName, m.adminPassword()).throughAPowerCut("/srv/site/wp-content")
	ca.renew(m.b)
}

// offline keeps WordPress from waiting for a name server that the lab does not have.
const offline = "; : > /etc/resolv.conf"

// fenced forms a pair with a fence device, and with room for two copies of a site. The browser takes much of this computer's time.
func fenced(t *testing.T, web, prepare string) (*machines, []labcluster.Typed) {
	m := newMachines(t, web)
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	for _, n := range m.Nodes {
		m.blankDisk(n, 512)
	}
	m.boot(prepare + offline)
	template := m.form()
	m.addFenceDevice()
	return m, template
}

// recipe returns the commands of one block under a heading of the manual.
func (m *machines) recipe(heading string, block int) []labcluster.Typed {
	page, err := os.ReadFile("../../../docs/website.md")
	m.must(err)
	blocks, err := labcluster.Steps(string(page), heading)
	m.must(err)
	return labcluster.Commands(blocks[block])
}

// follow types commands on a terminal. It answers with the token that was printed last, or else with yes.
func (m *machines) follow(commands []labcluster.Typed) {
	answer := "y"
	for _, c := range commands {
		output := m.run(m.node(c.On), "echo "+answer+" | script -qec '"+strings.Replace(c.Command, "apt install", "dpkg-query --show", 1)+"' /dev/null")
		answer = cmp.Or(labcluster.Token(strings.TrimPrefix(output, answer)), "y")
	}
}

// healthyOn waits until a failover would work, with the site on a machine.
func (m *machines) healthyOn(n *lab.Node) {
	m.Helper()
	m.until(n, "sleep 1; grep UpToDate/UpToDate /proc/drbd; crm health")
	m.run(n, "mountpoint /srv/site || { crm -w resource move site "+n.Name+"; crm -w resource clear site; mountpoint /srv/site; }")
	m.until(n, "sleep 1; crm health")
}

func (m *machines) checkStandby() {
	m.Helper()
	m.driver().Ready(m.a)
}

// throughAPowerCut works on the site, and cuts the power of a as soon as an article is acknowledged.
func (o *owner) throughAPowerCut(content string) {
	o.prettyPermalinks()
	o.installExtensions()
	o.until(o.a, "sleep 1; grep cli "+content+"/task || { systemctl status systole-site-cron; exit 1; }")
	o.writeArticle()
	o.a.PowerCut()
	o.until(o.b, "ip address | grep "+address.String())
	o.carryOn()
}

func (m *machines) bringOldSite() {
	script, err := os.ReadFile("testdata/old-site.sh")
	m.must(err)
	sh := exec.CommandContext(m.Context(), "sh", "-ec", string(script))
	sh.Dir = m.TempDir()
	if output, err := sh.CombinedOutput(); err != nil {
		m.Fatalf("%v\n%s", err, output)
	}
	m.run(m.a, "cp /outside"+sh.Dir+"/blog.* .")
}

// replaceStandby replaces b with a fresh machine, on which Debian has started Apache.
func (m *machines) replaceStandby() {
	m.withoutOutage("the replacement", func() {
		m.powerOff(m.b)
		m.must(m.b.WithDisk(768))
		m.blankDisk(m.b, 512)
		m.must(m.b.Boot(m.Context()))
		m.must(m.install(m.b, "rm /usr/sbin/nginx; pgrep apache2"+offline))
		m.follow(m.recipe("Replace a machine", 0))
		m.healthyOn(m.a)
	})
}

// withoutOutage checks that the web server on a is neither restarted nor out of reach during some work.
func (m *machines) withoutOutage(what string, work func()) {
	const server = "pgrep --oldest 'apache2|nginx'"
	before, began := m.run(m.a, server), time.Now()
	ctx, stop := context.WithCancel(m.Context())
	defer stop()
	outage := make(chan error, 1)
	go func() {
		defer close(outage)
		for tick := time.Tick(300 * time.Millisecond); ctx.Err() == nil; <-tick {
			conn, err := net.DialTimeout("tcp", address.String()+":80", m.DetectWithin)
			if err != nil {
				outage <- err
				return
			}
			conn.Close()
		}
	}()
	work()
	stop()
	if err := <-outage; err != nil || m.run(m.a, server) != before {
		m.Lab.Missed(began, "%s has interrupted the site (%v)", what, err)
	}
}
