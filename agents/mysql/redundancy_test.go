package mysql

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// longBoth is a story with each kind of server that takes seconds with either.
func longBoth(t *testing.T, story func(*testing.T)) {
	long(t)
	t.Parallel() // they mostly wait
	both(t, story)
}

// notices fails unless the watch of an instance asks for a monitor after something was done.
func (m *machine) notices(done func()) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	op, noticed := m.op, make(chan bool, 1)
	op.Params = m.params
	go func() { noticed <- m.agent.Watch(ctx, op) }()
	done()
	if !<-noticed {
		m.t.Fatalf("the watch of %s noticed nothing", m.op.Node)
	}
}

// A replica that stands still keeps its connection, as one whose packets are lost does.
func TestSilentReplicaIsDropped(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newPair(t)
		b.hang()
		var committed <-chan error
		a.notices(func() { committed = a.commit("CREATE DATABASE shop") })
		for range 3 { // the silent connection does not make it a member again
			a.says(resources.ActionMonitor, resources.DegradedPromoted, "no replica can take over")
		}
		if err := <-committed; err != nil || len(c.note("a").With) > 0 {
			t.Errorf("the commit returns %v, and the note is %v", err, c.note("a"))
		}
		a.exec("CREATE TABLE shop.t (n INT PRIMARY KEY)")
	})
}

// MariaDB reports to the client of a killed query that its commit is done. Nothing waits then, and the row has no copy.
func TestCommitThatReturnsUnconfirmedIsNoticed(t *testing.T) {
	long(t)
	_, a, b := newPair(t)
	a.shop()
	b.hang()
	committed := a.commit("INSERT INTO shop.t VALUES (1)")
	a.exec("KILL QUERY " + a.word("SELECT id FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'"))
	if err := <-committed; err != nil {
		t.Fatal("docs/safety.md says that this commit returns: ", err)
	}
	a.says(resources.ActionMonitor, resources.DegradedPromoted, "no replica can take over")
}

func TestOutsiderThatConfirms(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newPair(t)
		backup := newMachine(t, "backup")
		backup.params["additional_parameters"] += " --server-id=99 " + dialect.Phrase{"", "--gtid-mode=ON --enforce-gtid-consistency --plugin-load-add=semisync_replica.so"}[a.dialect]
		backup.do(resources.ActionStart, resources.OK)
		backup.exec(fmt.Sprintf(dialect.ChangeSource[a.dialect], session.Quote(c.kept["a"]["db_mysql_master_IP"]), "33306", "'repl'", session.Quote(a.params["replication_passwd"])))
		attach := func(confirming bool, confirmers int) {
			backup.stopReplica("")
			backup.exec(fmt.Sprint("SET GLOBAL ", dialect.SemiSyncReplica[a.dialect], "=", confirming))
			backup.exec(dialect.StartReplica[a.dialect])
			a.await("it is attached", func(ctx context.Context, s *session.Session) (bool, error) {
				hosts, _ := s.Rows(ctx, dialect.ShowReplicas[a.dialect])
				now, err := s.Commits(ctx)
				return len(hosts) == 2 && now.Confirmers == confirmers, err
			})
		}
		attach(false, 1)
		a.do(resources.ActionMonitor, resources.RunningPromoted)
		attach(true, 2)
		for range 3 {
			a.says(resources.ActionMonitor, resources.DegradedPromoted, "a replica outside the cluster")
			b.says(resources.ActionMonitor, resources.Degraded, "cannot take over yet")
		}
		a.kill()
		c.running("b")
		b.says(resources.ActionPromote, resources.ErrGeneric, "accept_data_loss")
	})
}

// What is set in a server that runs can take the redundancy away too.
func TestSettingsThatChange(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, _ := newPair(t)
		timeout := "SET GLOBAL " + dialect.SemiSyncStatusPrefix[a.dialect] + "timeout="
		a.exec(timeout + "1000")
		a.says(resources.ActionMonitor, resources.DegradedPromoted, "timeout is 1000")
		if n := c.note("a"); len(n.With) > 0 {
			t.Errorf("the note still proves something: %v", n)
		}
		a.exec(timeout + optionfile.Forever)
		c.settle("b is a member again", func() bool { return c.note("b").Gen == 2 && c.protected("b")() }, "a", "b")
	})
}

