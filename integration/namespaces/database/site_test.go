package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

const waitTimeout = 5 * time.Minute

const settings = `[mysqld]
skip-name-resolve
innodb_use_native_aio=0
tmpdir=/run/mysqld
loose-mysqlx=OFF
`

const server = `primitive db ocf:systole:mysql params binary=%s config=/srv/my.cnf datadir=/srv/mysql log=/srv/log/error.log enable_creation=true replication_passwd=secret \
	op start timeout=180s op stop timeout=120s op promote timeout=120s op demote timeout=120s op notify timeout=90s \
	op monitor interval=5s timeout=60s role=Promoted op monitor interval=6s timeout=60s role=Unpromoted
clone dbs db meta promotable=true clone-max=2 notify=true
primitive db-ip ocf:systole:IPaddr2 params ip=10.77.0.100 cidr_netmask=24 op monitor interval=5s
colocation db-ip-with-primary inf: db-ip dbs:Promoted
order primary-before-db-ip Mandatory: dbs:promote db-ip:start
rsc_defaults resource-stickiness=100
property stonith-enabled=false accept-unfenced-data=2026-01-01
`

const schema = "CREATE DATABASE shop; CREATE TABLE shop.t (n INT PRIMARY KEY); CREATE USER shop IDENTIFIED BY 'shop'; GRANT ALL ON shop.* TO shop;"

// site is a pair without resources. The data directory of b is a mount point.
type site struct {
	*testing.T
	*nscluster.Cluster
	a, b *netlab.Node

	mu    sync.Mutex
	acked []ack
}

type ack struct {
	row int
	at  time.Time
}

func begin(t *testing.T, programs string) *site {
	s := &site{T: t}
	const state = "/mnt" // in memory, so that the cluster's log does not share one disk with both databases
	s.must(syscall.Mount("state", state, "tmpfs", 0, "mode=755"))
	t.Cleanup(func() { s.must(syscall.Unmount(state, syscall.MNT_DETACH)) })
	disks := t.TempDir()
	var err error
	s.Cluster, err = nscluster.Start(t.Context(), nscluster.Options{Dir: state, Bin: programs, Own: true, Nodes: 2, DetectWithin: 2 * time.Second})
	s.must(err)
	t.Cleanup(s.Lab.Close)
	s.a, s.b = s.Nodes[0], s.Nodes[1]
	for _, n := range s.Nodes {
		s.sh(n, fmt.Sprintf("mkdir %s/%s; mount --bind %[1]s/%[2]s /srv; echo '%s' >/srv/my.cnf; install -d -o mysql -g mysql /srv/mysql /srv/log /run/mysqld", disks, n.Name, settings))
		s.crm("node attribute " + n.Name + " set db_mysql_master_IP " + n.Addr.String())
		t.Cleanup(func() {
			if log, _ := os.ReadFile(n.Dir + "/systoled.log"); t.Failed() {
				t.Logf("%s:\n%s", n.Name, log)
			}
		})
	}
	s.sh(s.b, "mount --bind /srv/mysql /srv/mysql")
	return s
}

func (s *site) must(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

func (s *site) run(n *netlab.Node, argv ...string) string {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), waitTimeout)
	defer cancel()
	out, err := n.Run(ctx, nil, argv...)
	s.must(err)
	return strings.TrimSpace(out)
}

func (s *site) sh(n *netlab.Node, script string) string {
	s.Helper()
	return s.run(n, "sh", "-ec", script)
}

func (s *site) sql(n *netlab.Node, statements string) string {
	s.Helper()
	return s.run(n, "mariadb", "--no-defaults", "-u", "root", "-N", "-S", "/run/mysqld/mysqld.sock", "-e", statements)
}

func (s *site) try(command string) (string, error) {
	ctx, cancel := context.WithTimeout(s.Context(), waitTimeout)
	defer cancel()
	return s.Crm(ctx, s.a, strings.Fields(command)...)
}

func (s *site) crm(command string) string {
	s.Helper()
	out, err := s.try(command)
	s.must(err)
	return out
}

