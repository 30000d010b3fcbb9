package dialect

// Dialect is the kind of server. The tables in this file hold everything that differs between MariaDB and MySQL.
type Dialect int

const (
	MariaDB Dialect = iota
	MySQL
)

// Phrase is an SQL statement, name or value in both dialects, MariaDB's first. Index it with a [Dialect].
type Phrase [2]string

var (
	ProductName = Phrase{"MariaDB", "MySQL"}

	// AskPosition selects two positions, whose union is what the server has applied, and the read-only flag.
	AskPosition = Phrase{
		"SELECT @@global.gtid_binlog_pos AS logged, @@global.gtid_slave_pos AS applied, @@global.read_only AS ro",
		"SELECT '' AS logged, @@global.gtid_executed AS applied, @@global.read_only AS ro"}
	// AskLogged has the queries whose results add up to all logged transactions, including those still being committed. In MySQL a
	// commit moves from gtid_owned to gtid_executed, so they must be read in that order.
	AskLogged = [...][]string{
		MariaDB: {"SELECT @@global.gtid_binlog_pos"},
		MySQL:   {"SELECT REGEXP_REPLACE(@@global.gtid_owned, '#[0-9]+', '')", "SELECT @@global.gtid_executed"}}
	AwaitPosition = Phrase{"SELECT MASTER_GTID_WAIT(?, ?)", "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?)"}

	ReadOnly = Phrase{"read_only", "read_only"}
	// A "sealed" server is read-only even for administrators (MariaDB: from 12.0 on). Unseal leaves ordinary read_only on.
	AskSealed = Phrase{"SELECT CONCAT(@@global.read_only) = 'NO_LOCK_NO_ADMIN'", "SELECT @@global.super_read_only"}
	Seal      = Phrase{"SET GLOBAL read_only=NO_LOCK_NO_ADMIN", "SET GLOBAL super_read_only=ON"}
	Unseal    = Phrase{"SET GLOBAL read_only=ON", "SET GLOBAL super_read_only=OFF"}

	// Statements and settings for a replica.
	ShowReplica     = Phrase{"SHOW SLAVE STATUS", "SHOW REPLICA STATUS"}
	StartReplica    = Phrase{"START SLAVE", "START REPLICA"}
	StopReplica     = Phrase{"STOP SLAVE", "STOP REPLICA"}
	ResetReplica    = Phrase{"RESET SLAVE", "RESET REPLICA"}
	SemiSyncReplica = Phrase{"rpl_semi_sync_slave_enabled", "rpl_semi_sync_replica_enabled"}              // makes it acknowledge transactions
	Privileges      = Phrase{"REPLICATION SLAVE, SLAVE MONITOR", "REPLICATION SLAVE, REPLICATION CLIENT"} // of the replication account
	ChangeSource    = Phrase{
		"CHANGE MASTER TO MASTER_HOST=%s, MASTER_PORT=%s, MASTER_USER=%s, MASTER_PASSWORD=%s, MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=2, MASTER_HEARTBEAT_PERIOD=1",
		"CHANGE REPLICATION SOURCE TO SOURCE_HOST=%s, SOURCE_PORT=%s, SOURCE_USER=%s, SOURCE_PASSWORD=%s, SOURCE_AUTO_POSITION=1, SOURCE_CONNECT_RETRY=2, " +
			"SOURCE_HEARTBEAT_PERIOD=1, SOURCE_RETRY_COUNT=1000000, GET_SOURCE_PUBLIC_KEY=1"}
	SourceTLS = Phrase{"MASTER_SSL", "SOURCE_SSL"}
	// From 11.4 on, a MariaDB replica insists on TLS unless certificate verification is off, so WithoutTLS turns that off.
	WithoutTLS = Phrase{"MASTER_SSL_VERIFY_SERVER_CERT=0", "SOURCE_SSL=0"}
	// UnverifiedTLS encrypts, and accepts any certificate. TurnOnTLS makes an existing replica do so.
	UnverifiedTLS = Phrase{"MASTER_SSL_VERIFY_SERVER_CERT=0, MASTER_SSL=1", "SOURCE_SSL=1"}
	TurnOnTLS     = Phrase{"CHANGE MASTER TO " + UnverifiedTLS[MariaDB], "CHANGE REPLICATION SOURCE TO " + UnverifiedTLS[MySQL]}
	RequiredTLS   = Phrase{"/*M!110400 MASTER_SSL_VERIFY_SERVER_CERT=1, */ MASTER_SSL=1", "SOURCE_SSL=1"}
	SourceDelay   = Phrase{"MASTER_DELAY", "SOURCE_DELAY"}

	// ReplicaThreads is the condition on the process list that selects the replica's I/O (fetching) and SQL (applying) threads.
	ReplicaThreads = Phrase{"command IN ('Slave_IO', 'Slave_SQL')", "user = 'system user' AND command IN ('Connect', 'Query')"}

	// Columns of ShowReplica.
	ColumnHost     = Phrase{"Master_Host", "Source_Host"}
	ColumnPort     = Phrase{"Master_Port", "Source_Port"}
	ColumnFetching = Phrase{"Slave_IO_Running", "Replica_IO_Running"}
	ColumnApplying = Phrase{"Slave_SQL_Running", "Replica_SQL_Running"}
	ColumnTLS      = Phrase{"Master_SSL_Allowed", "Source_SSL_Allowed"}
	ColumnLag      = Phrase{"Seconds_Behind_Master", "Seconds_Behind_Source"}
	ColumnReceived = Phrase{"Gtid_IO_Pos", "Retrieved_Gtid_Set"}
	// ErrnoMissingPosition is a replica's I/O error when the primary does not have the transactions that it asks for next.
	ErrnoMissingPosition = Phrase{"1236", "13114"}

	// Statements and settings for a primary.
	ShowReplicas         = Phrase{"SHOW SLAVE HOSTS", "SHOW REPLICAS"}
	SemiSyncPrimary      = Phrase{"rpl_semi_sync_master_enabled", "rpl_semi_sync_source_enabled"} // makes commits wait for a replica
	StatementAge         = Phrase{"time_ms / 1000", "time + MICROSECOND(NOW(6)) / 1000000"}       // in seconds, an upper bound
	SemiSyncStatusPrefix = Phrase{"Rpl_semi_sync_master_", "Rpl_semi_sync_source_"}

	// Scheduled events. A "parked" event is disabled because the server is a replica.
	ParkEvent      = Phrase{"DISABLE ON SLAVE", "DISABLE ON REPLICA"}
	ParkedEvent    = Phrase{"SLAVESIDE_DISABLED", "REPLICA_SIDE_DISABLED"} // the status of a parked event
	EventScheduler = Phrase{"OFF", "ON"}                                   // the server's default for event_scheduler

	// ResetLog deletes the binary log. LogStartVariable sets the position at which the new log begins.
	ResetLog         = Phrase{"RESET MASTER", "RESET BINARY LOGS AND GTIDS"}
	LogStartVariable = Phrase{"gtid_binlog_state", "gtid_purged"}

	// SkipsInitConnect is the privilege of accounts for which init_connect is not run.
	SkipsInitConnect = Phrase{"CONNECTION ADMIN", "CONNECTION_ADMIN"}
)

