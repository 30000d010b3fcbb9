package mysql

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/peer"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/seed"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// What an administrator does to a replicated database.

// withDaemons lets the agents ask each other.
func (c *clone) withDaemons() {
	for _, m := range c.machines {
		m.supervise()
		m.agent.Daemon = &Daemon{Open: c.open, Manages: func(string) bool { return true }, RideOut: func() time.Duration { return timing.MaxBriefOutage }}
		c.t.Cleanup(m.agent.Close)
	}
}

func (c *clone) open(ctx context.Context, node string, q Request) (io.ReadCloser, error) {
	m := c.machines[node]
	out, in := io.Pipe()
	go func() { in.CloseWithError(m.agent.Answer(ctx, m.operation(), q, in)) }()
	answer := bufio.NewReader(out)
	_, err := answer.Peek(1)
	return struct {
		io.Reader
		io.Closer
	}{answer, out}, err
}

func (m *machine) operation() resources.Op {
	op := m.op
	op.Params = m.params
	return op
}

// runTask has a machine's agent do a task.
func runTask[T any](ctx context.Context, m *machine, task Task) (answer T, err error) {
	var text bytes.Buffer
	if err := m.agent.Answer(ctx, m.operation(), Request{Task: task}, &text); err != nil {
		return answer, err
	}
	err = json.Unmarshal(text.Bytes(), &answer)
	return answer, err
}

// peers has the machine's parameters for replication.
func (m *machine) peers() *peer.Group {
	cfg := m.agent.config(m.operation())
	return &peer.Group{Server: &dbserver.Server{Dialect: m.dialect}, Account: cfg.Account, Port: cfg.Port, TLS: cfg.TLS}
}

func (m *machine) holds(p gtid.Position) bool {
	s, _ := readServer(m.operation()) // with the agent's account, since root's password may have changed
	s.Dialect = m.dialect
	c := s.Connect()
	defer c.Close()
	self, err := c.Instance(m.t.Context(), m.op.Node)
	return err == nil && self.Applied.Covers(p)
}

// asRoot writes on a replica.
func (m *machine) asRoot(statements ...string) {
	m.t.Helper()
	c := m.session()
	if err := c.WhileAdmitted(m.t.Context(), func() error { return c.Exec(m.t.Context(), statements...) }); err != nil {
		m.t.Fatal(err)
	}
}

// switchSays checks the blocker of a switch; "" is none.
func (m *machine) switchSays(want string) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 3*time.Second)
	defer cancel()
	if err := m.agent.CheckSwitch(ctx, m.operation()); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		m.t.Errorf("the check of a switch to %s says %v, want %q", m.op.Node, err, want)
	}
}

// newShop is a pair with daemons, and the rows 1 and 2 on both servers.
func newShop(t *testing.T) (c *clone, a, b *machine) {
	c, a, b = newPair(t)
	c.withDaemons()
	a.shop()
	a.exec("INSERT INTO shop.t VALUES (1), (2)")
	c.level(a, b)
	return c, a, b
}

// level runs monitors until the replica is well, and has applied everything.
func (c *clone) level(primary, replica *machine) {
	c.t.Helper()
	target, _ := primary.session().Logged(c.t.Context())
	c.settle("the replica is level", func() bool {
		return replica.try(resources.ActionMonitor).Code == resources.OK && replica.holds(target)
	}, primary.op.Node, replica.op.Node)
}

const shopRows = "SELECT GROUP_CONCAT(n ORDER BY n) FROM shop.t"

func TestHarmlessStatementsOnAReplica(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		member := c.note("b").String()
		b.asRoot("FLUSH PRIVILEGES", "USE shop", "/* nightly */ analyze table t", "/*!40000 flush tables */")
		a.exec("INSERT INTO shop.t VALUES (3)")
		c.level(a, b)
		if now := c.note("b").String(); now != member {
			t.Errorf("the note %q has become %q", member, now)
		}
		b.asRoot("OPTIMIZE TABLE shop.t")
		a.exec("INSERT INTO shop.t VALUES (4)")
		a.kill()
		c.running("b")
		b.do(resources.ActionPromote, resources.OK)
		b.awaitWord(shopRows, "1,2,3,4")
		c.running("a", "b")
		a.do(resources.ActionStart, resources.OK)
		c.level(b, a)
	})
}

