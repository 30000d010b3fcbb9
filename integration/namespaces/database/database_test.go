package database

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

const (
	mariadbd = "/usr/sbin/mariadbd"
	// replicaAim is the most that a replica may cost the primary: the default ride-out and 2 s.
	replicaAim = 7 * time.Second
)

var wanted = os.Getenv("SYSTOLE_LONG") != ""

func TestMain(m *testing.M) {
	if !wanted {
		os.Exit(m.Run())
	}
	// They must be built outside the lab. The test that needs one reports a failure.
	_, _ = nscluster.Released(nscluster.Release140)
	_, _ = nscluster.Released(nscluster.LastRelease)
	nscluster.Main(m)
}

func needs(t *testing.T) {
	if !wanted {
		t.Skip("a long test: make long runs it")
	}
	if _, err := os.Stat("/usr/bin/mariadb-backup"); err != nil {
		t.Skip("needs mariadb-server and mariadb-backup")
	}
}

func TestSeedMariaDB(t *testing.T) {
	needs(t)
	seed(t, mariadbd, "mariadb-install-db --defaults-file=/srv/my.cnf --skip-test-db")
}

func TestSeedMySQL(t *testing.T) {
	needs(t)
	mysqld := needsMySQL(t)
	seed(t, mysqld, mysqld+" --defaults-file=/srv/my.cnf --initialize-insecure")
}

// needsMySQL returns the path of MySQL's server.
func needsMySQL(t *testing.T) string {
	prefix := os.Getenv("SYSTOLE_MYSQL")
	if prefix == "" {
		t.Skip("needs MySQL 8.4 or later: set SYSTOLE_MYSQL to the directory that has bin/mysqld")
	}
	return filepath.Join(prefix, "bin/mysqld")
}

// seed makes a pair of one server with a gigabyte of data.
func seed(t *testing.T, binary, install string) {
	s := begin(t, nscluster.Bin())
	s.fill(binary, install)
	s.crm("node standby b")
	s.must(s.Configure(t.Context(), fmt.Sprintf(server, binary)))
	stop := s.write()
	defer stop()
	before := max(s.peakMemory(s.a), s.peakMemory(s.b))
	s.costs("a seeding whose daemon ends halfway", replicaAim, func() {
		s.crm("node online b")
		s.await("half is copied", func() bool {
			return s.number(s.b, "du -smc /srv/mysql/.systole/seed-partial-* 2>/dev/null | tail -1 | cut -f1") > 400
		})
		s.must(s.SignalDaemon(s.b, syscall.SIGKILL))
		if s.sql(s.b, "SHOW DATABASES LIKE 'shop'") != "" || !strings.Contains(s.sh(s.b, "ls /srv/mysql/.systole"), "seed-partial") {
			t.Fatal("the seeding was not interrupted")
		}
		s.must(s.StartDaemon(s.b))
		s.await("health shows the progress", func() bool { return s.says("health", "MiB from a") })
		if !s.says("resource move dbs b", "nothing was changed") {
			t.Fatal("the primary may be moved to an instance that is being seeded")
		}
		if !s.says("node standby a", "nothing was changed") {
			t.Fatal("the primary may be stopped while its replica is seeded")
		}
		s.protected(s.b)
	})
	after := max(s.peakMemory(s.a), s.peakMemory(s.b))
	if t.Logf("the daemons' peak memory: %d MiB before, %d MiB after", before, after); after > before+64 {
		t.Error("a daemon's memory grows with the data")
	}
	s.await("the status shows the lag", func() bool { return s.says("status", "Replica: db on b, 0 s behind") })
	s.switchTo(s.b)
	s.costs("a rebuild", replicaAim, func() { t.Log(s.crm("database rebuild dbs a --yes")) })
	s.costs("a comparison", time.Second, func() { t.Log(s.crm("database compare db")) })
	s.switchTo(s.a)
	s.disturbReplica(s.b)
	stop()
	s.agree("shop.t, shop.big")
}

// fill runs a server by hand, without a binary log.
func (s *site) fill(binary, install string) {
	const where = " --user=mysql --datadir=/srv/mysql --skip-log-bin"
	s.sh(s.a, install+where)
	s.sh(s.a, binary+" --defaults-file=/srv/my.cnf --socket=/run/mysqld/mysqld.sock --pid-file=/run/mysqld/mysqld.pid --skip-innodb-doublewrite"+where+" >/dev/null 2>&1 &"+
		"until test -S /run/mysqld/mysqld.sock; do sleep 0.2; done")
	s.Log("the server's version is", s.sql(s.a, "SELECT VERSION()"))
	s.sql(s.a, schema+"CREATE TABLE shop.big (n SERIAL, data LONGBLOB);"+strings.Repeat("INSERT INTO shop.big (data) VALUES (REPEAT(MD5(RAND()), 131072));", 256)+"SHUTDOWN")
	s.sh(s.a, "while test -e /run/mysqld/mysqld.pid; do sleep 0.2; done; sleep 2")
}

