package mysql

import (
	"systole/resources"
)

// Metadata describes the agent. The parameter names are those of ocf:heartbeat:mysql. If binary names mysqld_safe, the
// server in the same directory is run instead.
var Metadata = resources.Metadata{
	Name: "mysql", Version: "1.0", API: "1.1",
	Short: "Manages a MariaDB or MySQL server",
	Long: "Runs one MariaDB or MySQL server. The agent starts the server, waits until it responds, checks its process, sends it a real query, and shuts it down cleanly. " +
		"Start and monitor operations verify that the server uses the configured data directory and configuration file. The agent never stops any other server. " +
		"Disable the distribution's systemd units for the server, including mariadb.socket. " +
		"In a promotable clone, the agent also manages GTID replication. This requires notify=true, a monitor for each role, and at least MariaDB 10.5.9 or MySQL 8.4. " +
		"An instance is promoted only if it is proven to have every acknowledged write. If a former primary's data has diverged, that instance cannot rejoin until it is rebuilt. An empty instance is seeded with a copy of the primary. " +
		"An instance is reported as degraded whenever a failover would not work.",
	Parameters: []resources.Parameter{
		{Name: "binary", Type: resources.ParamString, Short: "Server program",
			Long: "By default, the agent uses the first of these that exists: /usr/sbin/mariadbd, /usr/libexec/mariadbd, /usr/sbin/mysqld, /usr/libexec/mysqld."},
		{Name: "client_binary", Type: resources.ParamString, Default: "mysql", Reloadable: true, Short: "Client program (not used)",
			Long: "Accepted for compatibility with existing configurations: this agent connects to the server directly."},
		{Name: "config", Type: resources.ParamString, Default: "/etc/mysql/my.cnf", Short: "Configuration file",
			Long: "If this file does not exist, the server's own defaults apply."},
		{Name: "datadir", Type: resources.ParamString, Default: "/var/lib/mysql", Unique: true, Short: "Data directory", Long: "The directory that holds the databases. It overrides the configuration file; if only that file names another directory, the monitor warns."},
		{Name: "user", Type: resources.ParamString, Default: "mysql", Short: "System user that the server runs as", Long: "System user that the server runs as"},
		{Name: "group", Type: resources.ParamString, Default: "mysql", Short: "Group of the server's files", Long: "The group that owns the directories created for the log, pid file and socket."},
		{Name: "log", Type: resources.ParamString, Default: "/var/log/mysql/error.log", Short: "Path of the server's error log", Long: "Path of the server's error log"},
		{Name: "pid", Type: resources.ParamString, Default: "/run/mysqld/mysqld.pid", Unique: true, Short: "Path of the server's PID file", Long: "Path of the server's PID file"},
		{Name: "socket", Type: resources.ParamString, Default: "/run/mysqld/mysqld.sock", Unique: true, Short: "Path of the Unix socket that the server listens on", Long: "Path of the Unix socket that the server listens on"},
		{Name: "test_table", Type: resources.ParamString, Default: "mysql.user", Reloadable: true, Short: "Table for deep monitoring", Long: "A monitor operation at check level 10 or higher reads from this table."},
		{Name: "test_user", Type: resources.ParamString, Default: "root", Reloadable: true, Short: "Database user for the agent",
			Long: "The database user that the agent connects as, over the socket. In a promotable clone this user needs all privileges, and the agent uses it to create an account of its own."},
		{Name: "test_passwd", Type: resources.ParamString, Private: true, Reloadable: true, Short: "Password of the agent's user", Long: "The password of the user named in test_user. It is not needed with socket authentication. " +
			"Outside a promotable clone, root needs it only for monitors at check level 10."},
		{Name: "enable_creation", Type: resources.ParamBoolean, Default: "false", Reloadable: true, Short: "Initialise an empty data directory",
			Long: "If true, the agent creates the system tables when the data directory is empty. To create them, the agent uses the server options in the configuration file and in additional_parameters. On MySQL, the new root account has no password."},
		{Name: "additional_parameters", Type: resources.ParamString, Short: "Additional server options", Long: "Separate the options with spaces, and quote values that contain spaces. These options override the ones that the agent passes to the server. In a promotable clone, the agent refuses any option that could cause acknowledged transactions to be lost."},
		{Name: "accept_nondurable", Type: resources.ParamString, Reloadable: true, Short: "Tables and settings that may lose writes",
			Long: "The monitor warns of tables and settings with which a power failure loses acknowledged writes, except for those listed here. " +
				"Separate them with spaces, as in \"shop.cache_* sync_binlog\". A single * accepts all of them."},
		{Name: "replication_user", Type: resources.ParamString, Default: "repl", Short: "Replication user",
			Long: "The user that replicas connect as. The agent creates this user on every instance and keeps its password up to date."},
		{Name: "replication_passwd", Type: resources.ParamString, Private: true, Reloadable: true, Short: "Password of the replication user", Long: "If it is longer than the server allows (MariaDB 96 bytes, MySQL 32), the account gets a digest of it."},
		{Name: "replication_port", Type: resources.ParamInteger, Default: "3306", Short: "Replication port", Long: "The TCP port on which the instances connect to each other."},
		{Name: "replication_require_ssl", Type: resources.ParamBoolean, Default: "false", Short: "Whether to refuse a primary without TLS", Long: "Replication uses TLS whenever the primary offers it, and the agent gives a certificate to a server that has none. If true, a replica never connects without TLS, and the three replication_master_ssl parameters apply."},
		{Name: "replication_master_ssl_ca", Type: resources.ParamString, Short: "CA certificate for replication", Long: "The certificate of the CA that replicas trust. The primary's certificate must be signed by this CA."},
		{Name: "replication_master_ssl_cert", Type: resources.ParamString, Short: "Certificate of the replica", Long: "The client certificate that the replica presents."},
		{Name: "replication_master_ssl_key", Type: resources.ParamString, Short: "Key of the replica", Long: "The private key of the replica's certificate."},
		{Name: "semi_sync", Type: resources.ParamBoolean, Default: "true", Short: "Use semi-synchronous replication",
			Long: "If true, the primary acknowledges a transaction only after a replica has received it. If no replica is available, the primary continues without waiting for one, and is reported as degraded. " +
				"If the primary fails in that state, a replica takes over only if accept_data_loss=true. With semi_sync=false, a replica never takes over from a failed primary unless accept_data_loss=true."},
		{Name: "accept_data_loss", Type: resources.ParamBoolean, Default: "false", Reloadable: true, Short: "Promote even if data may be lost",
			Long: "If true, an instance can be promoted even though it may lack transactions that were acknowledged to clients."},
		{Name: "max_slave_lag", Type: resources.ParamInteger, Default: "3600", Reloadable: true, Short: "Maximum replication lag for reads, in seconds",
			Long: "If a replica lags by more than this many seconds, the agent stops marking the replica's node as available for reads (see reader_attribute). The replica is reported as degraded from this lag on, or from 30 seconds if that is less."},
		{Name: "evict_outdated_slaves", Type: resources.ParamBoolean, Default: "false", Reloadable: true, Short: "Fail a replica that lags", Long: "If true, the monitor operation fails on a replica that lags by more than max_slave_lag."},
		{Name: "reader_attribute", Type: resources.ParamString, Default: "readable", Unique: true, Short: "Attribute for readers",
			Long: "The name of a node attribute. The agent sets this attribute to 1 on each node that clients may read from."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "120s"},
		{Name: "stop", Timeout: "120s"},
		{Name: "status", Timeout: "60s"},
		{Name: "monitor", Timeout: "30s", Interval: "20s", Depth: "0"},
		{Name: "monitor", Timeout: "30s", Interval: "10s", Role: "Master", Depth: "0"},
		{Name: "monitor", Timeout: "30s", Interval: "11s", Role: "Slave", Depth: "0"},
		{Name: "promote", Timeout: "120s"},
		{Name: "demote", Timeout: "120s"},
		{Name: "notify", Timeout: "90s"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "5s"},
	},
}