func TestWriteOnAReplicaCostsARebuild(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		b.asRoot("DELETE FROM shop.t", "FLUSH PRIVILEGES")
		b.switchSays("statements were run")
		a.do(resources.ActionDemote, resources.OK)
		b.says(resources.ActionPromote, resources.ErrGeneric, "data of its own")
		b.says(resources.ActionMonitor, resources.Degraded)
		a.do(resources.ActionPromote, resources.OK)
		b.says(resources.ActionMonitor, resources.Degraded, "shop.t", "crm database rebuild db b")
		if _, err := runTask[Seeding](t.Context(), a, TaskRebuild); err == nil {
			t.Fatal("the primary is being rebuilt")
		}
		c.fetchCopy(b)
		b.switchSays("receiving a copy")
		c.level(a, b)
		b.awaitWord(shopRows, "1,2")
		if done, _ := runTask[Seeding](t.Context(), b, TaskProgress); done.Stage != StageDone || !disk.Exists(filepath.Join(done.Old, "shop/t.ibd")) {
			t.Errorf("%#v", done)
		}
	})
}

func (c *clone) fetchCopy(m *machine) {
	c.t.Helper()
	if _, err := runTask[Seeding](c.t.Context(), m, TaskRebuild); err != nil {
		c.t.Fatal(err)
	}
	var now Seeding
	retry.Until(c.t.Context(), timing.PollInterval, func(ctx context.Context) error {
		if now, _ = runTask[Seeding](ctx, m, TaskProgress); seed.IsRunning(now) {
			return fmt.Errorf("still %v", now)
		}
		return nil
	})
	if now.Stage != StageReady {
		c.t.Fatal(now)
	}
}

func TestCopyNeverReplacesTheOnlyData(t *testing.T) {
	long(t)
	c, a, b := newShop(t)
	c.fetchCopy(b)
	a.exec("INSERT INTO shop.t VALUES (3)")
	a.kill()
	c.running("b")
	b.do(resources.ActionStop, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	b.takesOver()
	s, _ := readServer(b.operation())
	if (&seed.Seeder{Server: &s}).HasCopy() {
		t.Error("the primary keeps an outdated copy")
	}
}

func TestStoppedReplicationIsLeftAlone(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		b.stopReplica("SQL_THREAD")
		a.exec("INSERT INTO shop.t VALUES (3)")
		b.says(resources.ActionMonitor, resources.Degraded, "an administrator")
		b.switchSays("has stopped")
		b.asRoot("SET sql_log_bin=0", "INSERT INTO shop.t VALUES (3)", dialect.StartReplica[b.dialect])
		c.settle("b names the error", func() bool { return strings.Contains(b.try(resources.ActionMonitor).Reason, "stopped at an error") })
		b.do(resources.ActionMonitor, resources.Degraded)
		b.asRoot("SET sql_log_bin=0", "DELETE FROM shop.t WHERE n = 3", dialect.StartReplica[b.dialect])
		c.level(a, b)
		b.switchSays("")
		reader("LOCK TABLE shop.t READ")(b)
		a.exec("INSERT INTO shop.t VALUES (4)")
		b.switchSays("behind the primary")
	})
}