func TestSessionDefaultsOfTheSite(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c := newClone(t, "a", "b")
		c.running("a", "b")
		for _, m := range c.machines {
			m.params["additional_parameters"] += " --autocommit=0 --completion-type=RELEASE"
			m.do(resources.ActionStart, resources.OK)
		}
		c.machines["a"].do(resources.ActionPromote, resources.OK)
		c.settle("b holds everything", c.protected("b"), "a", "b")
		c.machines["a"].kill()
		c.running("b")
		c.machines["b"].do(resources.ActionPromote, resources.OK)
	})
}

// A replica that has much to fetch does not confirm yet: commits would wait until it has fetched it all.
func TestReplicaConfirmsOnlyWhenItKeepsUp(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c := newClone(t, "a", "b")
		a, b := c.machines["a"], c.machines["b"]
		b.params["additional_parameters"] += " --relay-log-space-limit=1M --max-relay-log-size=256K"
		c.running("a", "b")
		a.do(resources.ActionStart, resources.OK)
		b.do(resources.ActionStart, resources.OK)
		a.do(resources.ActionPromote, resources.OK)
		a.exec("CREATE DATABASE shop")
		a.exec("CREATE TABLE shop.t (text LONGTEXT)")
		c.settle("b follows", func() bool { return b.has("shop.t") }, "b")
		lock := b.session() // it applies nothing, and so fetches no more than the limit
		if err := lock.Exec(t.Context(), "LOCK TABLE shop.t READ"); err != nil {
			t.Fatal(err)
		}
		for range 50 {
			a.exec("INSERT INTO shop.t VALUES ('" + strings.Repeat("x", 100_000) + "')")
		}
		a.do(resources.ActionMonitor, resources.DegradedPromoted)
		b.says(resources.ActionMonitor, resources.Degraded, "cannot take over yet")
		if _, is := c.note("a").Member("b"); !is || c.note("b").State != lineage.StateOut {
			t.Errorf("notes %v", c.kept)
		}
		lock.Close()
		c.settle("b holds everything", c.protected("b"), "a", "b")
	})
}

// The last word of the primary's monitor may be older than the restart, so the replica has to say it.
func TestRestartedReplicaIsDegradedUntilItCanTakeOver(t *testing.T) {
	c, _, b := newPair(t)
	b.do(resources.ActionMonitor, resources.OK)
	b.do(resources.ActionStop, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	b.await("connected", func(ctx context.Context, s *session.Session) (bool, error) {
		now, err := s.Replication(ctx)
		return now.Connected, err
	})
	b.says(resources.ActionMonitor, resources.Degraded, "cannot take over yet")
	if got := c.transient["b"]["readable"]; got != "1" {
		t.Errorf("readable is %q on a replica that follows its primary", got)
	}
	c.settle("b holds everything", c.protected("b"), "a", "b")
	b.do(resources.ActionMonitor, resources.OK)
}

// As with Debian's bind-address=127.0.0.1.
func TestReplicaThatCannotReachThePrimary(t *testing.T) {
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	c.put(c.kept, "a", "db_mysql_master_IP", "127.0.255.1")
	b.says(resources.ActionMonitor, resources.Degraded, "is not following the primary (a)", "connection refused")
	a.says(resources.ActionMonitor, resources.DegradedPromoted, "no replica can take over")
	if got := c.transient["b"]["readable"]; got != "0" {
		t.Errorf("readable is %q", got)
	}
}

// lagging is a replica whose primary has died, and which applies three acknowledged rows only when hold lets it.
func lagging(t *testing.T, hold func(b *machine)) (*clone, *machine) {
	c, a, b := newPair(t)
	a.shop()
	b.awaitWord("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'shop'", "1")
	hold(b)
	for n := range 3 {
		a.exec(fmt.Sprintf("INSERT INTO shop.t VALUES (%d)", n))
	}
	a.kill()
	return c, b
}

func (m *machine) takesOver() {
	m.t.Helper()
	m.do(resources.ActionPromote, resources.OK)
	if got := m.word("SELECT COUNT(*) FROM shop.t"); got != "3" {
		m.t.Errorf("%s has %s of 3 rows", m.op.Node, got)
	}
}

// reader holds locks, as a dump does.
func reader(statements ...string) func(*machine) {
	return func(b *machine) {
		if err := b.session().Exec(b.t.Context(), statements...); err != nil {
			b.t.Fatal(err)
		}
	}
}

func TestReadersGiveWayToAPromotion(t *testing.T) {
	for name, hold := range map[string]func(*machine){
		"table": reader("LOCK TABLE shop.t READ"), "all": reader("FLUSH TABLES WITH READ LOCK"), "rows": reader("BEGIN", "SELECT * FROM shop.t LOCK IN SHARE MODE"),
	} {
		t.Run(name, func(t *testing.T) {
			longBoth(t, func(t *testing.T) {
				c, b := lagging(t, hold)
				c.running("b")
				b.takesOver()
			})
		})
	}
}

// A stop cannot be refused. It applies the backlog first, and the replica's word stands after the restart.
func TestOnlyCopyOutlivesARestart(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, b := lagging(t, reader("LOCK TABLE shop.t READ"))
		c.running("b")
		b.do(resources.ActionStop, resources.OK)
		b.do(resources.ActionStart, resources.OK)
		b.takesOver()
	})
}

