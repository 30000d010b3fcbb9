package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const (
	sharedDatabase = `crm -w configure <<END
property accept-unfenced-data=$(date +%F)
primitive data ocf:systole:Filesystem params device=/disk/mysql directory=/var/lib/mysql fstype=none options=bind ` + timeouts + `
primitive db systemd:mariadb ` + timeouts + `
group store data db meta resource-stickiness=100
commit
END`
	guards   = "/etc/systemd/system.control/*/zz-systole-mounts.conf"
	guarded  = "systemctl show -P DropInPaths mariadb | grep -c systole-mounts"
	noServer = "if pgrep -a mariadbd; then exit 1; fi"
	addRow   = "mariadb -Ne 'insert into shop.sales values (1); select count(*) from shop.sales'"
	// strayUnit is a server that was started before there were guards.
	strayUnit = "until systemctl -q is-active mariadb; do rm -f " + guards + "; systemctl daemon-reload; systemctl start mariadb; done"
	// reinstall runs the scripts of an upgrade. The machines have no package archive.
	reinstall = `export DEBIAN_FRONTEND=noninteractive; dpkg-reconfigure mariadb-server`
)

// TestDatabaseOnSharedDisk starts MariaDB on the standby in all the usual ways. No row may get lost.
func TestDatabaseOnSharedDisk(t *testing.T) {
	s := newSite(t, "a", "b")
	s.shareDisk(t)
	s.followReadme(t, "")
	active, standby := s.machines[0], s.machines[1]
	run(t, active, "cp -a /var/lib/mysql /disk\n"+sharedDatabase)
	move := func() { run(t, active, "crm -w resource move store "+active.name+"; crm -w resource clear store") }
	move()
	run(t, active, "mariadb -e 'create database shop; create table shop.sales (n int)'")
	failover := func(wantRows string) {
		t.Helper()
		active, standby = standby, active
		move()
		if rows := run(t, active, addRow); rows != wantRows {
			t.Fatalf("%s has %s rows, want %s", active.name, rows, wantRows)
		}
	}

	t.Log("by hand, by a socket, by the package and at boot")
	until(t, standby, guarded)
	run(t, standby, "systemctl restart mariadb mysql; service mariadb start; "+noServer)
	run(t, standby, "systemctl start mariadb.socket; timeout 2 mariadb -e '' || true; systemctl stop mariadb.socket; "+noServer)
	run(t, standby, "systemctl enable mariadb; "+reinstall+"; "+noServer)
	run(t, standby, "systemctl disable systoled")
	shutDown("reboot")(t, standby)
	until(t, standby, "systemctl is-active multi-user.target")
	run(t, standby, noServer+"; systemctl disable mariadb; systemctl enable --now systoled")
	s.whole(t)
	failover("1")

	t.Log("a unit that runs anyway")
	run(t, standby, strayUnit)
	until(t, active, "{ crm health --check || true; } | grep -c 'store (mariadb) is running on "+standby.name+" outside'")
	failover("2")

	t.Log("the same beneath a disk that was mounted by hand")
	run(t, standby, strayUnit+"; mount --bind /disk/mysql /var/lib/mysql")
	failover("3")
	if log := run(t, active, "journalctl -b -u systoled"); !strings.Contains(log, "killing a server") {
		t.Error("the server was allowed to shut down onto the shared disk")
	}

	t.Log("a server outside of the unit")
	run(t, standby, "systemd-run --quiet mariadbd --user=mysql")
	until(t, standby, "mariadb -e 'select 1'")
	failover("4")

	t.Log("the guards go")
	run(t, standby, "systemctl stop systoled; "+guarded)
	run(t, active, "crm -w resource stop store; crm -w configure delete store db data")
	run(t, standby, "systemctl start systoled")
	for _, m := range s.machines {
		until(t, m, "! "+guarded)
	}
	s.whole(t)
	run(t, active, sharedDatabase)
	until(t, standby, guarded)
	run(t, standby, "crm cluster leave")
	until(t, standby, "! "+guarded)
	run(t, active, guarded+"; dpkg --remove systole; systemctl start mariadb; systemctl is-active mariadb")
}

// shareDisk gives all machines the same directory /disk.
func (s *site) shareDisk(t *testing.T) {
	disk := filepath.Join(filepath.Dir(s.machines[0].root), "disk")
	must(t, os.Mkdir(disk, 0o755))
	shutDown("poweroff")(t, s.machines...)
	for _, m := range s.machines {
		must(t, exec.Command("mount", "--mkdir", "--bind", disk, filepath.Join(m.root, "disk")).Run())
		must(t, m.switchOn())
		until(t, m, "systemctl is-active multi-user.target")
	}
}