func TestPasswordsChange(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		root := b.session()
		root.Exec(t.Context(), "DO 1")
		a.exec("ALTER USER root@localhost IDENTIFIED BY 'new'")
		a.params["replication_passwd"], b.params["replication_passwd"] = "other", "other"
		b.switchSays("log in")
		a.do(resources.ActionMonitor, resources.RunningPromoted)
		c.level(a, b)
		b.switchSays("")
		if err := root.Exec(t.Context(), dialect.StopReplica[b.dialect]+" IO_THREAD", dialect.StartReplica[b.dialect]); err != nil {
			t.Fatal(err)
		}
		c.level(a, b)
		a.do(resources.ActionDemote, resources.OK)
		b.do(resources.ActionPromote, resources.OK)
		a.do(resources.ActionStop, resources.OK)
		a.do(resources.ActionStart, resources.OK)
		c.level(b, a)

		os.Remove(filepath.Join(b.params["datadir"], dbserver.LoginFile))
		b.says(resources.ActionMonitor, resources.DegradedPromoted, "test_passwd")
		b.but("test_passwd", "new").do(resources.ActionMonitor, resources.RunningPromoted)
		b.do(resources.ActionMonitor, resources.RunningPromoted)
	})
}

func TestCompareUnderWrites(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		a.exec("CREATE TABLE shop.`o``dd` (id INT PRIMARY KEY, x TEXT, y TEXT, j JSON, g POINT, at TIMESTAMP NULL)")
		a.exec("INSERT INTO shop.`o``dd` VALUES (1, NULL, '', '{}', POINT(1, 2), NOW())")
		ctx, cancel := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		defer writing.Wait()
		defer cancel()
		a.exec("/*M! CREATE SEQUENCE shop.s NOCACHE */")
		writer := a.session()
		writing.Go(func() {
			for n := 10; writer.Exec(ctx, "BEGIN", fmt.Sprintf("INSERT INTO shop.t VALUES (%d)", n), "DO /*M! NEXTVAL(shop.s), */ SLEEP(0.005)", "COMMIT") == nil; n++ {
			}
		})
		expect := func(want ...TableFinding) {
			t.Helper()
			all, err := runTask[[]Comparison](ctx, a, TaskCompare)
			if err != nil || all[0].Error != "" || all[0].Skipped != nil || !slices.Equal(all[0].Different, want) {
				t.Fatalf("%+v, %v; want %v", all, err, want)
			}
		}
		for range 20 {
			expect()
		}
		b.asRoot("SET sql_log_bin=0", "UPDATE shop.`o``dd` SET x = '', y = NULL", "CREATE TABLE shop.u (n INT)")
		expect(TableFinding{Table: "`shop`.`o``dd`", Reason: "the rows have other values"}, TableFinding{Table: "shop.u", Reason: "only the replica has the table"})
		b.says(resources.ActionMonitor, resources.Degraded, "differs", "shop.u")
		c.settle("a goes on alone", func() bool { return len(c.note("a").With) == 0 }, "a", "b")
		b.asRoot("SET sql_log_bin=0", "UPDATE shop.`o``dd` SET x = NULL, y = ''", "DROP TABLE shop.u")
		expect()
		c.level(a, b)
	})
}

func TestMySQLDoesNotCloneMyISAM(t *testing.T) {
	_, a, _ := newShop(t)
	a.exec("CREATE TABLE shop.m (n INT) ENGINE=MyISAM")
	if _, err := runTask[seed.Offer](t.Context(), a, rpc.TaskOffer); !strings.Contains(fmt.Sprint(err), "shop.m") {
		t.Errorf("the offer fails with %v", err)
	}
}

func TestStalledCopyHoldsUpNoClient(t *testing.T) {
	long(t)
	_, a, _ := newShop(t)
	out, in := io.Pipe()
	defer out.Close()
	go func() {
		in.CloseWithError(a.agent.Answer(t.Context(), a.operation(), Request{Task: rpc.TaskCopy}, in))
	}()
	seen := bufio.NewReader(out)
	for { // these files are copied under the lock
		text, err := seen.ReadString(0)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(text, "mysql/user.frm") {
			break
		}
	}
	began := time.Now()
	a.exec("CREATE TABLE shop.u (n INT)")
	if took := time.Since(began); took < time.Second || took > 20*time.Second {
		t.Errorf("the client has waited for %v", took)
	}
	if rest, err := io.ReadAll(seen); err != nil || !bytes.Contains(rest, []byte("\"failure\"\r\n\r\n\r\n--")) {
		t.Errorf("the copy is lost: %v, %q", err, rest[max(0, len(rest)-200):])
	}
}

