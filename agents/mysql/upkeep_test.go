package mysql

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/inspect"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// keptMachine is a running server with a configuration file, whose agent remembers its checks.
func keptMachine(t *testing.T) *machine {
	m := newMachine(t, "a")
	m.agent.Dir = m.dir
	m.params["config"] = filepath.Join(m.dir, "my.cnf")
	m.writeFile("my.cnf", "!includedir "+m.dir+"/conf.d\n")
	m.writeFile("conf.d/empty.cnf", "")
	m.do(resources.ActionStart, resources.OK)
	m.do(resources.ActionMonitor, resources.OK)
	return m
}

func (m *machine) writeFile(name, text string) {
	m.t.Helper()
	path := filepath.Join(m.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		m.t.Fatal(err)
	}
}

func TestOverruledDataDirectory(t *testing.T) { both(t, overruledDataDirectory) }

func overruledDataDirectory(t *testing.T) {
	m := keptMachine(t)
	m.writeFile("conf.d/site.cnf", "[mysqld]\ndatadir=/srv/mysql\n")
	m.do(resources.ActionMonitor, resources.OK) // the parameter is the owner's choice

	s, err := readServer(resources.Op{Params: m.params})
	if err != nil {
		t.Fatal(err)
	}
	unset := resources.Op{Action: resources.ActionMonitor, Interval: time.Second} // as if the test's directory were the default
	res := inspect.Checks(s, unset, "").Review(t.Context(), resources.Result{})
	if res.Code != resources.Degraded || !strings.Contains(res.Reason, "datadir=/srv/mysql") {
		t.Errorf("the monitor does not name the directory of my.cnf: %+v", res)
	}
}

func TestWritesThatCanBeLost(t *testing.T) { both(t, writesThatCanBeLost) }

func writesThatCanBeLost(t *testing.T) {
	m := keptMachine(t)
	m.exec("CREATE DATABASE wp")
	m.exec("CREATE TABLE wp.posts (id INT NOT NULL)")
	m.exec("CREATE VIEW wp.latest AS SELECT * FROM wp.posts")
	const convert = "ALTER TABLE wp.posts ENGINE=InnoDB"
	cases := [][3]string{
		{"ALTER TABLE wp.posts ENGINE=MyISAM", convert, convert},
		{"ALTER TABLE wp.posts ENGINE=CSV", "wp.posts (CSV)", convert},
		{"CREATE TABLE wp.`a b` (id INT) ENGINE=MEMORY", "`wp`.`a b`", "DROP TABLE wp.`a b`"},
		{"SET GLOBAL innodb_flush_log_at_trx_commit=2", "commit=2", "SET GLOBAL innodb_flush_log_at_trx_commit=1"},
		{"SET GLOBAL default_storage_engine=MyISAM", "engine=MyISAM", "SET GLOBAL default_storage_engine=InnoDB"},
	}
	if m.dialect == dialect.MariaDB {
		m.exec("CREATE TABLE wp.safe (id INT) ENGINE=Aria")
		cases = append(cases,
			[3]string{"ALTER TABLE wp.posts ENGINE=Aria TRANSACTIONAL=0", "wp.posts (Aria);", convert},
			[3]string{"CREATE TABLE wp.fixed (id INT) ENGINE=Aria ROW_FORMAT=FIXED", "wp.fixed", "DROP TABLE wp.fixed"})
	} else {
		cases = append(cases,
			[3]string{"SET GLOBAL sync_binlog=0", "sync_binlog=0", "SET GLOBAL sync_binlog=1"},
			[3]string{"ALTER INSTANCE DISABLE INNODB REDO_LOG", "redo log", "ALTER INSTANCE ENABLE INNODB REDO_LOG"})
	}
	for _, c := range cases {
		m.exec(c[0])
		m.says(resources.ActionMonitor, resources.Degraded, c[1])
		m.probe(resources.OK)
		m.exec(c[2])
		m.do(resources.ActionMonitor, resources.OK)
	}
	m.exec("CREATE TABLE wp.cache_1 (id INT) ENGINE=MyISAM")
	m.do(resources.ActionStop, resources.OK)
	m.writeFile("conf.d/fast.cnf", "[mysqld]\ninnodb_doublewrite=OFF\n")
	m.do(resources.ActionStart, resources.OK)
	m.says(resources.ActionMonitor, resources.Degraded, "innodb_doublewrite=OFF", "wp.cache_1")
	m.params["accept_nondurable"] = "wp.cache_* innodb_doublewrite"
	m.do(resources.ActionMonitor, resources.OK)
	m.params["accept_nondurable"] = "true"
	m.says(resources.ActionValidateAll, resources.ErrConfigured, "* for everything")
	delete(m.params, "accept_nondurable")
}

