package mysql

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/resources"
)

// This file gives the cluster servers that their administrators have configured.

// strongPassword is made as the manual says.
const strongPassword = "5f0c1d9e7a3b46c28d0e91fa-Aa.Zz19"

// newConfiguredClone has a file of testdata/settings on both nodes, and data on a. No server runs.
func newConfiguredClone(t *testing.T, name string) (c *clone, a, b *machine) {
	text, err := os.ReadFile(filepath.Join("testdata/settings", name+".cnf"))
	if err != nil {
		t.Fatal(err)
	}
	c = newClone(t, "a", "b")
	c.withDaemons()
	c.running("a", "b")
	a, b = c.machines["a"], c.machines["b"]
	for i, m := range []*machine{a, b} {
		m.configure(strings.ReplaceAll(string(text), "NUMBER", strconv.Itoa(i+1)))
		m.params["replication_passwd"] = strongPassword
	}
	before := a.alone("")
	before.do(resources.ActionStart, resources.OK)
	before.shop()
	before.asRoot("INSERT INTO shop.t VALUES (1)", "SET NAMES utf8mb4", "CREATE TABLE shop.Bücher (n INT PRIMARY KEY)")
	before.do(resources.ActionStop, resources.OK)
	return c, a, b
}

func TestUsersSettings(t *testing.T) {
	long(t)
	for _, name := range []string{"wiki", "hardened", "legacy", "shard", "hardened on MySQL"} {
		t.Run(name, func(t *testing.T) { testUsersSettings(t, strings.Fields(name)[0]) })
	}
	t.Run("filtered", func(t *testing.T) {
		_, a, _ := newConfiguredClone(t, "filtered")
		a.refuses("binlog-do-db=shop")
	})
}

// A server with data gets a replica, a switch and a rebuild.
func testUsersSettings(t *testing.T, name string) {
	c, a, b := newConfiguredClone(t, name)
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	c.level(a, b)
	a.exec("INSERT INTO shop.t VALUES (2)")

	b.switchSays("")
	a.do(resources.ActionDemote, resources.OK)
	b.do(resources.ActionPromote, resources.OK)
	c.level(b, a)
	b.exec("INSERT INTO shop.t VALUES (3)")

	c.fetchCopy(a)
	c.level(b, a)
	b.exec("INSERT INTO shop.t VALUES (4)")
	a.awaitWord(shopRows, "1,2,3,4")
	all, err := runTask[[]Comparison](t.Context(), b, TaskCompare)
	if err != nil || all[0].Error != "" || all[0].Skipped != nil || all[0].Different != nil {
		t.Errorf("the comparison says %+v, %v", all, err)
	}
	b.do(resources.ActionMonitor, resources.RunningPromoted)
	if strings.Contains(c.log.String(), "own account") {
		t.Error("the agent has no account of its own")
	}
}

// refuses checks that a start names a setting, and launches no server.
func (m *machine) refuses(setting string) {
	m.t.Helper()
	os.Remove(m.params["log"])
	m.says(resources.ActionStart, resources.ErrInstalled, setting)
	if _, err := os.Stat(m.params["log"]); err == nil {
		m.t.Errorf("a server was launched with %s", setting)
	}
}

// ranBefore leaves the trace of an earlier start in the clone.
func (m *machine) ranBefore() {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.params["datadir"], dbserver.LoginFile), nil, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func TestFirstStartIsRefused(t *testing.T) {
	a := newClone(t, "a").machines["a"]
	a.configured("skip_networking").refuses("skip-networking")
	a.configured("innodb_read_only").refuses("innodb-read-only")
}

// An empty database must not serve in place of the one that only the configuration file names.
func TestDataDirOfTheFileIsNotPassedOver(t *testing.T) {
	data := t.TempDir()
	if err := os.CopyFS(data, fstest.MapFS{"shop/t.frm": {}}); err != nil {
		t.Fatal(err)
	}
	c := newClone(t, "a", "b")
	a, b := c.machines["a"].configured("datadir="+data), c.machines["b"]
	s, err := readServer(a.operation()) // its directory stands in for the default
	if err != nil {
		t.Fatal(err)
	}
	op := a.but("datadir", "").operation()
	op.Action, op.Interval = resources.ActionMonitor, 0
	a.agent.execute(t.Context(), s, op)
	c.running("b")
	b.do(resources.ActionStart, resources.OK)
	c.barred(b, "there is data on a")

	op.Action = resources.ActionStart
	if got := a.agent.execute(t.Context(), s, op); got.Code != resources.ErrInstalled || s.IsRunning() {
		t.Errorf("without the parameter: %+v", got)
	}
	a.do(resources.ActionStart, resources.OK)
}