func TestReservedConnectionIsNoticed(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		m := newMachine(t, "a")
		m.params["additional_parameters"] += " --max-connections=10"
		m.do(resources.ActionStart, resources.OK)
		m.do(resources.ActionMonitor, resources.OK)
		for range 10 {
			m.word("SELECT 1")
		}
		m.says(resources.ActionMonitor, resources.Degraded, "max_connections")
	})
}

func TestUnequalCopyDoesNotJoin(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	c.withDaemons()
	c.running("a", "b")
	for _, m := range c.machines {
		m.withOldData()
		m.do(resources.ActionStart, resources.OK)
	}
	c.machines["b"].asRoot("SET sql_log_bin=0", "INSERT INTO shop.t VALUES (1)")
	c.machines["a"].do(resources.ActionPromote, resources.OK)
	c.machines["b"].says(resources.ActionMonitor, resources.ErrPerm, "tables of its own")
}

func TestDataOfAnotherClusterIsNotPromoted(t *testing.T) {
	foreign := lineage.Instance{Node: "a", Term: 2, Nonce: "z", History: []lineage.Promotion{{Term: 1, Nonce: "y"}, {Term: 2, Nonce: "z"}}}
	notes := map[string]lineage.Note{"a": {Role: lineage.RolePrimary, Term: 1, Nonce: "x"}}
	if v, err := lineage.Judge(lineage.Facts{Self: "a", Instances: []lineage.Instance{foreign}, Notes: notes}); err == nil {
		t.Errorf("%+v", v)
	}
}

func TestWritableReplicaIsClosedAgain(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		a.exec("CREATE EVENT shop.tick ON SCHEDULE EVERY 1 DAY DO DO 1")
		a.do(resources.ActionMonitor, resources.RunningPromoted)
		c.level(a, b)
		for _, action := range []resources.Action{resources.ActionMonitor, resources.ActionDemote} {
			b.exec("SET GLOBAL read_only=0")
			b.probe(resources.OK)
			b.do(action, resources.OK)
			if !optionfile.IsOn(b.word("SELECT @@global.read_only")) {
				t.Errorf("the replica is writable after a %s", action)
			}
			b.do(resources.ActionMonitor, resources.OK)
		}
		a.exec("CREATE EVENT shop.restored ON SCHEDULE EVERY 1 DAY " + dialect.ParkEvent[a.dialect] + " DO DO 1")
		if res := a.says(resources.ActionMonitor, resources.DegradedPromoted, "`restored` does not run"); res.Impact != resources.ImpactAdvisory {
			t.Error("a parked event counts against a failover")
		}
		b.asRoot("SET GLOBAL read_only=0", "DELETE FROM shop.t")
		b.switchSays("statements were run")
		b.says(resources.ActionMonitor, resources.Degraded, "rebuild")
	})
}

func TestLongReplicationPassword(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		for excess := range 2 {
			password := strings.Repeat("x", dialect.Traits[a.dialect].MaxPassword+excess)
			a.params["replication_passwd"], b.params["replication_passwd"] = password, password
			if asGiven := b.peers().Login().Password == password; asGiven != (excess == 0) {
				t.Errorf("a password of %d bytes is used as given: %v", len(password), asGiven)
			}
			a.try(resources.ActionMonitor)
			b.do(resources.ActionStop, resources.OK)
			b.do(resources.ActionStart, resources.OK)
			c.level(a, b)
			b.switchSays("")
		}
	})
}

