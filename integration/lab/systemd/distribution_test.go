package systemd

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// TestDistributionUpgrade types the manual's upgrade of a lamp-pair site, with Debian's real packages. A directory that both machines
// share stands in for the mirror. The site's scheduled backups must follow it to the other machine.
func TestDistributionUpgrade(t *testing.T) {
	t.Setenv("SYSTOLE_ROOT", lab.Root("upgrade"))
	s := newSite(t, "a", "b")
	a, b := s.machines[0], s.machines[1]
	s.installSharedSite(t)
	run(t, a, `mariadb wordpress -e "UPDATE wp_posts SET post_title = 'From Debian 12'"; crm site schedule /var/backups/site --keep 1`)
	const served = "curl -fsS http://10.77.0.10/ | grep -c 'From Debian 12'"

	const backUp, upgrade, rejoin, move, finish = 0, 1, 2, 3, 4 // the blocks of commands in the manual
	s.typeUpgrade(t, backUp, nil)
	s.typeUpgrade(t, upgrade, nil)
	run(t, a, "test -e /run/systole-wordpress/wordpress.php; "+served)
	s.typeUpgrade(t, rejoin, nil)
	healthSays(t, a, "one-way", "b has PHP 8.4", "b has WordPress 6.8", "Finish the upgrade before you copy")
	s.typeUpgrade(t, move, nil)
	run(t, b, served)
	s.typeUpgrade(t, upgrade, a)
	s.typeUpgrade(t, finish, nil)
	healthSays(t, a, "OK: ")

	s.everywhere(t, "systemctl is-active systole-site-backup.timer; systemctl stop systole-site-backup.timer")
	run(t, b, "crm_attribute --name site-backup-saved --update 2020-01-01T00:00:00Z")
	run(t, a, "systemctl start systole-site-backup")
	healthSays(t, a, "backup is overdue")
	run(t, b, "touch /var/backups/site; ! systemctl start systole-site-backup")
	healthSays(t, a, "backup has failed", "on b")
	run(t, b, "rm /var/backups/site; crm_attribute --name site-backup-failed --update 2020-01-01T00:00:00Z; systemctl start systole-site-backup")
	run(t, b, "crm site restore --yes /var/backups/site/*; "+served)
	healthSays(t, a, "OK: ")

	run(t, a, "crm cluster drill --yes; crm -w node standby b; crm site restore --yes /var/backups/debian-12.tar.gz; "+served)
}

// healthSays waits for a report that has all of some words.
func healthSays(t *testing.T, m *machine, words ...string) {
	t.Helper()
	script := "sleep 1; crm health --check | tee /run/health || true"
	for _, word := range words {
		script += "\ngrep -q '" + word + "' /run/health"
	}
	until(t, m, script)
	t.Log(run(t, m, "cat /run/health"))
}

// typeUpgrade types one block of the page, on the machines that it names unless one is given.
func (s *site) typeUpgrade(t *testing.T, block int, on *machine) {
	page, err := os.ReadFile("../../../docs/maintenance.md")
	must(t, err)
	blocks, err := labcluster.Steps(string(page), "Upgrade a web site from Debian 12 to 13")
	must(t, err)
	for _, c := range labcluster.Commands(blocks[block]) {
		m := on
		if m == nil {
			m = s.machines[strings.Index("ab", c.On)]
		}
		switch c.Command {
		case "systemctl reboot":
			shutDown("reboot")(t, m)
			until(t, m, "sleep 1; crm status | grep -c 'Pair: together'")
			continue
		case "mariadb-upgrade":
			healthSays(t, m, "MariaDB 11.8 runs on the data of 10.11", c.Command)
		}
		output, err := m.Shell(t.Context(), "export DEBIAN_FRONTEND=noninteractive; exec 2>&1\n"+c.Command) // apt outlasts the usual timeout
		must(t, err)
		t.Logf("%s# %s\n%s", m.name, c.Command, output[max(0, len(output)-1200):])
	}
}

// installSharedSite leaves Debian's WordPress running on the first machine.
func (s *site) installSharedSite(t *testing.T) {
	a, b := s.machines[0], s.machines[1]
	nfs, err := net.Listen("tcp", "10.77.0.1:2049")
	must(t, err)
	defer nfs.Close()
	shared := filepath.Join(a.node.Dir, "shared")
	must(t, os.Mkdir(shared, 0o755))
	for _, m := range s.machines {
		m.switchOff()
		must(t, syscall.Mount(shared, m.root+"/mnt", "", syscall.MS_BIND, ""))
		must(t, m.write("/etc/apt/apt.conf.d/unattended", `APT::Get::Assume-Yes "true"; Acquire::Retries "0"; DPkg::Options { "--force-confold"; };`))
		must(t, m.switchOn())
		until(t, m, "systemctl is-active multi-user.target")
	}
	s.everywhere(t, `dpkg -i /root/build/*.deb; echo 'detect-within = 5s' >>/etc/systole/systole.conf
		printf '#!/bin/sh\nexec mount --bind /mnt /srv/site\n' >/usr/sbin/mount.nfs`)
	run(t, b, "crm cluster join a --start <<< "+labcluster.Token(run(t, a, "crm cluster init --start")))
	until(t, a, "sleep 1; crm status | grep -c 'Pair: together'")
	run(t, a, `crm configure property stop-all-resources=true
		crm template lamp-pair --apply --yes app=wordpress web=apache storage=10.77.0.1:/site address=`+vip.String()+" || crm configure show site")
	run(t, b, `crm -F resource param data set fstype none; crm -F resource param data set options bind; crm -F resource param data set device /mnt
		crm node standby b; crm -w configure property stop-all-resources=false; crm -w node online b`)
	healthSays(t, a, "OK: ")
}
