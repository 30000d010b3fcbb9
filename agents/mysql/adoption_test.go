package mysql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/session"
	"systole/resources"
)

// configure gives a server an option file that includes another, and returns the directory that LOGS stands for.
func (m *machine) configure(lines string) (logs string) {
	logs, included := filepath.Join(m.dir, "logs"), filepath.Join(m.dir, "included.cnf")
	m.params["config"] = filepath.Join(m.dir, "my.cnf")
	os.Mkdir(logs, 0o755)
	os.WriteFile(m.params["config"], []byte("!include "+included+"\n"), 0o644)
	os.WriteFile(included, []byte("[mysqld]\n"+strings.ReplaceAll(lines, "LOGS", logs)+"\n"), 0o644)
	return logs
}

// alone is the server as it was run before it became part of a clone.
func (m *machine) alone(options string) *machine {
	alone := m.but("additional_parameters", m.params["additional_parameters"]+" "+options)
	alone.params["pid"] += "-by-hand"
	alone.op.Meta = nil
	m.t.Cleanup(alone.kill)
	return alone
}

func TestPrimaryAndReplicaAreAdopted(t *testing.T) {
	const outside = "log_bin=LOGS/mysql-bin.log\nrelay_log=LOGS/relay\nrelay_log_index=LOGS/relay.index"
	t.Run("outside", func(t *testing.T) { both(t, func(t *testing.T) { testAdoption(t, outside) }) })
	for name, config := range map[string]string{"bare": "log_bin", "index": "log_bin=LOGS/a.log\nlog_bin_index=LOGS/i"} {
		t.Run(name, func(t *testing.T) { // not in parallel, because a process gives one clone at a time
			long(t)
			both(t, func(t *testing.T) { testAdoption(t, config) })
		})
	}
}

// The replica lags when both are given to the cluster. Then it is rebuilt, and takes over from a primary that dies.
func testAdoption(t *testing.T, config string) {
	c := newClone(t, "a", "b")
	c.withDaemons()
	a, b := c.machines["a"], c.machines["b"]
	a.configure(config)
	logs := b.configure(config)
	gtids := dialect.Phrase{"", " --gtid-mode=ON --enforce-gtid-consistency=ON"}[a.dialect]
	primary, replica := a.alone("--server-id=1"+gtids), b.alone("--server-id=2"+gtids)
	primary.do(resources.ActionStart, resources.OK)
	replica.do(resources.ActionStart, resources.OK)
	primary.exec("CREATE USER old IDENTIFIED BY 'old'")
	primary.exec("GRANT REPLICATION SLAVE ON *.* TO old")
	primary.shop()
	primary.exec("INSERT INTO shop.t VALUES (1)")
	old := b.peers()
	old.Account = session.Account{User: "old", Password: "old"}
	replica.exec(old.ChangeMaster(c.kept["a"]["db_mysql_master_IP"], old.Port, false))
	replica.exec(dialect.StartReplica[b.dialect])
	c.settle("b replicates", func() bool { return replica.has("shop.t") })
	replica.awaitWord(shopRows, "1")
	replica.do(resources.ActionStop, resources.OK)
	primary.exec("INSERT INTO shop.t VALUES (2)")
	const askName = "SELECT @@log_bin_basename"
	name, position := primary.word(askName), primary.word(dialect.AskLogged[a.dialect][a.dialect])
	primary.do(resources.ActionStop, resources.OK)

	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	if got, at := a.word(askName), a.word(dialect.AskLogged[a.dialect][a.dialect]); got != name || at != position {
		t.Fatalf("%s at %s has become %s at %s", name, position, got, at)
	}
	a.do(resources.ActionPromote, resources.OK)
	c.level(a, b)
	b.awaitWord(shopRows, "1,2")
	if os.Getenv("SYSTOLE_LONG") == "" {
		return
	}

	name = b.word(askName)
	b.asRoot("DELETE FROM shop.t")
	c.fetchCopy(b)
	c.level(a, b)
	kept, _ := filepath.Glob(logs + "/old-*/*.000001")
	if got := b.word(askName); strings.HasPrefix(name, logs) && (got != name || len(kept) != 1) {
		t.Errorf("the rebuild has turned %s into %s, and kept %q", name, got, kept)
	}
	if strings.Contains(c.log.String(), "CHANGE ") {
		t.Error("an old index has kept the replica from following at once")
	}
	b.stopReplica("IO_THREAD")
	a.commit("INSERT INTO shop.t VALUES (3)")
	a.kill()
	c.running("b")
	b.do(resources.ActionPromote, resources.OK)
	c.running("a", "b")
	a.do(resources.ActionStart, resources.OK)
	c.level(b, a)
	a.awaitWord(shopRows, "1,2")
}
