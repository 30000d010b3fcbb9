package database

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) { lab.Main(m) }

const (
	vip = "10.77.0.100"
	// waitTimeout is how long each wait may take on the reference machine.
	waitTimeout = 90 * time.Second
	// lag is how far the replica is behind when it has to take over: far longer than a promotion may take.
	lag = 2 * time.Minute
	// reportTimeout is how soon commits must go on, or the status must say why they do not.
	reportTimeout = 10 * time.Second
	// takeover is how soon commits are to go on after the loss of a server, and restart after that of both.
	takeover, restart = 10 * time.Second, 30 * time.Second
)

// configuration has long intervals: what is to be noticed at once must not depend on them. Any failure would keep an instance away.
const configuration = `primitive db ocf:systole:mysql \
	params binary=%s config=/srv/my.cnf datadir=/srv/mysql enable_creation=true replication_passwd=secret \
	op start timeout=180s op stop timeout=120s op promote timeout=30s op demote timeout=120s op notify timeout=90s \
	op monitor interval=15s timeout=30s role=Promoted op monitor interval=16s timeout=30s role=Unpromoted
clone dbs db meta promotable=true clone-max=2 notify=true migration-threshold=1
` + surroundings

// surroundings are what the clone dbs needs: addresses and fencing.
const surroundings = `node a attributes db_mysql_master_IP=10.77.0.11
node b attributes db_mysql_master_IP=10.77.0.12
primitive db-ip ocf:systole:IPaddr2 params ip=` + vip + ` cidr_netmask=24 nic=eth0 op start timeout=60s op stop timeout=60s
primitive power stonith:fence_lab params pcmk_host_list="a b c" op start timeout=60s
location not-on-c dbs -inf: c
colocation ip-with-primary inf: db-ip dbs:Promoted
order primary-before-ip Mandatory: dbs:promote db-ip:start
property stonith-enabled=true stonith-action=off stonith-timeout=60s
`

// product is a kind of server.
type product struct {
	binary, settings string
	delay            string // statements that make a replica apply so many seconds late
	status           string
	create           []string // options that create a database, if that takes too long in a node
}

func TestMariaDB(t *testing.T) {
	play(t, product{
		binary: "/usr/sbin/mariadbd", settings: "innodb_log_file_size=16M\nloose-innodb_buffer_pool_size_max=64M", status: "SHOW SLAVE STATUS",
		delay: "STOP SLAVE; CHANGE MASTER TO MASTER_DELAY=%d; START SLAVE",
	})
}

func TestMySQL(t *testing.T) {
	prefix := os.Getenv("SYSTOLE_MYSQL")
	if prefix == "" {
		t.Skip("needs MySQL 8.4 or later: set SYSTOLE_MYSQL to the directory that has bin/mysqld")
	}
	play(t, product{
		binary: filepath.Join(prefix, "bin/mysqld"), settings: "innodb_redo_log_capacity=16M\nmysqlx=OFF\nperformance_schema=OFF", status: "SHOW REPLICA STATUS",
		delay:  "STOP REPLICA SQL_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_DELAY=%d; START REPLICA SQL_THREAD",
		create: []string{"--no-defaults", "--initialize-insecure", "--user=root", "--innodb-redo-log-capacity=16M"},
	})
}

// story is a cluster of two machines with a database each, and a third that only votes.
type story struct {
	*testing.T
	*labcluster.Cluster
	product
	clients    *clients
	stopWrites func()
}

// newStory defines the machines. They are still off.
func newStory(t *testing.T, c *clients) story {
	l := lab.New(t)
	if _, err := os.Stat("/usr/sbin/mariadbd"); err != nil { // also for its client and its user
		t.Skip("needs mariadb-server")
	}
	s := story{T: t, clients: c, Cluster: &labcluster.Cluster{Lab: l, Nodes: []*lab.Node{l.Node("a"), l.Node("b"), l.Node("c")}}}
	c.db = c.connect(vip)
	t.Cleanup(func() { c.db.Close() })
	for _, n := range s.Nodes[:2] {
		n.Memory = 768
		s.must(n.WithDisk(512))
	}
	return s
}

