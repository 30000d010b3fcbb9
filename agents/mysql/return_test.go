package mysql

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// commit has the primary begin a commit that no replica confirms, and returns its client's result.
func (m *machine) commit(statement string) <-chan error {
	m.t.Helper()
	c, committed := m.session(), make(chan error, 1)
	go func() { committed <- c.Exec(context.Background(), statement) }()
	m.awaitWord("SELECT COUNT(*) FROM information_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%'", "1")
	return committed
}

// A primary that lost its power while a commit waited comes back without that
// transaction, since it was never acknowledged.
func TestFormerPrimaryDropsWhatNobodyConfirmed(t *testing.T) { testReturn(t, (*machine).kill) }

// The same holds when a node that is cut off stops its primary.
func TestStoppedPrimaryDropsWhatNobodyConfirmed(t *testing.T) {
	testReturn(t, func(a *machine) { a.do(resources.ActionStop, resources.OK) })
}

// And when it demotes it.
func TestDemotedPrimaryDropsWhatNobodyConfirmed(t *testing.T) {
	testReturn(t, func(a *machine) { a.cutOff(resources.NotRunning) })
}

// And when so many clients wait that nobody else gets an answer.
func TestCrowdedPrimaryDropsWhatNobodyConfirmed(t *testing.T) {
	testReturn(t, func(a *machine) {
		for a.session().Exec(t.Context(), "SELECT 1") == nil {
		}
		a.do(resources.ActionStop, resources.OK)
	})
}

// One that had nothing under way when it was demoted goes on, and follows.
func TestPrimaryDemotedWhileCutOffFollows(t *testing.T) {
	both(t, testPrimaryDemotedWhileCutOffFollows)
}

func testPrimaryDemotedWhileCutOffFollows(t *testing.T) {
	c, a, b := newPair(t)
	a.cutOff(resources.OK)
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	b.shop()
	c.settle("a holds everything", c.protected("a"), "b", "a")
	if !a.has("shop.t") {
		t.Error("a does not apply what it receives")
	}
}

// Where a replica confirms, only those who hold locks are ended.
func TestDemotionEndsWhoHoldsLocks(t *testing.T) { both(t, testDemotionEndsWhoHoldsLocks) }

func testDemotionEndsWhoHoldsLocks(t *testing.T) {
	_, a, _ := newPair(t)
	a.shop()
	if err := a.session().Exec(t.Context(), "LOCK TABLE shop.t WRITE"); err != nil {
		t.Fatal(err)
	}
	a.do(resources.ActionDemote, resources.OK)
	a.probe(resources.OK)
}

// cutOff demotes a primary whose node hears nobody.
func (m *machine) cutOff(want resources.Code) {
	m.t.Helper()
	cluster := m.agent.Cluster.(*registry)
	cluster.deaf = true
	m.do(resources.ActionDemote, want)
	cluster.deaf = false
}

func testReturn(t *testing.T, end func(primary *machine)) {
	both(t, func(t *testing.T) { returnStory(t, end) })
}

func returnStory(t *testing.T, end func(primary *machine)) {
	c, a, b := newPair(t)
	a.shop()
	a.exec("INSERT INTO shop.t VALUES (1)")
	b.stopReplica("IO_THREAD")
	committed := a.commit("INSERT INTO shop.t VALUES (2)")
	end(a)
	if err := <-committed; err == nil {
		t.Fatal("the client was told that its transaction is stored")
	}
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	b.exec("INSERT INTO shop.t VALUES (3)")

	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	c.settle("a holds everything", c.protected("a"), "b", "a")
	for _, m := range []*machine{a, b} {
		if got := m.word("SELECT GROUP_CONCAT(n ORDER BY n) FROM shop.t"); got != "1,3" {
			t.Errorf("%s has %q", m.op.Node, got)
		}
	}
}

// A table that is made or changed is so at once, and the server refuses to cut before it.
func TestFormerPrimaryWithAnotherTableIsKeptOut(t *testing.T) {
	c, a, b := newPair(t)
	a.shop()
	b.stopReplica("IO_THREAD")
	a.commit("INSERT INTO shop.t VALUES (1)")
	other := a.session()
	go other.Exec(context.Background(), "CREATE TABLE shop.u (n INT)")
	a.awaitWord("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'CREATE TABLE%' AND state = 'Writing to binlog'", "1")
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	a.says(resources.ActionStart, resources.ErrPerm, "cannot rejoin", "crm database rebuild db a")
	a.probe(resources.NotRunning)

	a.copyOf(b)
	c.running("b")
	b.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	b.exec("INSERT INTO shop.t VALUES (2)")
	a.do(resources.ActionStart, resources.OK)
	c.settle("a holds everything", c.protected("a"), "b", "a")
	if got := a.word("SELECT GROUP_CONCAT(n) FROM shop.t"); got != "2" {
		t.Errorf("a has %q", got)
	}
}