func TestPasswordPolicy(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c, a, _ := newConfiguredClone(t, "hardened")
		c.running("a")
		a.op.Meta["clone_max"] = "1"
		a.but("replication_passwd", "weak").says(resources.ActionStart, resources.ErrGeneric, "replication_passwd")
		a.do(resources.ActionStart, resources.OK)
		a.do(resources.ActionPromote, resources.OK)
		a.exec("ALTER USER repl PASSWORD EXPIRE DEFAULT")
		a.do(resources.ActionMonitor, resources.RunningPromoted)
		if got := a.word("SHOW CREATE USER repl"); !strings.Contains(got, "EXPIRE NEVER") {
			t.Errorf("the password expires: %q", got)
		}
		changed := a.but("replication_passwd", "0"+strongPassword[1:])
		changed.do(resources.ActionMonitor, resources.RunningPromoted)

		a.do(resources.ActionStop, resources.OK)
		a.do(resources.ActionStart, resources.OK) // with the first password again
		a.do(resources.ActionPromote, resources.OK)
		a.says(resources.ActionMonitor, resources.DegradedPromoted, "replication_passwd", "policy")
		changed.do(resources.ActionMonitor, resources.RunningPromoted)
	})
}

func TestTableNamesMustMatch(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	c.running("a", "b")
	a, b := c.machines["a"], c.machines["b"]
	b.configure("lower_case_table_names=1")
	a.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	b.says(resources.ActionMonitor, resources.Degraded, "lower_case_table_names is 1 on b, but 0 on a")
	if rows, err := b.session().Rows(t.Context(), dialect.ShowReplica[b.dialect]); err != nil || rows != nil {
		t.Errorf("b replicates: %v, %v", rows, err)
	}
}

func TestSocketOfTheFileIsOverruled(t *testing.T) {
	m := newMachine(t, "a")
	socket := filepath.Join(m.dir, "clients.sock")
	op := m.configured("socket=" + socket).operation()
	s, err := readServer(op)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.CheckSocket(t.Context(), op); err != nil {
		t.Errorf("with the parameter: %v", err)
	}
	delete(op.Params, "socket")
	if err := s.CheckSocket(t.Context(), op); err == nil || !strings.Contains(err.Error(), socket) {
		t.Errorf("without the parameter: %v", err)
	}
}

// An account from before the cluster has the configured password, which today's policy would refuse.
func TestOldReplicationAccountIsKept(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		a := newClone(t, "a").machines["a"]
		before := a.alone("")
		before.do(resources.ActionStart, resources.OK)
		before.asRoot("CREATE USER repl IDENTIFIED BY 'old'", dialect.Phrase{
			"INSTALL SONAME 'simple_password_check'", "INSTALL COMPONENT 'file://component_validate_password'",
		}[a.dialect], "CREATE USER repl@localhost IDENTIFIED BY '"+strongPassword+"'")
		before.do(resources.ActionStop, resources.OK)
		a.but("replication_passwd", "weak").says(resources.ActionStart, resources.ErrGeneric, "replication_passwd")
		a.but("replication_passwd", "old").do(resources.ActionStart, resources.OK)
	})
}

func TestMySQLAccountWithoutItsPlugin(t *testing.T) {
	a := newClone(t, "a").machines["a"]
	before := a.alone("--mysql-native-password=ON")
	before.do(resources.ActionStart, resources.OK)
	before.exec("CREATE USER repl IDENTIFIED WITH mysql_native_password BY 'old'")
	before.do(resources.ActionStop, resources.OK)
	a.do(resources.ActionStart, resources.OK)
	a.awaitWord("SELECT plugin FROM mysql.user WHERE user = 'repl'", "caching_sha2_password")
}

// The agent alters events in a session with its own SQL mode.
func TestEventKeepsItsMode(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c := newClone(t, "a")
		c.running("a")
		a := c.machines["a"]
		a.do(resources.ActionStart, resources.OK)
		a.do(resources.ActionPromote, resources.OK)
		a.shop()
		a.asRoot("SET sql_mode=ANSI_QUOTES", "CREATE EVENT shop.e ON SCHEDULE EVERY 1 DAY DO DO 1")
		a.do(resources.ActionDemote, resources.OK)
		a.do(resources.ActionPromote, resources.OK)
		if got := a.word("SELECT sql_mode FROM information_schema.events"); got != "ANSI_QUOTES" {
			t.Errorf("the event's mode is %q", got)
		}
	})
}
