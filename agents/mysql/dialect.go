package mysql

// dialect is the kind of server. Whatever differs between the two is in the tables of this file.
type dialect int

const (
	mariaDB dialect = iota
	mySQL
)

// phrase is one statement, column or value, by dialect.
type phrase [2]string

var (
	productName = phrase{"MariaDB", "MySQL"}

	// What a server holds. Applied is the union of both columns. In the log are also the commits that are under way.
	askPosition = phrase{
		"SELECT @@global.gtid_binlog_pos AS logged, @@global.gtid_slave_pos AS applied, @@global.read_only AS ro",
		"SELECT '' AS logged, @@global.gtid_executed AS applied, @@global.read_only AS ro"}
	askLogged = [...][]string{
		mariaDB: {"SELECT @@global.gtid_binlog_pos"},
		mySQL:   {"SELECT REGEXP_REPLACE(@@global.gtid_owned, '#[0-9]+', '')", "SELECT @@global.gtid_executed"}} // a commit moves from the first to the second
	awaitPosition = phrase{"SELECT MASTER_GTID_WAIT(?, ?)", "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?)"}

	readOnly = phrase{"read_only", "read_only"}
	// The degree of read-only that binds administrators too (MariaDB has it from 12.0 on), and the way back to one that does not.
	askSealed = phrase{"SELECT CONCAT(@@global.read_only) = 'NO_LOCK_NO_ADMIN'", "SELECT @@global.super_read_only"}
	seal      = phrase{"SET GLOBAL read_only=NO_LOCK_NO_ADMIN", "SET GLOBAL super_read_only=ON"}
	unseal    = phrase{"SET GLOBAL read_only=ON", "SET GLOBAL super_read_only=OFF"}

	// The replica's side.
	showReplica  = phrase{"SHOW SLAVE STATUS", "SHOW REPLICA STATUS"}
	startReplica = phrase{"START SLAVE", "START REPLICA"}
	stopReplica  = phrase{"STOP SLAVE", "STOP REPLICA"}
	resetReplica = phrase{"RESET SLAVE", "RESET REPLICA"}
	confirms     = phrase{"rpl_semi_sync_slave_enabled", "rpl_semi_sync_replica_enabled"}
	privileges   = phrase{"REPLICATION SLAVE, SLAVE MONITOR", "REPLICATION SLAVE, REPLICATION CLIENT"}
	changeSource = phrase{
		"CHANGE MASTER TO MASTER_HOST=%s, MASTER_PORT=%s, MASTER_USER=%s, MASTER_PASSWORD=%s, MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=2, MASTER_HEARTBEAT_PERIOD=1",
		"CHANGE REPLICATION SOURCE TO SOURCE_HOST=%s, SOURCE_PORT=%s, SOURCE_USER=%s, SOURCE_PASSWORD=%s, SOURCE_AUTO_POSITION=1, SOURCE_CONNECT_RETRY=2, " +
			"SOURCE_HEARTBEAT_PERIOD=1, SOURCE_RETRY_COUNT=1000000, GET_SOURCE_PUBLIC_KEY=1"}
	sourceTLS = phrase{"MASTER_SSL", "SOURCE_SSL"}
	// Since 11.4, MariaDB uses TLS where the primary offers it, and insists on it as long as it is to verify the certificate.
	optionalTLS = phrase{"MASTER_SSL_VERIFY_SERVER_CERT=0", "SOURCE_SSL=0"}
	requiredTLS = phrase{"/*M!110400 MASTER_SSL_VERIFY_SERVER_CERT=1, */ MASTER_SSL=1", "SOURCE_SSL=1"}
	sourceDelay = phrase{"MASTER_DELAY", "SOURCE_DELAY"}

	// replicaThreads selects the threads that fetch and apply from the process list.
	replicaThreads = phrase{"command IN ('Slave_IO', 'Slave_SQL')", "user = 'system user' AND command IN ('Connect', 'Query')"}

	// Columns of showReplica.
	columnHost     = phrase{"Master_Host", "Source_Host"}
	columnPort     = phrase{"Master_Port", "Source_Port"}
	columnFetching = phrase{"Slave_IO_Running", "Replica_IO_Running"}
	columnApplying = phrase{"Slave_SQL_Running", "Replica_SQL_Running"}
	columnLag      = phrase{"Seconds_Behind_Master", "Seconds_Behind_Source"}
	columnReceived = phrase{"Gtid_IO_Pos", "Retrieved_Gtid_Set"}
	// lostPlace is the error of a primary that does not have what a replica asks for next.
	lostPlace = phrase{"1236", "13114"}

	// The primary's side.
	showReplicas = phrase{"SHOW SLAVE HOSTS", "SHOW REPLICAS"}
	waits        = phrase{"rpl_semi_sync_master_enabled", "rpl_semi_sync_source_enabled"}
	statementAge = phrase{"time_ms / 1000", "time + MICROSECOND(NOW(6)) / 1000000"} // in seconds, at most
	counters     = phrase{"Rpl_semi_sync_master_", "Rpl_semi_sync_source_"}

	// Events.
	parkEvent      = phrase{"DISABLE ON SLAVE", "DISABLE ON REPLICA"}
	parkedEvent    = phrase{"SLAVESIDE_DISABLED", "REPLICA_SIDE_DISABLED"}
	eventScheduler = phrase{"OFF", "ON"} // unless it is configured

	// resetLog deletes the binary log, and logBegins says what came before the new one.
	resetLog  = phrase{"RESET MASTER", "RESET BINARY LOGS AND GTIDS"}
	logBegins = phrase{"gtid_binlog_state", "gtid_purged"}

	statementLimit = phrase{"max_statement_time", "max_execution_time"}
)

