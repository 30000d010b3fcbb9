package optionfile

import (
	"systole/agents/mysql/internal/dialect"
)

// This file lists what replication needs of every instance, and what it forbids.

// Option is a server option that the agent sets on every instance, whatever its configuration file says.
type Option struct {
	Name, Value string
	Holds       Strictness
}

// Strictness says whether the user may override an option, with additional_parameters, SET PERSIST or SET GLOBAL.
type Strictness int

const (
	advised Strictness = iota // the user may override it
	AtStart                   // the server must start with this value; the agent changes it later
	Always                    // the value must hold at all times, or acknowledged writes may be lost
)

// Forever is the longest semi-sync timeout that both dialects accept, in milliseconds.
const Forever = "4294967295"

// Required lists the options by dialect. An instance starts read-only, with semi-sync off. With AFTER_SYNC, clients
// cannot read what no replica has. The primary sends a heartbeat every second, and a replica disconnects after eight
// missed ones, which outlasts a brief outage. A launch replaces log-bin with the data directory's own log.
var Required = [...][]Option{
	dialect.MariaDB: {
		{"log-bin", DefaultLog, advised}, {"relay-log", "relay-bin", advised}, {"log-slave-updates", "ON", Always},
		{"gtid-strict-mode", "ON", Always},
		{"sync-binlog", "1", advised}, {"innodb-flush-log-at-trx-commit", "1", advised},
		{"read-only", "ON", AtStart}, {"skip-slave-start", "ON", AtStart}, {"slave-net-timeout", "8", advised},
		{"rpl-semi-sync-master-enabled", "OFF", AtStart}, {"rpl-semi-sync-slave-enabled", "OFF", AtStart},
		{"rpl-semi-sync-master-wait-point", "AFTER_SYNC", Always}, {"rpl-semi-sync-master-wait-no-slave", "ON", Always},
		{"rpl-semi-sync-master-timeout", Forever, Always}, {"rpl-semi-sync-slave-kill-conn-timeout", "1", advised},
		{"ignore-db-dirs", HiddenDir, advised},
	},
	dialect.MySQL: {
		{"plugin-load-add", "semisync_source.so;semisync_replica.so;mysql_clone.so", advised},
		{"log-bin", DefaultLog, advised}, {"relay-log", "relay-bin", advised}, {"log-replica-updates", "ON", Always},
		{"gtid-mode", "ON", Always}, {"enforce-gtid-consistency", "ON", Always}, {"relay-log-recovery", "ON", Always},
		{"sync-binlog", "1", Always}, {"innodb-flush-log-at-trx-commit", "1", Always}, // what a replica has received, the primary has on its disk
		{"read-only", "ON", AtStart}, {"super-read-only", "ON", AtStart}, {"skip-replica-start", "ON", AtStart},
		{"replica-net-timeout", "8", advised},
		{"rpl-semi-sync-source-enabled", "OFF", AtStart}, {"rpl-semi-sync-replica-enabled", "OFF", AtStart},
		{"rpl-semi-sync-source-wait-point", "AFTER_SYNC", Always}, {"rpl-semi-sync-source-wait-no-replica", "ON", Always},
		{"rpl-semi-sync-source-timeout", Forever, Always}, {"rpl-semi-sync-source-wait-for-replica-count", "1", Always},
	},
}

// filters are the options that make a replica skip writes, although it acknowledges them.
var filters = []string{
	"binlog-do-db", "binlog-ignore-db", "replicate-do-db", "replicate-ignore-db", "replicate-do-table", "replicate-ignore-table",
	"replicate-wild-do-table", "replicate-wild-ignore-table", "replicate-rewrite-db", "slave-skip-errors", "replica-skip-errors",
	"replicate-ignore-server-ids", "replicate-do-domain-ids", "replicate-ignore-domain-ids", // columns of SHOW SLAVE STATUS
}

// DefaultLog is the default name of the binary log, in the data directory. Systole up to 1.2.0 always used it.
const DefaultLog = "mysql-bin"

// HiddenDir is the subdirectory that holds a fetched copy of the primary's data, if the data directory is a mount point.
const HiddenDir = ".systole"
