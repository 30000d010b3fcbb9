package systemd

import (
	"fmt"
	"strings"
	"testing"

	"systole/integration/lab"
	releases "systole/integration/namespaces/nscluster"
)

// packagedServer is one of Debian's servers. In write and read, $N is the number of a record; both run on the active machine.
type packagedServer struct {
	name, answers string
	// file has data. On the standby, it must be gone.
	file        string
	write, read string
}

var packagedServers = []packagedServer{{
	name: "pg", answers: "units=postgresql", file: "/var/lib/postgresql/15/main/PG_VERSION",
	write: `su - postgres -c "createdb r$N"`, read: `su - postgres -c "psql r$N -c 'select 1'"`,
}, {
	name: "db", answers: "units=mariadb", file: "/var/lib/mysql/r1/db.opt",
	write: `mariadb -e "create database r$N"`, read: `mariadb r$N -e 'select 1'`,
}, {
	name: "mail", answers: "units=postfix dirs=/etc/postfix,/var/spool/postfix,/var/lib/postfix,/var/mail,/home", file: "/var/mail/clerk",
	write: `echo record$N | sendmail clerk`, read: `grep record$N /var/mail/clerk`,
}, {
	name: "smb", answers: "units=smbd,nmbd dirs=/etc/samba,/var/lib/samba,/srv/office", file: "/srv/office/r1",
	write: `smbclient //127.0.0.1/office -U clerk%secret -c "put /etc/hostname r$N"`,
	read:  `smbclient //127.0.0.1/office -U clerk%secret -c "get r$N /dev/null"`,
}}

const (
	prepareServers = `useradd -m -u 1001 clerk; mkdir /home/clerk/.ssh; echo key >/home/clerk/.ssh/authorized_keys; touch /home/clerk/letter
		echo "listen_addresses = '*'" >/etc/postgresql/15/main/conf.d/lab.conf
		printf '[mysqld]\nbind-address = 0.0.0.0\n' >/etc/mysql/mariadb.conf.d/90-listen.cnf
		postconf myhostname=mail.example.test mydestination=mail.example.test 'myorigin=$myhostname'
		systemctl disable --now mariadb.socket; systemctl enable postgresql; systemctl restart postgresql mariadb postfix`
	serverPackages = "postgresql-common postgresql-15 mariadb-server postfix samba samba-common"
	upgradeServers = "DEBIAN_FRONTEND=noninteractive apt-get install -y -o Dpkg::Options::=--force-unsafe-io " +
		"--allow-downgrades --reinstall /root/*.deb; test -z \"$(dpkg --audit)\""
	// invocations changes whenever one of the servers restarts.
	invocations = "systemctl show -P InvocationID postgresql@15-main mariadb postfix@- smbd nmbd"
)

// TestOldCopyIsSetAside has two services from release 1.4.0 and two new ones. The standby must hide the data from before the
// cluster, refuse writes, and still upgrade the servers' packages.
func TestOldCopyIsSetAside(t *testing.T) {
	t.Setenv("SYSTOLE_ROOT", lab.Root("servers"))
	s := newSite(t, "a", "b")
	a, b := s.machines[0], s.machines[1]
	p := officePair{site: s, t: t, a: a, b: b}
	record := func(m *machine, script string, n int) { t.Helper(); until(t, m, fmt.Sprintf("N=%d\n%s", n, script)) }
	adopt := func(servers []packagedServer, firstAddress int) {
		for i, v := range servers {
			record(a, v.write, 1)
			record(a, v.read, 1)
			p.adopt(officeService{name: v.name, address: fmt.Sprint("10.77.0.", firstAddress+i), answers: v.answers})
		}
	}
	moveAll := func(to *machine) {
		for _, v := range packagedServers {
			p.say(to, fmt.Sprintf("crm -w resource move %s %s; crm -w resource clear %[1]s", v.name, to.name))
		}
	}
	wantStandby := func(m *machine) {
		t.Helper()
		for _, v := range packagedServers {
			p.say(m, "test ! -e "+v.file)
		}
		for _, dir := range strings.Fields("/var/lib/postgresql /var/lib/mysql /var/spool/postfix /var/mail /home /var/lib/samba /srv/office") {
			p.say(m, "! touch "+dir+"/new", "Operation not permitted")
		}
		p.say(m, "grep key /home/clerk/.ssh/authorized_keys; test ! -e /home/clerk/letter")
		p.say(m, "! timeout 20 sendmail clerk </etc/hostname", "not allowed to submit mail")
		until(t, m, "crm health --check")
	}

	run(t, a, "cd /root; for package in "+serverPackages+"; do bash -s $package <<'END'\n"+repackScript+"\nEND\ndone")
	s.formWithRelease(t, releases.Release140)
	s.everywhere(t, prepareServers)
	run(t, a, oldOffice)
	earlier := []packagedServer{packagedServers[0], packagedServers[2]}
	adopt(earlier, 21)
	run(t, b, "test -e "+earlier[0].file)

	t.Log("the update stops nothing")
	running := run(t, a, invocations)
	s.reloadOnto(t, releases.LastRelease)
	for _, m := range []*machine{b, a} {
		run(t, m, "dpkg -i /root/build/*.deb")
		until(t, m, "cmp /proc/$(systemctl show -P MainPID systoled)/exe /usr/sbin/systoled; crm status | grep 'Pair: together'; crm_resource --wait")
	}
	for _, v := range earlier {
		p.say(a, template+"--update name="+v.name, "was changed on a and b")
		p.say(b, template+"--update name="+v.name, "nothing changed")
	}
	if now := run(t, a, invocations); now != running {
		t.Errorf("a server has restarted:\n%s\n%s", running, now)
	}
	adopt([]packagedServer{packagedServers[1], packagedServers[3]}, 23)
	wantStandby(b)

	t.Log("the source becomes the standby, and is upgraded")
	moveAll(b)
	for _, v := range packagedServers {
		record(b, v.write, 2)
		record(b, v.read, 2)
	}
	wantStandby(a)
	p.say(a, "ls /var/lib/mysql.before-db/r1 /srv/office.before-smb/r1; grep record1 /var/mail.before-mail/clerk")
	p.say(a, upgradeServers+"; ! pgrep -x 'postgres|mariadbd|master|smbd'")
	wantStandby(a)
	p.say(a, "! touch /var/lib/mysql/mysql/new", "Operation not permitted")

	t.Log("back to the source, and out of the cluster")
	moveAll(a)
	for _, v := range packagedServers {
		record(a, v.write, 3)
		p.say(a, template+"--remove name="+v.name, "runs on a alone", "no longer runs on b")
		for n := 1; n <= 3; n++ {
			record(a, v.read, n)
		}
	}
	s.everywhere(t, "touch /var/lib/mysql/new /home/new; ls /home/clerk/letter; test -z \"$(ls /etc/systole/services)\"\n"+
		"test -z \"$(grep -r systole /etc/dpkg /etc/postfix/main.cf)\"; postconf authorized_submit_users | grep anyone")
	p.say(a, upgradeServers)
}