func TestCompareSeesMoreThanRows(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, b := newShop(t)
		const keys, history = "the keys or constraints differ", "the rows or their history differ"
		type object struct{ name, create, spoil, want string }
		objects := []object{
			{"fl", "CREATE TABLE fl (f FLOAT); INSERT INTO fl VALUES (1.0000001)", "UPDATE fl SET f = 1.0000002", "the rows have other values"},
			{"pk", "CREATE TABLE pk (n INT PRIMARY KEY)", "ALTER TABLE pk DROP PRIMARY KEY", keys},
			{"fk", "CREATE TABLE fk (n INT, CONSTRAINT f FOREIGN KEY (n) REFERENCES t (n))", "ALTER TABLE fk DROP FOREIGN KEY f", keys},
			{"ck", "CREATE TABLE ck (n INT)", "ALTER TABLE ck ADD CHECK (n < 5)", keys},
			{"len", "CREATE TABLE len (s VARCHAR(9))", "ALTER TABLE len MODIFY s VARCHAR(5)", "the columns differ"},
			{"tr", "CREATE TABLE tr (n INT); CREATE TRIGGER g BEFORE INSERT ON tr FOR EACH ROW SET NEW.n = 1", "DROP TRIGGER g", "the triggers differ"},
			{"vw", "CREATE VIEW vw (m) AS SELECT * FROM t WHERE n <> 'ü' /* a */", "ALTER VIEW vw AS SELECT 1 AS m", "the view has another definition"},
			{"broken", "CREATE TABLE x (n INT); CREATE VIEW broken AS SELECT * FROM x; DROP TABLE x", "DROP VIEW broken", "the replica lacks the view"},
		}
		if a.dialect == dialect.MariaDB {
			versioned := func(name, period string) string {
				return fmt.Sprintf("CREATE TABLE %s (n INT PRIMARY KEY, v INT%s) WITH SYSTEM VERSIONING; INSERT INTO %[1]s (n) VALUES (1), (2), (3); "+
					"UPDATE %[1]s SET v = 2; UPDATE %[1]s SET v = 2; DELETE FROM %[1]s WHERE n = 2; REPLACE INTO %[1]s (n) VALUES (3); "+
					"INSERT INTO %[1]s (n) VALUES (1) ON DUPLICATE KEY UPDATE v = 7", name, period)
			}
			const period = ", s %s AS ROW START, e %[1]s AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)"
			objects = append(objects,
				object{"sq", "CREATE SEQUENCE sq; DO NEXTVAL(sq); DO NEXTVAL(sq)", "DO SETVAL(sq, 90000)", "the sequence has another value or other options"},
				object{"past", versioned("past", ""), "DELETE HISTORY FROM past", history},
				object{"gone", versioned("gone", ""), "DELETE FROM gone", history},
				object{"timed", versioned("timed", fmt.Sprintf(period, "TIMESTAMP(6)")), "DELETE HISTORY FROM timed", history},
				object{"trx", versioned("trx", fmt.Sprintf(period, "BIGINT UNSIGNED")), "UPDATE trx SET v = 9", history})
		}
		want := map[string]string{}
		expect := func() {
			t.Helper()
			all, err := runTask[[]Comparison](t.Context(), a, TaskCompare)
			if err != nil || all[0].Error != "" || all[0].Skipped != nil {
				t.Fatalf("%+v, %v", all, err)
			}
			got := map[string]string{}
			for _, found := range all[0].Different {
				got[found.Table] = found.Reason
			}
			if !maps.Equal(got, want) {
				t.Fatalf("the differences are %q, want %q", got, want)
			}
		}
		for _, o := range objects {
			a.asRoot(strings.Split("USE shop; "+o.create, "; ")...)
		}
		expect()
		for _, o := range objects {
			b.asRoot("SET sql_log_bin=0", "USE shop", o.spoil)
			want["shop."+o.name] = o.want
		}
		expect()
		c.fetchCopy(b)
		c.level(a, b)
		clear(want)
		expect()
	})
}
