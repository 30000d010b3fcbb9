package risk

import (
	"strings"
	"testing"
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