// copyOf replaces the data by another server's, which is stopped for it, as mariadb-backup leaves them.
func (m *machine) copyOf(other *machine) {
	m.t.Helper()
	end := other.word("SELECT @@global.gtid_binlog_pos")
	other.do(resources.ActionStop, resources.OK)
	data := m.params["datadir"]
	if err := os.RemoveAll(data); err != nil {
		m.t.Fatal(err)
	}
	if out, err := exec.Command("cp", "-a", other.params["datadir"], data).CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
	for _, own := range []string{"mysql-bin.*", "relay-*", "master.info"} {
		files, _ := filepath.Glob(filepath.Join(data, own))
		for _, f := range files {
			os.Remove(f)
		}
	}
	if err := os.WriteFile(filepath.Join(data, "xtrabackup_binlog_info"), []byte("mysql-bin.000001\t1127\t"+end+"\n"), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// What was confirmed while the primary was alone is as uncertain after its death, and
// is never cut: neither when it returns first, nor after others went on without it.
func TestFormerPrimaryKeepsWhatItConfirmedAlone(t *testing.T) {
	both(t, testFormerPrimaryKeepsWhatItConfirmedAlone)
}

func testFormerPrimaryKeepsWhatItConfirmedAlone(t *testing.T) {
	for name, accepted := range map[string]bool{"it is back first": false, "others went on without it": true} {
		t.Run(name, func(t *testing.T) {
			c, a, b := newPair(t)
			a.shop()
			b.do(resources.ActionStop, resources.OK)
			c.running("a")
			c.settle("a goes on alone", func() bool { return len(c.note("a").With) == 0 }, "a")
			a.exec("INSERT INTO shop.t VALUES (1)")
			a.kill()
			c.running("b")
			b.do(resources.ActionStart, resources.OK)
			b.do(resources.ActionPromote, resources.ErrGeneric)
			if accepted {
				b.params["accept_data_loss"] = "true"
				b.do(resources.ActionPromote, resources.OK)
				c.running("a", "b")
				if res := a.do(resources.ActionStart, resources.ErrPerm); !strings.Contains(res.Reason, "cannot rejoin") {
					t.Errorf("reason %q", res.Reason)
				}
				delete(c.kept["b"], "db-lineage") // so that it runs, and can be asked
			}
			a.do(resources.ActionStart, resources.OK)
			if got := a.word("SELECT COUNT(*) FROM shop.t"); got != "1" {
				t.Errorf("a has %s of the transactions it confirmed", got)
			}
		})
	}
}

// A primary that lost its power answers nothing, and refuses no connection: nobody waits for it.
func TestPromotionDoesNotWaitForTheDead(t *testing.T) { both(t, testPromotionDoesNotWaitForTheDead) }

func testPromotionDoesNotWaitForTheDead(t *testing.T) {
	c, a, b := newPair(t)
	a.exec("CREATE DATABASE shop")
	a.hang()
	c.running("b")
	from := time.Now()
	b.do(resources.ActionPromote, resources.OK)
	took := time.Since(from)
	if t.Log("promoted after", took); took > time.Second {
		t.Error("somebody waited")
	}
	b.exec("CREATE DATABASE alone")
	b.await("it forgets whom it followed", func(ctx context.Context, s *session.Session) (bool, error) {
		b.do(resources.ActionMonitor, resources.DegradedPromoted)
		now, err := s.Replication(ctx)
		return !now.Configured, err
	})
}

// What a replica has confirmed and not applied is neither thrown away nor passed over.
func TestReplicaThatDoesNotApplyKeepsItsWord(t *testing.T) {
	both(t, testReplicaThatDoesNotApplyKeepsItsWord)
}

func testReplicaThatDoesNotApplyKeepsItsWord(t *testing.T) {
	c, a, b := newPair(t)
	b.stopReplica("SQL_THREAD")
	a.exec("CREATE DATABASE shop") // confirmed by b
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	if got := b.word("SHOW DATABASES LIKE 'shop'"); got != "shop" {
		t.Error("b was promoted without what it had confirmed")
	}
}

func TestReplicaResignsBeforeItFetchesAgain(t *testing.T) {
	both(t, testReplicaResignsBeforeItFetchesAgain)
}

func testReplicaResignsBeforeItFetchesAgain(t *testing.T) {
	c, a, b := newPair(t)
	b.stopReplica("SQL_THREAD")
	a.exec("CREATE DATABASE shop") // confirmed by b
	b.stopReplica("IO_THREAD")
	b.says(resources.ActionMonitor, resources.Degraded, "has stopped replication")
	b.exec(dialect.StartReplica[b.dialect])
	if n := c.note("b"); n.State != lineage.StateOut && !dialect.Traits[b.dialect].KeepsBacklog {
		t.Errorf("note of b: %v", n)
	}
	c.settle("b holds everything again", c.protected("b"), "a", "b")
}

// The server throws away what it has received when it applies again and nothing is fetched.
func TestReplicaThatLostItsWordIsNotPromoted(t *testing.T) {
	c, a, b := newPair(t)
	b.stopReplica("SQL_THREAD")
	a.exec("CREATE DATABASE shop") // confirmed by b
	b.stopReplica("IO_THREAD")
	a.kill()
	c.running("b")
	if res := b.do(resources.ActionPromote, resources.ErrGeneric); !strings.Contains(res.Reason, "the replica on b was restarted or had not caught up") {
		t.Errorf("reason %q", res.Reason)
	}
}

// A replica that lost its power leaves its connection open. Commits wait for it until the cluster has it on record as stopped.
func TestPrimaryGoesOnWithoutTheDead(t *testing.T) { both(t, testPrimaryGoesOnWithoutTheDead) }

func testPrimaryGoesOnWithoutTheDead(t *testing.T) {
	c, a, b := newPair(t)
	b.hang()
	committed := a.commit("CREATE DATABASE shop")
	c.running("a")
	a.do(resources.ActionMonitor, resources.DegradedPromoted)
	if err := <-committed; err != nil || len(c.note("a").With) > 0 {
		t.Errorf("the commit ends with %v, note %v", err, c.note("a"))
	}
	a.do(resources.ActionMonitor, resources.DegradedPromoted)
	if n := c.note("a"); len(n.With) > 0 {
		t.Errorf("the dead replica is a member again: %v", n)
	}
}

// Logged as a statement, an update that changes nothing waits for a replica too, but MariaDB does not cut it off its log.
func TestFormerPrimaryRejoinsAfterAnUpdateWithoutEffect(t *testing.T) {
	c, a, b := newPair(t)
	a.shop()
	a.exec("INSERT INTO shop.t VALUES (1)")
	b.stopReplica("IO_THREAD")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	_ = a.session().Exec(ctx, "UPDATE shop.t SET n = 1") // it times out if it is logged
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
}

// A configured format stays. During an upgrade, too, one server logs statements and the other rows.
func TestSwitchBetweenLogFormats(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	a.params["config"] = filepath.Join(a.dir, "my.cnf")
	if err := os.WriteFile(a.params["config"], []byte("[mysqld]\nbinlog_format=MIXED\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	if got := a.word("SELECT @@binlog_format") + " " + b.word("SELECT @@binlog_format"); got != "MIXED ROW" {
		t.Fatalf("the formats are %s", got)
	}
	a.do(resources.ActionPromote, resources.OK)
	c.settle("b holds everything", c.protected("b"), "a", "b")
	a.shop()
	a.exec("INSERT INTO shop.t VALUES (1)")
	a.exec("UPDATE shop.t SET n = 1")
	a.do(resources.ActionDemote, resources.OK)
	b.do(resources.ActionPromote, resources.OK)
	c.settle("a holds everything", c.protected("a"), "b", "a")
}

// What is in the tables is not hidden by cutting it off the log. The instance is kept out, and a clone of the primary brings it back.
func TestMySQLWithCommittedRowsOfItsOwnIsKeptOut(t *testing.T) {
	c, a, b := newPair(t)
	c.withDaemons()
	a.shop()
	b.stopReplica("IO_THREAD")
	a.exec("SET GLOBAL rpl_semi_sync_source_enabled=OFF") // behind the agent's back
	a.exec("INSERT INTO shop.t VALUES (1)")
	a.exec("FLUSH ENGINE LOGS")
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	b.exec("INSERT INTO shop.t VALUES (2)")
	c.running("a", "b")
	a.mark = "" // a supervised start returns before its verdict if the recovery is slow
	a.says(resources.ActionStart, resources.ErrPerm, "cannot rejoin", "crm database rebuild db a")
	a.supervise()
	c.fetchCopy(a)
	b.exec("INSERT INTO shop.t VALUES (3)")
	a.do(resources.ActionStart, resources.OK)
	c.settle("a holds everything", c.protected("a"), "b", "a")
	a.awaitWord("SELECT GROUP_CONCAT(n ORDER BY n) FROM shop.t", "2,3")
}
