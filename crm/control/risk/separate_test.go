package risk

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
)

func TestIsDatabase(t *testing.T) {
	for want, names := range map[bool]string{
		true: "postgresql postgresql.service postgresql@15-main postgresql-16 postgresql-9.6.service rh-postgresql12-postgresql mysql mysqld@a mysql.server " +
			"mariadb.socket mariadbd mongod mongodb redis redis-server@x redis_6379 valkey-server mssql-server firebird3.0 oracle-xe-21c",
		false: "nginx pgbouncer mysqlrouter mongos redis-sentinel postgrey prometheus-mysqld-exporter postgres_exporter mysql-backup.timer",
	} {
		for name := range strings.FieldsSeq(names) {
			if IsDatabase(name) != want {
				t.Errorf("IsDatabase(%q) is not %v", name, want)
			}
		}
	}
}

func TestSeparateDatabases(t *testing.T) {
	for text, want := range map[string]int{
		"group g vip db": 1,
		"group g vip db meta accept-separate-data=true": 0,
		"colocation c -inf: vip db":                     0,
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load("primitive vip ocf:systole:IPaddr2\nprimitive db service:mysql\n"+text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		if got := SeparateDatabases(effective.Read(cib.New("cib").Append(d.Configuration()), time.Now())); len(got) != want {
			t.Errorf("%s: got %d, want %d", text, len(got), want)
		}
	}
}