func play(t *testing.T, p product) {
	s := newStory(t, &clients{database: "shop", put: insertRow})
	s.clients.pause = min(s.Lab.Long(pause), longestPause)
	s.product = p
	s.Prepare = "mkdir /srv/mysql; echo '[mysqld]\nskip-name-resolve\ninnodb_buffer_pool_size=32M\ninnodb_use_native_aio=0\n" + p.settings + "' >/srv/my.cnf"
	s.must(s.Form(t.Context()))
	if p.create != nil {
		s.createOutside()
	}
	s.must(s.Configure(t.Context(), s.Nodes[2], fmt.Sprintf(configuration, p.binary)))
	primary, _ := s.protected()
	s.sql(primary, "CREATE DATABASE shop; CREATE TABLE shop.t (n INT PRIMARY KEY); CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop")
	for _, act := range []struct {
		name string
		play func(story)
	}{{"power cut", powerCut}, {"packets dropped", packetsDropped}, {"replica lags", replicaLags}} {
		if !s.Lab.Act(t, act.name, func(t *testing.T) { s.T = t; s.act(act.play) }) {
			break
		}
	}
}

// createOutside gives both machines an empty database that was made on this computer.
func (s story) createOutside() {
	dir := s.TempDir()
	pack := `"$0" "$@" --datadir=$PWD/data && tar -czf data.tgz -C data --exclude=auto.cnf .` // that file has the server's uuid
	create := exec.Command("sh", slices.Concat([]string{"-c", pack, s.binary}, s.create)...)
	create.Dir = dir
	if out, err := create.CombinedOutput(); err != nil {
		s.Fatalf("%v: %s", err, out)
	}
	archive, err := s.Lab.Put(filepath.Join(dir, "data.tgz"))
	s.must(err)
	s.must(s.Each(s.Nodes[:2], func(n *lab.Node) error {
		_, err := n.Shell(s.Context(), "tar -xzf "+archive+" -C /srv/mysql && chown -R mysql:mysql /srv/mysql && sync")
		return err
	}))
}

// act plays one fault while the clients write.
func (s story) act(fault func(story)) {
	s.stopWrites = s.clients.write(s.Context())
	defer s.stopWrites()
	s.writes(time.Now(), waitTimeout)
	s.Lab.Recovered()
	fault(s)
}

// recovers waits until the replica can take over again. Both servers then have the same rows, and all that were acknowledged.
func (s story) recovers() {
	primary, replica := s.protected()
	s.stopWrites()
	s.hasAll(primary)
	s.await("both servers have the same rows", waitTimeout, func() bool {
		here, err1 := s.clients.rows(s.Context(), primary.Addr.String())
		there, err2 := s.clients.rows(s.Context(), replica.Addr.String())
		return err1 == nil && err2 == nil && maps.Equal(here, there)
	})
}

func powerCut(s story) {
	primary, replica := s.protected()
	s.Lab.LAN.DropTCP(primary, replica, 3306) // for a moment, so that it dies with commits in its log that the replica lacks
	time.Sleep(s.clients.pause + 2*pause)
	primary.PowerCut()
	primary.Reconnect()
	s.writesAgain("power cut of the primary", takeover)
	s.hasAll(replica)
	s.reports("no replica can take over", waitTimeout)
	ctx, cancel := s.Lab.Within(s.Context(), waitTimeout)
	defer cancel()
	s.must(s.Return(ctx, primary, s.Nodes[2]))
	s.recovers()
}

func packetsDropped(s story) {
	primary, replica := s.protected()
	s.Lab.LAN.DropTCP(primary, replica, 3306)
	since := time.Now()
	s.await("commits go on, or the status says why not", reportTimeout+labcluster.RideOut, func() bool {
		return strings.Contains(s.crm("status"), "commits are blocked") || s.clients.wroteAfter(since)
	})
	s.writes(since, waitTimeout)
	s.reports("cannot replicate from the primary", reportTimeout)
	s.reports("no replica can take over", reportTimeout)
	primary.Reconnect()
	s.recovers()
}

func replicaLags(s story) {
	primary, replica := s.protected()
	s.await("the replica applies late", waitTimeout, func() bool { // a monitor that finds replication stopped begins it anew
		s.sql(replica, fmt.Sprintf(s.delay, int(lag.Seconds())))
		s.writes(time.Now().Add(3*time.Second), waitTimeout)
		return strings.Contains(s.sql(replica, s.status+`\G`), fmt.Sprint("SQL_Delay: ", lag.Seconds()))
	})
	s.reports("configured with a replication delay", waitTimeout)
	s.await("the replica is a member", waitTimeout, func() bool { return s.member(replica) })
	s.writes(time.Now(), waitTimeout)
	server := s.run(replica, "cat", "/run/mysqld/mysqld.pid")
	primary.PowerCut()
	since := time.Now()
	s.reports("has not yet applied", waitTimeout)
	last := slices.Max(s.clients.acknowledged())
	s.await("the replica has applied its backlog", lag+waitTimeout, func() bool {
		time.Sleep(time.Second) // reading must not slow it down
		have, _ := s.clients.rows(s.Context(), replica.Addr.String())
		return have[last]
	})
	s.writesAgain("takeover after a backlog", takeover) // only this part is up to the cluster
	if time.Since(since) < lag*9/10 {
		s.Error("the replica did not lag")
	}
	if s.run(replica, "cat", "/run/mysqld/mysqld.pid") != server {
		s.Error("the replica was restarted")
	}
	s.hasAll(replica)
}