// Nothing that the cluster would answer with a restart fails, however long the backlog takes.
func TestOnlyCopyIsWaitedFor(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, b := lagging(t, func(b *machine) {
			b.stopReplica("")
			b.exec(dialect.Phrase{"CHANGE MASTER TO MASTER_DELAY=30", "CHANGE REPLICATION SOURCE TO SOURCE_DELAY=30"}[b.dialect])
			b.exec(dialect.StartReplica[b.dialect])
			b.says(resources.ActionMonitor, resources.Degraded, "delay") // it finds that nothing was discarded
		})
		b.op.Timeout = 16 * time.Second
		b.params["max_slave_lag"], b.params["evict_outdated_slaves"] = "-1", "true"
		b.do(resources.ActionMonitor, resources.Degraded) // the cluster has not noticed yet
		c.running("b")
		if res := b.says(resources.ActionPromote, resources.ErrGeneric, "has not yet applied"); res.Status != resources.StatusCancelled || c.transient["b"]["master-db"] != "-1" {
			t.Fatalf("%+v, attributes %v", res, c.transient["b"])
		}
		b.says(resources.ActionMonitor, resources.Degraded, "has not yet applied")
		b.but("socket", b.params["socket"]+"2").says(resources.ActionMonitor, resources.Degraded, "only copy")
		c.settle("b is a candidate", func() bool { return c.transient["b"]["master-db"] == "100" }, "b")
		b.takesOver()
	})
}

// Half of a transaction was never confirmed, and is not waited for.
func TestPrimaryDiesWithinATransaction(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newPair(t)
		a.exec("CREATE DATABASE shop")
		a.exec("CREATE TABLE shop.t (n INT PRIMARY KEY AUTO_INCREMENT, text LONGTEXT)")
		b.awaitWord("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'shop'", "1")
		b.hang() // so that the sockets' buffers are all that it gets
		writer := a.session()
		if err := writer.Exec(t.Context(), "SET SESSION binlog_format=ROW", "BEGIN"); err != nil {
			t.Fatal(err)
		}
		for range 40 {
			if err := writer.Exec(t.Context(), "INSERT INTO shop.t (text) VALUES (REPEAT('x', 1000000))"); err != nil {
				t.Fatal(err)
			}
		}
		go writer.Exec(context.Background(), "COMMIT")
		a.awaitWord("SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'", "1")
		a.awaitWord("SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%' AND time > 2", "1")
		a.kill()
		b.signal(unix.SIGCONT)
		c.running("b")
		b.await("it has read all", func(ctx context.Context, s *session.Session) (bool, error) {
			now, err := s.Replication(ctx)
			return !now.Connected, err
		})
		b.op.Timeout = 30 * time.Second
		b.do(resources.ActionPromote, resources.OK)
		b.exec("INSERT INTO shop.t VALUES (1, '')")
		c.running("a", "b")
		a.do(resources.ActionStart, resources.OK)
		c.settle("a holds everything", c.protected("a"), "b", "a")
		a.awaitWord("SELECT COUNT(*) FROM shop.t", "1")
	})
}

// MySQL's replicas refuse root too.
func TestMySQLReplicaIsClosedToAdministrators(t *testing.T) {
	_, a, b := newPair(t)
	a.do(resources.ActionDemote, resources.OK)
	for _, m := range []*machine{a, b} {
		if err := m.session().Exec(t.Context(), "CREATE DATABASE shop"); !session.HasCode(err, 1290) {
			t.Errorf("%s: %v", m.op.Node, err)
		}
	}
}
