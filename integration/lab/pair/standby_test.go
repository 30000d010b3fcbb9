package pair

import (
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/drive"
	"systole/integration/lab/line"
	"systole/integration/lab/scenario"
)

// These tests let a standby decay, and run drills. TestDirectors has the drill of lvs-pair, and the suite systemd has the
// decays that need no kernel.

// TestStandbyOfADirector adds a director to the template vip.
func TestStandbyOfADirector(t *testing.T) {
	m := newMachines(t, "nginx")
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	m.boot("")
	m.form()
	m.run(m.a, "crm template vip --apply --yes service=nginx address="+address.String())
	m.run(m.b, "crm template vip --apply --yes")
	m.checkStandby()
	active, standby := m.roles()

	m.run(active, "crm resource meta vip set client-ports 80") // no server is behind the director's port

	// A director without connection synchronisation loads its scheduler only when it is promoted.
	m.run(active, `crm -w configure <<END
primitive lvs ocf:systole:ipvs params services="virtual tcp `+address.String()+`:81 scheduler=wrr; real `+standby.Addr.String()+`:81"
clone directors lvs meta promotable=true
colocation director-with-vip inf: directors:Promoted vip
commit
END`)
	m.until(active, "grep wrr /proc/net/ip_vs")
	m.driver().Spoil(active, standby, drive.Decay{Spoil: "modprobe -r ip_vs_wrr; echo 'install ip_vs_wrr /bin/false' > /etc/modprobe.d/strict.conf",
		Repair: "rm /etc/modprobe.d/strict.conf", Says: "the kernel module ip_vs_wrr"})
}

// TestStandbyOfASite is the template lamp-pair, with a fence device and a certificate from certbot.
func TestStandbyOfASite(t *testing.T) {
	m := siteWithDevice(t, 3*time.Second)
	m.healthyOn(m.a)
	m.run(m.a, `mkdir -p /etc/ssl/shop /srv/site/letsencrypt/renewal; touch /srv/site/letsencrypt/renewal/shop.conf
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop -keyout /etc/ssl/shop/key -out /etc/ssl/shop/cert
		printf '%s\n' '<VirtualHost *:443>' 'SSLEngine on' 'SSLCertificateFile /etc/ssl/shop/cert' 'SSLCertificateKeyFile /etc/ssl/shop/key' \
			'</VirtualHost>' > /etc/apache2/sites-enabled/shop.conf
		a2enmod -q ssl; crm cluster copy --yes /etc/apache2 /etc/ssl/shop`)
	m.checkStandby()

	m.driver().Spoil(m.a, m.b,
		drive.Decay{Spoil: "echo Lisen 81 > /etc/apache2/conf-enabled/typo.conf", Repair: "crm cluster copy --yes --from a --to b", Says: "Invalid command 'Lisen'"},
		drive.Decay{Spoil: "echo skip-grant-tables >> /etc/systole/site/my.cnf", Repair: "crm cluster copy --yes --from a --to b", Says: "my.cnf (contents differ"},
		drive.Moved("/usr/sbin/mariadbd", "b is not ready to take over site (db)"),
		drive.Moved("/usr/lib/apache2/modules/mod_rewrite.so", "mod_rewrite.so"),
		drive.Moved("/etc/ssl/shop/cert", "/etc/ssl/shop/cert"),
		drive.Moved("/usr/bin/certbot", "certbot, which a uses, is not installed"),
		drive.Decay{Spoil: "sed -i.bak 's/^mysql:x:[0-9]*/mysql:x:777/' /etc/passwd", Repair: "mv /etc/passwd.bak /etc/passwd", Says: "the user mysql has UID"},
		drive.Decay{Spoil: "systemd-run -u squatter php -S 0.0.0.0:80; until ss -ltn | grep ':80 '; do sleep 0.2; done", Repair: "systemctl stop squatter", Says: "port 80 is in use by php"},
		drive.Decay{Spoil: "crm -w resource ban site b", Repair: "crm -w resource clear site", Says: "cli-ban-site-on-b"},
		drive.Decay{Spoil: "echo forgotten" + setPassword, Repair: "echo " + line.SwitchPassword + setPassword + "; crm resource cleanup power",
			Says: "b cannot fence a with the device power"},
		drive.Decay{Spoil: "drbdadm disconnect site", Repair: "drbdadm connect site || true", Says: "site (disk) is degraded"},
	)

	m.refused(m.a, "crm cluster drill --yes --fence", "run the drill on b")
	m.a.ExpectFencing()
	m.driver().Drill(m.b, "--fence")
	m.driver().AtHome(m.a, address)
	if resets := m.Lab.Switch.Calls("off", "reboot"); len(resets) != 1 {
		t.Errorf("want one reset, got %v", resets)
	}

	// No check opens the logs, so Apache fails only after the mirror has been promoted and mounted.
	m.run(m.b, "rm -f /var/log/apache2/error.log; mkdir /var/log/apache2/error.log")
	m.run(m.a, `if crm cluster drill --yes > said 2>&1; then exit 1; fi; cat said
		grep -q 'of web failed on b' said; grep -q 'site runs on a' said; crm status | grep 'Last drill: *failed'`)
	m.driver().AtHome(m.a, address)
	m.run(m.b, "curl -fsS -o /dev/null http://"+address.String())
}

func (m *machines) roles() (active, standby *lab.Node) {
	active = m.node(strings.TrimSpace(m.run(m.a, "crm_resource --resource vip --locate --quiet")))
	return active, scenario.Other([]*lab.Node{m.a, m.b}, active)
}
