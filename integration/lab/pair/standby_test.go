package pair

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/line"
	"systole/integration/lab/story"
	"systole/integration/namespaces/netlab"
)

// These tests let a standby decay, and run drills. TestDirectors has the drill of lvs-pair.

// decay is a script that spoils the standby, one that repairs it, and what "crm health" must say in between.
type decay struct{ spoil, repair, says string }

func moved(path, says string) decay {
	return decay{"mv " + path + " " + path + ".bak", "mv " + path + ".bak " + path, says}
}

// TestStandbyOfAnAddress is the template vip, whose nginx runs on both machines.
func TestStandbyOfAnAddress(t *testing.T) {
	m := newMachines(t, "nginx")
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	m.boot("")
	m.form()
	m.run(m.a, "crm template vip --apply --yes service=nginx address="+address.String())
	m.run(m.b, "crm template vip --apply --yes")
	m.checkStandby()
	active, standby := m.roles()

	m.run(standby, "echo 'lisen 81;' > /etc/nginx/conf.d/typo.conf")
	began := time.Now()
	for said := ""; !strings.Contains(said, `unknown directive "lisen"`); {
		if time.Since(began) > 5*time.Minute {
			t.Fatalf("after five minutes, crm health says:\n%s", said)
		}
		said, _ = m.try(active, "sleep 5; crm health || true")
	}
	t.Logf("the cluster named the fault by itself after %.0f s", time.Since(began).Seconds())
	m.refused(active, "crm cluster drill --yes", "not ready", "would not start again on "+standby.Name)
	m.run(active, "crm cluster copy --yes")
	m.until(active, "sleep 1; crm health")

	m.spoil(active, standby,
		decay{"systemctl mask nginx", "systemctl unmask nginx", "nginx.service is masked"},
		moved("/usr/sbin/nginx", "the program /usr/sbin/nginx is missing"),
		moved("/etc/nginx/sites-available/default", "sites-available/default ("),
	)
	client, leave := m.visit()
	m.drill(active, "", client)
	leave() // on a slow machine, this client and a director's start together make nginx miss its check

	// A director without connection synchronisation loads its scheduler only when it is promoted.
	m.run(active, `crm -w configure <<END
primitive lvs ocf:systole:ipvs params services="virtual tcp `+address.String()+`:81 scheduler=wrr; real `+standby.Addr.String()+`:81"
clone directors lvs meta promotable=true
colocation director-with-vip inf: directors:Promoted vip
commit
END`)
	m.until(active, "grep wrr /proc/net/ip_vs")
	m.spoil(active, standby, decay{"modprobe -r ip_vs_wrr; echo 'install ip_vs_wrr /bin/false' > /etc/modprobe.d/strict.conf",
		"rm /etc/modprobe.d/strict.conf", "the kernel module ip_vs_wrr"})
}