func TestWarningsDoNotHinderAFailover(t *testing.T) {
	both(t, func(t *testing.T) {
		c, a, b := newPair(t)
		a.shop()
		a.exec("ALTER TABLE shop.t ENGINE=MyISAM")
		b.awaitWord("SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'shop' AND engine = 'MyISAM'", "1")
		if err := os.Rename(b.params["log"], b.params["log"]+".1"); err != nil {
			t.Fatal(err)
		}
		a.says(resources.ActionMonitor, resources.DegradedPromoted, "shop.t")
		b.says(resources.ActionMonitor, resources.Degraded, "shop.t")
		if got := c.transient["b"]; got["master-db"] != "100" || got["readable"] != "1" || !disk.Exists(b.params["log"]) {
			t.Errorf("the replica has the attributes %v; its log was reopened: %t", got, disk.Exists(b.params["log"]))
		}
		position := dialect.Phrase{"SELECT @@gtid_binlog_pos", "SELECT @@global.gtid_executed"}[a.dialect]
		b.awaitWord(position, a.word(position))
		a.kill()
		c.running("b")
		b.do(resources.ActionPromote, resources.OK)
	})
}

func TestThousandsOfTables(t *testing.T) {
	long(t)
	m := keptMachine(t)
	db := m.session()
	m.exec("CREATE DATABASE many")
	m.exec("SET GLOBAL sync_frm=OFF")
	for i := range 3000 {
		if err := db.Exec(t.Context(), fmt.Sprintf("CREATE TABLE many.t%d (id INT) ENGINE=MyISAM", i)); err != nil {
			t.Fatal(err)
		}
	}
	for _, which := range []string{"first", "second"} {
		began := time.Now()
		m.says(resources.ActionMonitor, resources.Degraded, "and 2997 more")
		t.Logf("the %s monitor took %v", which, time.Since(began))
	}
}

func TestBrokenOnDisk(t *testing.T) { both(t, brokenOnDisk) }

func brokenOnDisk(t *testing.T) {
	m := keptMachine(t)
	for option, says := range map[string]string{
		"nonsense=secret": "'nonsense'", "innodb_buffer_pool_size=lots": "lots", "ssl_cert=/gone.pem": "/gone.pem",
	} {
		m.writeFile("conf.d/new.cnf", "[mysqld]\n"+option+"\n")
		t.Log(option)
		m.says(resources.ActionMonitor, resources.Degraded, "next start", says)
	}
	m.exec(dialect.Phrase{"INSTALL SONAME 'server_audit'", "INSTALL PLUGIN clone SONAME 'mysql_clone.so'"}[m.dialect])
	m.writeFile("conf.d/new.cnf", "[mysqld]\n"+dialect.Phrase{"server_audit_events=CONNECT", "clone_max_concurrency=2"}[m.dialect]+"\n")
	m.do(resources.ActionMonitor, resources.OK)
	m.writeFile("my.cnf", "[mysqld\n")
	m.says(resources.ActionMonitor, resources.Degraded, "next start", "line 1")
	os.Remove(m.params["config"])
	m.says(resources.ActionMonitor, resources.Degraded, "is gone")
	m.do(resources.ActionStop, resources.OK)
	m.writeFile("my.cnf", "port=1\n")
	m.says(resources.ActionStart, resources.ErrGeneric, "without preceding group")
}

func TestRotatedLog(t *testing.T) { both(t, rotatedLog) }

func rotatedLog(t *testing.T) {
	m := keptMachine(t)
	log := filepath.Join(m.dir, "queries.log")
	m.exec("SET GLOBAL general_log_file=" + session.Quote(log) + ", GLOBAL general_log=ON")
	for _, file := range []string{m.params["log"], log} {
		if err := os.Rename(file, file+".1"); err != nil {
			t.Fatal(err)
		}
		m.do(resources.ActionMonitor, resources.OK)
		if !disk.Exists(file) {
			t.Errorf("%s was not reopened", file)
		}
	}
	m.do(resources.ActionMonitor, resources.OK)
	if text, _ := os.ReadFile(log); !strings.Contains(string(text), "SHOW GLOBAL") || strings.Contains(string(text), "information_schema") {
		t.Errorf("an ordinary monitor must read the settings, and not the list of tables:\n%s", text)
	}
}
