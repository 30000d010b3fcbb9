package pair

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	releases "systole/integration/namespaces/nscluster"
)

// These tests follow a site through its life, with one template command for each change.

// TestLifeOfASite sets the README's WordPress up behind ufw, renames it, replaces a machine by one with another name and
// address, loses both, and brings the site back on two more, from its backups and the manual.
func TestLifeOfASite(t *testing.T) {
	m := newMachines(t, "apache2", "mariadb")
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	for _, n := range m.Nodes {
		m.blankDisk(n, 512)
	}
	m.boot(freshMachine)
	m.protect(func(n *lab.Node) string { return readmePorts(m.a, m.b) })
	template := m.form()
	if len(template) != 1 {
		t.Fatalf("the README has the template commands %v", template)
	}
	m.follow([]labcluster.Typed{{On: "a", Command: template[0].Command + " after-crash=wait host=old.example" +
		" admin-email=a@old.example address=" + address.String()}})
	m.healthyOn(m.a)
	m.run(m.a, `mariadb wordpress -e "UPDATE wp_options SET option_value = 'Sunrise' WHERE option_name = 'blogname'"
		crm resource meta site set migration-threshold 5`)
	served := "curl -fsS --resolve " + hostName + ":80:" + address.String() + " http://" + hostName + "/ | grep Sunrise"

	rename := m.recipe("Set the host name", 0)
	rename[0].On = "b" // the standby
	m.follow(rename)
	m.run(m.b, served+"; grep "+hostName+" /etc/apache2/sites-enabled/systole-site.conf; "+rename[0].Command+" --check")

	m.withoutOutage("the replacement", func() {
		m.powerOff(m.b)
		m.b = m.newMachine("c", m.a)
		m.run(m.a, readmePorts(m.b))
		m.follow(renamed(m.recipe("Replace a machine", 0), map[string]string{"b": "c"}))
		m.healthyOn(m.a)
	})
	m.healthyOn(m.b)
	m.run(m.a, served)

	m.a.PowerCut() // the last backup is of a broken mirror, which bars all other machines
	m.until(m.b, "sleep 1; stonith_admin --confirm a")
	m.until(m.b, "sleep 1; cibadmin --query --scope constraints | grep drbd-fence")
	m.run(m.b, `cd /lab; (umask 077; head -c 32 /dev/urandom | base64 > backup.key)
		crm cluster backup --key-file backup.key cluster.backup; crm site backup /root/site.tar.gz; cp /root/site.tar.gz .`)
	m.b.PowerCut()
	m.a = m.newMachine("d")
	m.b = m.newMachine("e", m.a)
	m.run(m.a, readmePorts(m.b)+"cp /lab/backup.key /lab/cluster.backup /lab/site.tar.gz .")
	rebuild := renamed(m.recipe("If both machines are lost", 0), map[string]string{"c": "d", "d": "e"})
	for i := range rebuild {
		rebuild[i].Command = strings.ReplaceAll(rebuild[i].Command, "192.0.2.13", m.a.Addr.String())
	}
	m.follow(rebuild)
	m.run(m.b, served+"; crm configure show site | grep migration-threshold=5; crm template lamp-pair --check")
	m.healthyOn(m.b)
	m.run(m.a, served)

	back := m.run(m.b, "crm template lamp-pair --remove --yes 2>&1 | sed -n 's/.*\\(crm template lamp-pair --apply\\)/\\1/p'")
	m.refused(m.a, "crm configure show | grep -e lamp -e site || echo gone; false", "gone")
	m.run(m.a, strings.TrimSpace(back)+" --yes; "+served)
}

const freshMachine = "rm /usr/sbin/nginx" + offline

// readmePorts returns the README's rules for ufw, with the mirror's port open for some machines.
func readmePorts(peers ...*lab.Node) string {
	rules := "ufw allow 7737; ufw allow 80,443/tcp\n"
	for _, peer := range peers {
		rules += "ufw allow proto tcp from " + peer.Addr.String() + " to any port 7788\n"
	}
	return rules
}

// newMachine boots a machine with a blank disk, the packages and a firewall.
func (m *machines) newMachine(name string, peers ...*lab.Node) *lab.Node {
	n := m.add(name, "apache2", "mariadb")
	m.blankDisk(n, 512)
	m.must(n.Boot(m.Context()))
	m.must(m.install(n, freshMachine))
	m.run(n, readmePorts(peers...)+labcluster.EnableUFW)
	return n
}

// renamed returns commands for other machines.
func renamed(commands []labcluster.Typed, names map[string]string) []labcluster.Typed {
	commands = slices.Clone(commands)
	for i, c := range commands {
		if name, isRenamed := names[c.On]; isRenamed {
			commands[i].On = name
		}
	}
	return commands
}