// TestStandbyOfASite is the template lamp-pair, with a fence device and a certificate from certbot.
func TestStandbyOfASite(t *testing.T) {
	m, template := fenced(t, "apache2", "rm /usr/sbin/nginx")
	const setPassword = " | crm resource secret set power password"
	m.run(m.a, "echo "+line.SwitchPassword+setPassword)
	m.apply(template, "address="+address.String())
	m.healthyOn(m.a)
	m.run(m.a, `mkdir -p /etc/ssl/shop /srv/site/letsencrypt/renewal; touch /srv/site/letsencrypt/renewal/shop.conf
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop -keyout /etc/ssl/shop/key -out /etc/ssl/shop/cert
		printf '%s\n' '<VirtualHost *:443>' 'SSLEngine on' 'SSLCertificateFile /etc/ssl/shop/cert' 'SSLCertificateKeyFile /etc/ssl/shop/key' \
			'</VirtualHost>' > /etc/apache2/sites-enabled/shop.conf
		a2enmod -q ssl; crm cluster copy --yes /etc/apache2 /etc/ssl/shop`)
	m.checkStandby()

	m.spoil(m.a, m.b,
		decay{"echo Lisen 81 > /etc/apache2/conf-enabled/typo.conf", "crm cluster copy --yes --from a --to b", "Invalid command 'Lisen'"},
		decay{"echo skip-grant-tables >> /etc/systole/site/my.cnf", "crm cluster copy --yes --from a --to b", "my.cnf (contents differ"},
		moved("/usr/sbin/mariadbd", "b is not ready to take over db"),
		moved("/usr/lib/apache2/modules/mod_rewrite.so", "mod_rewrite.so"),
		moved("/etc/ssl/shop/cert", "/etc/ssl/shop/cert"),
		moved("/usr/bin/certbot", "certbot, which a uses, is not installed"),
		decay{"sed -i.bak 's/^mysql:x:[0-9]*/mysql:x:777/' /etc/passwd", "mv /etc/passwd.bak /etc/passwd", "the user mysql has UID 777"},
		decay{"systemd-run -u squatter php -S 0.0.0.0:80; until ss -ltn | grep ':80 '; do sleep 0.2; done", "systemctl stop squatter", "port 80 is in use by php"},
		decay{"crm -w resource ban site b", "crm -w resource clear site", "cli-ban-site-on-b"},
		decay{"echo forgotten" + setPassword, "echo " + line.SwitchPassword + setPassword + "; crm resource cleanup power",
			"b cannot fence a with the device power"},
		decay{"drbdadm disconnect site", "drbdadm connect site || true", "disk is degraded"},
	)

	m.refused(m.a, "crm cluster drill --yes --fence", "run the drill on b")
	m.drill(m.b, "--fence", nil) // so busy a client would overload WordPress
	if resets := m.Lab.Switch.Calls("off", "reboot"); len(resets) != 1 {
		t.Errorf("want one reset, got %v", resets)
	}

	// No check opens the logs, so Apache fails only after the mirror has been promoted and mounted.
	m.run(m.b, "rm -f /var/log/apache2/error.log; mkdir /var/log/apache2/error.log")
	m.run(m.a, `if crm cluster drill --yes > said 2>&1; then exit 1; fi; cat said
		grep -q 'of web failed on b' said; grep -q 'site runs on a' said; crm status | grep 'Last drill: *failed'`)
	m.unconstrained(m.a)
	m.run(m.b, "curl -fsS -o /dev/null http://"+address.String())
}

func (m *machines) roles() (active, standby *lab.Node) {
	active = m.node(strings.TrimSpace(m.run(m.a, "crm_resource --resource vip --locate --quiet")))
	return active, story.Other([]*lab.Node{m.a, m.b}, active)
}

// conclusiveCheck repeats a check that a busy node has kept from finishing.
func (m *machines) conclusiveCheck(n *lab.Node) string {
	m.until(n, "crm health --check > /run/checked || [ $? != 3 ]")
	return m.run(n, "cat /run/checked")
}

// spoil expects the first conclusive check after each decay to name it.
func (m *machines) spoil(active, standby *lab.Node, all ...decay) {
	for _, d := range all {
		m.run(standby, d.spoil)
		if said := m.conclusiveCheck(active); strings.HasPrefix(said, "OK") || !strings.Contains(said, d.says) {
			m.Errorf("after %s: want a warning with %q", d.spoil, d.says)
		}
		m.run(standby, d.repair)
		m.checkStandby()
	}
}

// visit starts a client that connects to the virtual IP until it is told to leave, or the test ends.
func (m *machines) visit() (client *netlab.Client, leave func()) {
	ctx, leave := context.WithCancel(m.Context())
	client = netlab.NewClient(netip.AddrPortFrom(address, 80))
	client.Interval = m.Lab.Long(25 * time.Millisecond) // more requests would overload nginx in a lab machine
	var running sync.WaitGroup
	m.Cleanup(running.Wait)
	running.Go(func() { client.Run(ctx) })
	return client, leave
}

// drill runs one that must pass, and leave the site healthy where it was.
func (m *machines) drill(n *lab.Node, options string, client *netlab.Client) {
	home, _ := m.roles()
	began := time.Now()
	m.run(n, "crm cluster drill --yes "+options)
	if client != nil {
		m.Logf("clients waited %v", client.Outage(began))
	}
	m.run(n, "crm status | grep 'Last drill: *passed'")
	if said := m.conclusiveCheck(n); !strings.HasPrefix(said, "OK") {
		m.Errorf("after the drill: want OK, got\n%s", said)
	}
	m.unconstrained(home)
}

func (m *machines) unconstrained(home *lab.Node) {
	m.run(home, "ip address | grep -F "+address.String()+"; if cibadmin --query --scope constraints | grep drill; then exit 1; fi")
}
