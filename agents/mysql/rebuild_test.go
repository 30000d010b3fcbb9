package mysql

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/internal/retry"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/seed"
	"systole/agents/mysql/internal/timing"
	"systole/resources"
)

// Rebuilds of servers whose files are not where they are by default.

// spreadOut gives a stopped server directories for everything.
func (m *machine) spreadOut() {
	data := m.params["datadir"]
	far, err := os.MkdirTemp("/dev/shm", "my")
	m.t.Cleanup(func() { m.kill(); os.RemoveAll(far) })
	err = errors.Join(err, os.Mkdir(data+"/tmp", 0o700), os.Mkdir(m.dir+"/system", 0o700))
	options := " --tmpdir=DATA/tmp --log-bin=FAR/bin --log-bin-index=NEAR/bin.index --relay-log=FAR/relay"
	if m.dialect == dialect.MariaDB {
		options += " --master-info-file=FAR/master.info --innodb-log-group-home-dir=FAR --aria-log-dir-path=FAR" +
			" --innodb-data-home-dir=NEAR/system --innodb-undo-directory=NEAR/system --innodb-undo-tablespaces=2"
	}
	m.params["additional_parameters"] += strings.NewReplacer("DATA", data, "FAR", far, "NEAR", m.dir).Replace(options)
	if err != nil {
		m.t.Fatal(err)
	}
	if m.dialect == dialect.MariaDB {
		const move = `cd "$1" && mv ib_logfile* aria_log* "$2" && mv $(ls | grep -E '^(ibdata|undo)') ../system`
		if out, err := exec.Command("sh", "-c", move, "sh", data, far).CombinedOutput(); err != nil {
			m.t.Fatalf("%v: %s", err, out)
		}
	}
}

func TestRebuildIsUndoneAndRepeated(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		c := newClone(t, "a", "b")
		a, b := c.machines["a"], c.machines["b"]
		c.running("a", "b")
		for _, m := range c.machines {
			m.spreadOut()
			m.do(resources.ActionStart, resources.OK)
		}
		a.do(resources.ActionPromote, resources.OK)
		c.withDaemons()
		a.shop()
		c.level(a, b)
		b.asRoot("SET sql_log_bin=0", "INSERT INTO shop.t VALUES (7)")

		c.fetchCopy(b)
		if err := os.Truncate(b.params["datadir"]+".seed-ready/ibdata1", 1<<20); err != nil {
			t.Fatal(err)
		}
		a.exec("INSERT INTO shop.t VALUES (1)")
		c.level(a, b)
		b.awaitWord(shopRows, "1,7")
		b.do(resources.ActionStop, resources.OK)
		got, _ := runTask[Seeding](t.Context(), b, TaskProgress)
		if got.Stage != StageFailed || !strings.Contains(got.Error, "ibdata1") {
			t.Errorf("%#v", got)
		}

		c.fetchCopy(b)
		b.do(resources.ActionStart, resources.OK)
		c.level(a, b)
		b.awaitWord(shopRows, "1")
		left, _ := filepath.Glob(b.params["datadir"] + ".*")
		if len(left) != 1 || !disk.Exists(left[0]+"/shop") {
			t.Errorf("beside the data directory: %q", left)
		}
	})
}

func TestRebuildIsRefusedByName(t *testing.T) {
	longBoth(t, func(t *testing.T) {
		_, a, b := newShop(t)
		refused := func(m *machine, want string) {
			t.Helper()
			now, _ := runTask[Seeding](t.Context(), m, TaskRebuild)
			retry.Until(t.Context(), timing.PollInterval, func(ctx context.Context) error {
				if now, _ = runTask[Seeding](ctx, m, TaskProgress); seed.IsRunning(now) {
					return errors.New("still copying")
				}
				return nil
			})
			if now.Received > 0 || !strings.Contains(now.Error, want) {
				t.Errorf("%#v, want a refusal for %s", now, want)
			}
		}
		for name, value := range map[string]string{
			"innodb_page_size": "8k", "lower_case_table_names": "1", "innodb_data_file_path": "ibdata1:1G:autoextend",
			"innodb_temp_data_file_path": "ibtmp1:900T", "tmpdir": b.params["datadir"] + "/shop",
			dialect.Phrase{"innodb_log_file_size", "innodb_redo_log_capacity"}[b.dialect]: "900T",
		} {
			refused(b.but("additional_parameters", b.params["additional_parameters"]+" --"+name+"="+value), name)
		}
		far := t.TempDir()
		if a.dialect == dialect.MySQL {
			a.do(resources.ActionDemote, resources.OK)
			a.do(resources.ActionStop, resources.OK)
			a.params["additional_parameters"] += " --innodb-directories=" + far
			a.mark = ""
			a.do(resources.ActionStart, resources.OK)
			a.do(resources.ActionPromote, resources.OK)
		}
		a.asRoot("SET sql_log_bin=0", "CREATE TABLE shop.far (n INT) DATA DIRECTORY='"+far+"'")
		refused(b, "shop/far")
	})
}