// says runs a command whose exit status does not matter.
func (s *site) says(command, text string) bool {
	out, err := s.try(command)
	return strings.Contains(fmt.Sprint(out, err), text)
}

func (s *site) await(what string, holds func() bool) {
	s.Helper()
	if !waittest.Within(waitTimeout, 200*time.Millisecond, holds) {
		s.Fatalf("never: %s\n%s", what, s.crm("status"))
	}
}

// protected waits until the replica can take over.
func (s *site) protected(replica *netlab.Node) {
	s.Helper()
	s.await(replica.Name+" can take over", func() bool {
		notes, _ := s.try("configure show")
		if !strings.Contains(notes, "with="+replica.Name) || !strings.Contains(notes, `state=in"`) {
			return false
		}
		// Release 1.1.0 calls every warning "degraded", also the one about a primary that it has started without TLS.
		onlyLacksTLS := s.says("health", "replication is not encrypted") && !s.says("health", "degraded on "+replica.Name)
		return onlyLacksTLS || !s.says("health", "degraded")
	})
}

// write has a client insert rows through the virtual IP, each over a new connection, until stop is called.
func (s *site) write() (stop func()) {
	cfg := driver.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd = "tcp", nscluster.VIP.Addr().String()+":3306", "shop", "shop"
	cfg.Timeout, cfg.ReadTimeout, cfg.Logger = 100*time.Millisecond, 10*time.Second, &driver.NopLogger{}
	connector, err := driver.NewConnector(cfg)
	s.must(err)
	db := sql.OpenDB(connector)
	db.SetMaxIdleConns(0)
	ctx, cancel := context.WithCancel(s.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		defer db.Close()
		for row := 0; ctx.Err() == nil; row++ {
			if _, err := db.Exec(fmt.Sprintf("INSERT INTO shop.t VALUES (%d)", row)); err == nil {
				s.mu.Lock()
				s.acked = append(s.acked, ack{row, time.Now()})
				s.mu.Unlock()
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
	s.writes()
	return func() {
		cancel()
		writing.Wait()
	}
}

func (s *site) acks() []ack {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acked
}

func (s *site) writes() {
	s.Helper()
	before := len(s.acks())
	s.await("the client writes", func() bool { return len(s.acks()) > before+5 })
}

// costs measures the longest time without an acknowledged write. As in the lab, three times the aim is a failure.
func (s *site) costs(what string, aim time.Duration, do func()) {
	s.Helper()
	first, began := len(s.acks()), time.Now()
	do()
	s.writes()
	var longest time.Duration
	for i, all := first, s.acks(); i < len(all); i++ {
		longest = max(longest, all[i].at.Sub(all[i-1].at))
	}
	s.Logf("%s took %.0f s: no write for %.2f s (aim: %v)", what, time.Since(began).Seconds(), longest.Seconds(), aim)
	if longest > 3*aim {
		s.Errorf("%s has held up writes for too long", what)
	}
}

func (s *site) switchTo(n *netlab.Node) {
	s.Helper()
	s.costs("a switch to "+n.Name, time.Second, func() {
		s.crm("-w resource move dbs " + n.Name)
		s.crm("resource clear dbs")
		s.protected(nscluster.Other(s.Nodes, n))
	})
}

// agree checks, by the servers' own means, that both have the same tables and every acknowledged row.
func (s *site) agree(tables string) {
	s.Helper()
	s.await("the checksums agree", func() bool { return s.sql(s.a, "CHECKSUM TABLE "+tables) == s.sql(s.b, "CHECKSUM TABLE "+tables) })
	rows := "\n" + s.sql(s.a, "SELECT n FROM shop.t") + "\n"
	for _, a := range s.acks() {
		if !strings.Contains(rows, fmt.Sprintf("\n%d\n", a.row)) {
			s.Fatalf("SAFETY: the acknowledged row %d is lost", a.row)
		}
	}
	s.Logf("both servers have all %d acknowledged rows", len(s.acks()))
}