// bringOnline checks that the replica could take over as soon as "crm -w node online" has returned.
func (s *site) bringOnline(n *netlab.Node) {
	s.Log(s.crm("-w node online " + n.Name))
	if s.says("--dry-run resource move dbs "+n.Name, "would be refused") {
		s.Error("the replica has not caught up")
	}
}

func (s *site) disturbReplica(n *netlab.Node) {
	signal := func(name string) { s.sh(n, "kill -"+name+" $(cat /run/mysqld/mysqld.pid)") }
	for _, fault := range []struct {
		name       string
		begin, end func()
	}{
		{"a hung replica", func() { signal("STOP") }, func() { signal("CONT") }},
		{"a replica in standby", func() { s.crm("-w node standby " + n.Name) }, func() { s.bringOnline(n) }},
		{"a crashed replica", func() { signal("KILL") }, func() {}},
	} {
		s.costs(fault.name, replicaAim, func() {
			fault.begin()
			s.writes()
			fault.end()
			s.protected(n)
		})
	}
}

func (s *site) number(n *netlab.Node, script string) int {
	number, err := strconv.Atoi(s.sh(n, script))
	s.must(err)
	return number
}

// peakMemory is in MiB.
func (s *site) peakMemory(n *netlab.Node) int {
	return s.number(n, fmt.Sprintf("awk '/VmHWM/ { print $2 }' /proc/%d/status", s.DaemonPID(n))) >> 10
}

// Each release is once the primary of the other, and the upgrade restarts no server.
func TestRollingUpgrade(t *testing.T) {
	needs(t)
	released := lastRelease(t)
	s := begin(t, released)
	s.must(s.Configure(t.Context(), fmt.Sprintf(server, mariadbd)+"location cli-prefer-dbs dbs role=Promoted inf: a\n"))
	s.protected(s.b)
	s.crm("resource clear dbs")
	s.sql(s.a, schema)
	stop := s.write()
	defer stop()
	servers := func() string {
		return s.sh(s.a, "cat /run/mysqld/mysqld.pid") + " " + s.sh(s.b, "cat /run/mysqld/mysqld.pid")
	}
	before := servers()
	sameServers := func() {
		if after := servers(); after != before {
			t.Errorf("the servers were %s, and are %s", before, after)
		}
	}
	upgrade := func(n *netlab.Node) {
		s.costs("the upgrade of "+n.Name, time.Second, func() { s.must(s.Upgrade(t.Context(), n, nscluster.Bin()), s.AwaitOnline(t.Context())) })
	}
	upgrade(s.b)
	s.switchTo(s.b)
	sameServers()
	s.costs("a hung replica of the old release", replicaAim, func() {
		s.sh(s.a, "kill -STOP $(cat /run/mysqld/mysqld.pid); sleep 9; kill -CONT $(cat /run/mysqld/mysqld.pid)")
		s.protected(s.a)
	})
	s.switchTo(s.a)
	upgrade(s.a)
	s.switchTo(s.b)
	sameServers()
	s.crm("database compare db")
	s.crm("database rebuild db a --yes")
	stop()
	s.agree("shop.t")
}

// The primary has gone on alone when it is lost. The administrator gives up those writes, and later rebuilds its instance.
func TestGivingUpThePrimary(t *testing.T) {
	needs(t)
	s := begin(t, nscluster.Bin())
	s.must(s.Configure(t.Context(), fmt.Sprintf(server, mariadbd)+"location cli-prefer-dbs dbs role=Promoted inf: a\n"))
	s.protected(s.b)
	s.crm("resource clear dbs")
	s.crm("-w node standby b")
	s.sql(s.a, "CREATE DATABASE lost; CREATE TABLE lost.t (n INT)")
	s.crm("-w node standby a --force")
	s.crm("node online b")
	s.await("health says why b is not promoted", func() bool { return s.says("health", "accept_data_loss") })
	if !s.says("database rebuild db b --yes", "no primary to copy from") {
		t.Error("the only data may be replaced")
	}
	s.crm("resource param db set accept_data_loss true")
	s.await("b is promoted", func() bool { return s.says("status", "Promoted: [ b ]") })
	s.crm("-w resource param db delete accept_data_loss")
	s.crm("node online a")
	s.await("health names the command", func() bool { return s.says("health", "crm database rebuild db a") })
	if !s.says("resource move dbs a", "nothing was changed") {
		t.Error("the primary may be moved to an instance that cannot rejoin")
	}
	if !s.says("database rebuild db b", "only a replica can be rebuilt") {
		t.Error("a rebuild of the primary is not refused before the question")
	}
	s.crm("database rebuild db a --yes")
	s.protected(s.a)
	s.sh(s.a, "test -d /srv/mysql.old-*/lost -a ! -d /srv/mysql/lost")
}