// Replication works with a different key on each node, and the server even starts on a copy that it cannot decrypt.
func TestUnreadableCopyIsUndone(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	c.running("a", "b")
	setKey := func(m *machine, digit string) {
		if err := os.WriteFile(m.dir+"/keys", []byte("1;"+strings.Repeat(digit, 64)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for name, m := range c.machines {
		setKey(m, name)
		m.configure("plugin_load_add=file_key_management\nfile_key_management_filename=" + m.dir + "/keys")
		m.do(resources.ActionStart, resources.OK)
	}
	a.do(resources.ActionPromote, resources.OK)
	c.withDaemons()
	a.shop()
	a.asRoot("INSERT INTO shop.t VALUES (1)", "ALTER TABLE shop.t ENCRYPTED=YES",
		"CREATE TABLE shop.broken (n INT)", "ALTER TABLE shop.broken DISCARD TABLESPACE",
		"SET GLOBAL innodb_log_file_size=20971520") // this makes a checkpoint
	c.level(a, b)

	c.fetchCopy(b)
	c.level(a, b)
	got, _ := runTask[Seeding](t.Context(), b, TaskProgress)
	if !strings.Contains(got.Error, "shop.t") || !strings.Contains(got.Error, "file_key_management_filename") {
		t.Fatalf("with another key: %#v", got)
	}
	b.awaitWord(shopRows, "1")

	setKey(b, "a")
	c.fetchCopy(b)
	c.level(a, b)
	if got, _ := runTask[Seeding](t.Context(), b, TaskProgress); got.Error != "" {
		t.Fatalf("with the primary's key, and a table that is broken there too: %#v", got)
	}
	b.awaitWord(shopRows, "1")
}

func TestCopyWithAnUnknownEngineIsUndone(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	c.running("a", "b")
	b.configure("plugin_dir=LOGS")
	a.params["accept_nondurable"] = "*"
	a.do(resources.ActionStart, resources.OK)
	b.do(resources.ActionStart, resources.OK)
	a.do(resources.ActionPromote, resources.OK)
	c.withDaemons()
	a.shop()
	a.asRoot("SET sql_log_bin=0", "INSTALL SONAME 'ha_blackhole'", "CREATE TABLE shop.old (n INT) ENGINE=BLACKHOLE")
	c.level(a, b)

	c.fetchCopy(b)
	c.level(a, b)
	if got, _ := runTask[Seeding](t.Context(), b, TaskProgress); !strings.Contains(got.Error, "shop.old") {
		t.Errorf("%#v", got)
	}
}

func TestLogsInTheDataDirectory(t *testing.T) {
	long(t)
	c := newClone(t, "a", "b")
	a, b := c.machines["a"], c.machines["b"]
	c.running("a", "b")
	b.params["enable_creation"], b.params["datadir"] = "true", filepath.Join(b.dir, "new")
	for _, m := range c.machines {
		if err := os.MkdirAll(m.params["datadir"]+"/logs", 0o700); err != nil {
			t.Fatal(err)
		}
		m.configure("ignore_db_dirs=logs\nlog_bin=" + m.params["datadir"] + "/logs/bin")
		m.do(resources.ActionStart, resources.OK)
	}
	a.do(resources.ActionPromote, resources.OK)
	c.withDaemons()
	a.shop()
	c.level(a, b)

	c.fetchCopy(b)
	c.level(a, b)
	b.awaitWord("SELECT @@log_bin_basename", b.params["datadir"]+"/logs/bin")
}