// askDialect has the number of the dialect for an answer: only MariaDB runs what is in such a comment. VERSION() can be configured.
const askDialect = "1 /*M! -1 */"

// traits are the differences that are not words.
var traits = [...]struct {
	oldest      version // that can be a promotable clone
	maxPassword int     // of the replication user
	// keepsBacklog: what a replica has received stays when both of its threads are stopped.
	keepsBacklog bool
	// plugins have to be loaded, and are known by an option.
	plugins []plugin
}{
	mariaDB: {oldest: version{10, 5, 9}, maxPassword: 96},
	mySQL: {oldest: version{8, 4, 0}, maxPassword: 32, keepsBacklog: true, plugins: []plugin{
		{"semisync_source.so", "rpl-semi-sync-source-enabled"}, {"semisync_replica.so", "rpl-semi-sync-replica-enabled"}}},
}

type plugin struct{ file, option string }

// option is what replication needs of every instance, whatever its configuration file says.
type option struct {
	name, value string
	holds       firmness
}

// firmness says whether additional_parameters, SET PERSIST or SET GLOBAL may outweigh an option.
type firmness int

const (
	advised firmness = iota // they may
	atStart                 // the server must begin with it; the agent changes it later
	always                  // no write is safe without it
)

// forever is the longest time-out of a commit that both take, in milliseconds.
const forever = "4294967295"

// cloneOptions make an instance begin read-only, and confirm nothing for others. With AFTER_SYNC nobody reads what no replica
// has. A replica hears from its primary every second, and says that it is not connected after eight silent ones, which outlast a hiccup.
// A launch replaces the name of the binary log with that of the data directory's own.
var cloneOptions = [...][]option{
	mariaDB: {
		{"log-bin", defaultLog, advised}, {"relay-log", "relay-bin", advised}, {"log-slave-updates", "ON", always}, {"gtid-strict-mode", "ON", always},
		{"sync-binlog", "1", advised}, {"innodb-flush-log-at-trx-commit", "1", advised},
		{"read-only", "ON", atStart}, {"skip-slave-start", "ON", atStart}, {"slave-net-timeout", "8", advised},
		{"rpl-semi-sync-master-enabled", "OFF", atStart}, {"rpl-semi-sync-slave-enabled", "OFF", atStart},
		{"rpl-semi-sync-master-wait-point", "AFTER_SYNC", always}, {"rpl-semi-sync-master-wait-no-slave", "ON", always},
		{"rpl-semi-sync-master-timeout", forever, always}, {"rpl-semi-sync-slave-kill-conn-timeout", "1", advised},
		{"ignore-db-dirs", hiddenDir, advised},
	},
	mySQL: {
		{"plugin-load-add", "semisync_source.so;semisync_replica.so;mysql_clone.so", advised},
		{"log-bin", defaultLog, advised}, {"relay-log", "relay-bin", advised}, {"log-replica-updates", "ON", always},
		{"gtid-mode", "ON", always}, {"enforce-gtid-consistency", "ON", always}, {"relay-log-recovery", "ON", always},
		{"sync-binlog", "1", always}, {"innodb-flush-log-at-trx-commit", "1", always}, // what a replica has received, the primary has on its disk
		{"read-only", "ON", atStart}, {"super-read-only", "ON", atStart}, {"skip-replica-start", "ON", atStart}, {"replica-net-timeout", "8", advised},
		{"rpl-semi-sync-source-enabled", "OFF", atStart}, {"rpl-semi-sync-replica-enabled", "OFF", atStart},
		{"rpl-semi-sync-source-wait-point", "AFTER_SYNC", always}, {"rpl-semi-sync-source-wait-no-replica", "ON", always},
		{"rpl-semi-sync-source-timeout", forever, always}, {"rpl-semi-sync-source-wait-for-replica-count", "1", always},
	},
}

// filters keep writes from a replica, which confirms them anyway.
var filters = []string{
	"binlog-do-db", "binlog-ignore-db", "replicate-do-db", "replicate-ignore-db", "replicate-do-table", "replicate-ignore-table",
	"replicate-wild-do-table", "replicate-wild-ignore-table", "replicate-rewrite-db", "slave-skip-errors", "replica-skip-errors",
	"replicate-ignore-server-ids", "replicate-do-domain-ids", "replicate-ignore-domain-ids", // of CHANGE MASTER, as showReplica calls them
}