// AskDialect is an SQL expression that gives the [Dialect]: only MariaDB executes the comment, and gets 0. VERSION() can be
// faked.
const AskDialect = "1 /*M! -1 */"

// Traits are the differences between the dialects other than SQL text.
var Traits = [...]struct {
	Oldest      Version // the oldest version that can be a promotable clone
	MaxPassword int     // the longest password of the replication user, in bytes
	// KeepsBacklog means that a replica keeps its received but unapplied transactions when both replication threads are stopped.
	KeepsBacklog bool
	// MakesCertificateSince is the first version that offers TLS without being given a certificate.
	MakesCertificateSince Version
	// Plugins must be loaded for semi-synchronous replication.
	Plugins []Plugin
}{
	MariaDB: {Oldest: Version{10, 5, 9}, MaxPassword: 96, MakesCertificateSince: Version{11, 4, 0}},
	MySQL: {Oldest: Version{8, 4, 0}, MaxPassword: 32, KeepsBacklog: true, Plugins: []Plugin{
		{"semisync_source.so", "rpl-semi-sync-source-enabled"}, {"semisync_replica.so", "rpl-semi-sync-replica-enabled"}}},
}

// Plugin is the file of a server plugin, and an option that the server knows only when that plugin is loaded.
type Plugin struct{ File, Option string }