// TestSitesOfTheLastReleaseAreTakenIn upgrades clusters of 1.4.0 among visitors, by way of the release after it. Their values
// must reach the cluster without a command, and neither that nor the first --apply may restart anything.
func TestSitesOfTheLastReleaseAreTakenIn(t *testing.T) {
	t.Run("pair", func(t *testing.T) {
		m := shopMachines(t, "apache2")
		for _, n := range m.Nodes {
			disk, err := m.Lab.SharedDisk(n.Name+"-notes", 40)
			m.must(err)
			n.Disks = append(n.Disks, disk)
		}
		m.bootRelease140(`mkdir /srv/notes; for unit in notes idle; do
			printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/$unit.service; done`)
		s := m.openShop("storage=/dev/ubdb")
		for _, n := range m.Nodes {
			m.run(n, `crm template service --apply --yes name=notes units=notes dirs=/srv/notes from=a storage=/dev/ubdc address=10.77.0.101
				crm template vip --apply --yes name=front service=idle address=10.77.0.102`)
		}
		s.takeIn("lamp-pair", "service name=notes", "vip name=front")
	})
	t.Run("farm", func(t *testing.T) {
		m := shopMachines(t, "apache2")
		c := m.add("c", "apache2")
		m.bootRelease140("true")
		m.protectFarm(nil)
		s := m.openShop("nodes=a,b webs=a,b,c", c)
		s.php = s.Nodes
		s.takeIn("lamp-pair")
	})
}

func (m *machines) bootRelease140(more string) {
	old, err := releases.Released(releases.Release140)
	m.must(err)
	m.boot("cp /outside" + old + "/* /usr/sbin/; cp /usr/sbin/crm /usr/sbin/systole-tools; " + freshMachine + "\n" + more)
}

// takeIn upgrades all machines, and applies some templates.
func (s *shopSite) takeIn(templates ...string) {
	s.whole()
	began := time.Now()
	v := s.suffer(fault{harm: func() {
		for _, n := range slices.Backward(s.Nodes) {
			s.reloadOnto(releases.LastRelease, n)
		}
		for _, n := range slices.Backward(s.Nodes) {
			s.run(n, "dpkg -i systole_*.deb")
			s.until(n, "cmp /proc/$(systemctl show --value -p MainPID systoled)/exe /usr/sbin/systoled; crm_resource --wait")
		}
		s.until(s.b, fmt.Sprintf("sleep 2; [ $(crm configure show | grep -c '^property systole-template-') = %d ]", len(templates)))
		for _, template := range templates {
			s.run(s.b, "crm template "+template+" --apply --yes; crm template "+template+" --check")
		}
	}})
	fmt.Printf("| %s of 1.4.0 taken in | %s requests failed |\n", strings.Join(templates, ", "), v.failed())
	if steps := s.Steps(began); strings.Contains(steps, "stopped on") || len(v.requests.Failed()) > 0 {
		s.Lab.Missed(began, "nothing may stop or fail, but %s requests have failed, and the cluster did:\n%s", v.failed(), steps)
	}
}

// TestTwoLoadBalancers puts a second lvs-pair on the same directors, moves both, changes its address, and removes it.
func TestTwoLoadBalancers(t *testing.T) {
	m := newMachines(t)
	server, client := m.Lab.Node("web"), m.Lab.Node("client")
	m.boot("")
	m.form()
	m.run(server, `sysctl net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2; nginx
		for host in 100 101 102; do ip address add 10.77.0.$host dev lo; done`)
	answers := func(hosts string) {
		t.Helper()
		m.until(client, "sleep 1; for host in "+hosts+"; do curl -fsS -m 3 -o /dev/null http://10.77.0.$host/; done")
	}
	apply := "crm template lvs-pair --apply --yes servers=" + server.Addr.String()
	m.run(m.a, apply+" address=10.77.0.100")
	m.run(m.b, apply+" name=api address=10.77.0.101")
	answers("100 101")
	for _, n := range []*lab.Node{m.a, m.b} {
		m.run(n, "crm -w node standby "+n.Name)
		answers("100 101")
		m.run(n, "crm -w node online "+n.Name)
	}
	m.run(m.a, apply+" name=api address=10.77.0.102")
	answers("100 102")
	m.until(m.a, "sleep 1; crm health")
	m.refused(m.a, "crm template lvs-pair --remove --yes name=none", "remove it first")
	m.run(m.b, "crm template lvs-pair --remove --yes name=api")
	answers("100")
	m.refused(client, "curl -fsS -m 3 http://10.77.0.102/", "curl:")
}
