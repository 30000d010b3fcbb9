package mysql

import (
	"os"
	"path/filepath"
	"testing"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/resources"
)

// A program that is too old is refused before anything is started.
func TestVersionIsAskedFirst(t *testing.T) {
	for printed, says := range map[string]string{
		"/usr/sbin/mysqld  Ver 8.0.36-0ubuntu0.22.04.1 for Linux on x86_64 ((Ubuntu))": "is MySQL 8.0.36, but a promotable clone needs 8.4.0",
		"mysqld  Ver 10.3.39-MariaDB for Linux on x86_64 (MariaDB Server)":             "is MariaDB 10.3.39, but a promotable clone needs 10.5.9",
		"hello": "is not a MariaDB or MySQL version",
	} {
		binary := filepath.Join(t.TempDir(), "mysqld")
		if err := os.WriteFile(binary, []byte("#!/bin/sh\necho '"+printed+"'\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		m := &machine{t: t, params: map[string]string{"binary": binary, "replication_passwd": "x"}, op: resources.Op{Timeout: resources.DefaultTimeout, Meta: map[string]string{"promoted_max": "1"}}}
		m.says(resources.ActionValidateAll, resources.ErrInstalled, says)
		m.says(resources.ActionStart, resources.ErrInstalled, says)
	}
}

func TestUnfitSettingsAreRefused(t *testing.T) { both(t, testUnfitSettingsAreRefused) }

func testUnfitSettingsAreRefused(t *testing.T) {
	a := newClone(t, "a").machines["a"]
	a.params["config"] = filepath.Join(a.dir, "my.cnf")
	type unfit struct{ config, options, persisted, says string }
	for _, c := range append([]unfit{
		{config: "binlog_do_db = wordpress", says: "binlog-do-db=wordpress"},
		{config: "loose-replicate-wild-ignore-table = my db.%", says: "replicate-wild-ignore-table=my db.%"},
		{options: "--skip-log-bin", says: "binary log"},
		{options: "--read_only=0", says: "read-only is 0"},
	}, [...][]unfit{
		dialect.MariaDB: {{options: "--rpl_semi_sync_master_timeout=1000", says: "rpl-semi-sync-master-timeout is 1000"}},
		dialect.MySQL: {
			{config: "plugin_dir = /nonexistent", says: "cannot load the plugin semisync_source.so"},
			{config: "plugin-load-add = semisync_master.so", says: "semisync_master"},
			{persisted: `{"Version":2,"mysql_dynamic_variables":{"sync_binlog":{"Value":"0"}}}`, says: "sync-binlog is 0"},
		},
	}[a.dialect]...) {
		if err := os.WriteFile(a.params["config"], []byte("[mysqld]\n"+c.config+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if c.persisted != "" {
			os.WriteFile(filepath.Join(a.params["datadir"], "mysqld-auto.cnf"), []byte(c.persisted), 0o600)
		}
		a.but("additional_parameters", c.options).says(resources.ActionStart, resources.ErrInstalled, c.says)
		if disk.Exists(a.params["log"]) {
			t.Fatalf("%+v: a server was started", c)
		}
	}
}