// protected waits until both instances run, and the status has nothing to report.
func (s story) protected() (primary, replica *lab.Node) {
	s.Helper()
	s.await("the replica can take over", waitTimeout, func() bool {
		status := s.crm("status", "failcounts")
		if strings.Contains(status, "fail-count") {
			s.Fatalf("something has failed:\n%s", status)
		}
		for i, n := range s.Nodes[:2] {
			if strings.Contains(status, "Promoted: [ "+n.Name+" ]") {
				primary, replica = n, s.Nodes[1-i]
			}
		}
		if primary == nil || !strings.Contains(status, "Unpromoted: [ "+replica.Name+" ]") || strings.Contains(status, "Failed Resource Actions") {
			return false
		}
		return s.member(replica)
	})
	return primary, replica
}

// member tells whether a replica is on record as having all that was acknowledged.
func (s story) member(replica *lab.Node) bool {
	notes := s.crm("configure", "show")
	return strings.Contains(notes, "with="+replica.Name) && strings.Count(notes, "state=in") == 2
}

// hasAll fails if a server lacks a row that was acknowledged.
func (s story) hasAll(n *lab.Node) {
	s.Helper()
	acked := s.clients.acknowledged()
	have, err := s.clients.rows(s.Context(), n.Addr.String())
	s.must(err)
	s.Logf("%d rows were acknowledged, %s has %d", len(acked), n.Name, len(have))
	if lost := slices.DeleteFunc(acked, func(row int) bool { return have[row] }); len(lost) > 0 {
		lab.Broken(s, fmt.Sprintf("%s lacks %d rows that were acknowledged: %v", n.Name, len(lost), lost))
	}
}

func (s story) writes(since time.Time, within time.Duration) {
	s.Helper()
	s.await("clients write", within, func() bool { return s.clients.wroteAfter(since) })
}

// writesAgain waits for the end of an outage that has just begun, and judges it.
func (s story) writesAgain(fault string, target time.Duration) {
	s.Helper()
	since := time.Now()
	s.writes(since, waitTimeout)
	s.Lab.Outage(fault, since, time.Since(since), s.Target(target))
}

func (s story) reports(text string, within time.Duration) {
	s.Helper()
	s.await("the status says: "+text, within, func() bool { return strings.Contains(s.crm("status"), text) })
}

func (s story) await(what string, within time.Duration, holds func() bool) {
	s.Helper()
	began := time.Now()
	if !waittest.Within(s.Lab.Long(within), 300*time.Millisecond, holds) {
		s.Lab.GiveUp(s.T, "not within %v: %s\n%s", s.Lab.Long(within), what, s.crm("status")+s.crm("configure", "show", "type:node"))
	}
	if took := time.Since(began); took > time.Second {
		s.Logf("after %v: %s", took.Round(100*time.Millisecond), what)
	}
}

// crm asks the node that is never switched off. It has no answer while there is no DC.
func (s story) crm(args ...string) string {
	ctx, cancel := s.Lab.Within(s.Context(), waitTimeout)
	defer cancel()
	out, _ := s.Nodes[2].Run(ctx, append([]string{"crm"}, args...)...)
	return out
}

func (s story) sql(n *lab.Node, statements string) string {
	s.Helper()
	return s.run(n, "mariadb", "--no-defaults", "-S", "/run/mysqld/mysqld.sock", "-e", statements)
}

func (s story) run(n *lab.Node, argv ...string) string {
	s.Helper()
	ctx, cancel := s.Lab.Within(s.Context(), waitTimeout)
	defer cancel()
	out, err := n.Run(ctx, argv...)
	s.must(err)
	return out
}

func (s story) must(err error) {
	s.Helper()
	if err != nil {
		s.Lab.GiveUp(s.T, "%v", err)
	}
}
