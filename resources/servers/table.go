package servers

// This file has the table, the source of docs/reference/servers.md. If a name gains, loses or changes its Risk,
// crm/control/risk needs a new edition; see its DESIGN.md.

type list = []string

// The servers that templates set up.
var (
	Nginx = Server{Title: "nginx", Units: list{"nginx"}, Aliases: list{"openresty"}, Kind: Web, Risk: Harmless,
		Programs: list{"/usr/sbin/nginx"}, Data: list{"/var/www"}, Config: list{"/etc/nginx"}, Test: Test{"-t", list{"-c", "-p", "-g", "-e"}}}
	Apache = Server{Title: "Apache", Units: list{"apache2", "httpd"}, Aliases: list{"apache", "apachectl", "apache2ctl"}, Kind: Web, Risk: Harmless,
		Programs: list{"/usr/sbin/apache2"}, Data: list{"/var/www"}, Config: list{"/etc/apache2", "/etc/httpd"},
		Test: Test{"-t", list{"-f", "-d", "-D", "-C", "-c"}}, Says503ForDeadBackend: true}
	PHPFPM = Server{Title: "PHP-FPM", Units: list{"php-fpm"}, Kind: Other, Risk: WrongAnswers, Programs: list{"/usr/sbin/php-fpm*"},
		Config: list{"/etc/php/*/fpm", "/etc/php-fpm.conf", "/etc/php-fpm.d"}, Test: Test{"-t", list{"-y", "--fpm-config", "-c", "-d", "-p", "--prefix"}}}
	MySQL = Server{Title: "MariaDB, MySQL", Units: list{"mariadb", "mysql", "mysqld"}, Aliases: list{"mariadbd", "percona"}, Kind: Database, Risk: Corruption,
		Programs: list{"/usr/sbin/mariadbd", "/usr/libexec/mariadbd", "/usr/sbin/mysqld", "/usr/libexec/mysqld"}, Data: list{"/var/lib/mysql"},
		Config: list{"/etc/mysql/my.cnf", "/etc/mysql/mariadb.cnf", "/etc/mysql/*conf.d", "/etc/my.cnf", "/etc/my.cnf.d"}}
)

// HAProxy has a name here because its sites are read, like those of nginx and Apache.
var HAProxy = Server{Title: "HAProxy", Units: list{"haproxy"}, Kind: Web, Risk: WrongAnswers, Config: list{"/etc/haproxy"},
	Test: Test{"-c", list{"-f", "-C", "-L"}}, Says503ForDeadBackend: true}

var table = []*Server{
	&Nginx,
	&HAProxy,
	&Apache,
	&PHPFPM,
	{Title: "Squid", Units: list{"squid"}, Kind: Other, Risk: WrongAnswers, Config: list{"/etc/squid"}},
	{Title: "DNS servers", Kind: DNS, Units: list{"unbound", "named", "bind9", "dnsmasq", "dnsdist", "pdns",
		"pdns-recursor", "knot", "kresd", "nsd", "coredns", "pihole-FTL", "AdGuardHome"}},
	{Title: "keepalived", Units: list{"keepalived"}, Kind: Other, Risk: WrongAnswers},
	{Title: "NFS server", Units: list{"nfs-server", "nfs-kernel-server"}, Aliases: list{"nfsserver"}, Kind: Other, Risk: Corruption,
		Config: list{"/etc/exports", "/etc/exports.d"}, KernelPort: 2049},
	{Title: "Samba", Units: list{"smbd", "smb", "nmbd", "nmb"}, Aliases: list{"samba"}, Kind: Other, Data: list{"/var/lib/samba"}, Config: list{"/etc/samba"},
		Accounts: Listing{list{"pdbedit", "--list", "--smbpasswd-style"}, []int{0, 3}}},
	{Title: "Postfix", Units: list{"postfix"}, Kind: Other, Data: list{"/var/spool/postfix"}, Config: list{"/etc/postfix/*.cf"}},
	{Title: "Dovecot", Units: list{"dovecot"}, Kind: Other, Data: list{"/var/mail"}, Config: list{"/etc/dovecot/*.conf", "/etc/dovecot/conf.d"}},
	&MySQL,
	{Title: "PostgreSQL", Units: list{"postgresql"}, Kind: Database, Risk: Corruption,
		Aliases: list{"postgres", "postmaster", "pgsql", "edb-as", "postgrespro", "postgrespro-std", "postgrespro-ent", "postgrespro-1c"},
		Data:    list{"/var/lib/postgresql", "/var/lib/pgsql"}, Config: list{"/etc/postgresql"}},
	{Title: "Redis", Units: list{"redis-server", "redis"}, Kind: Database, Risk: Corruption, Data: list{"/var/lib/redis"}, Config: list{"/etc/redis/redis*.conf", "/etc/redis.conf"}},
	{Title: "MongoDB", Units: list{"mongod", "mongodb"}, Kind: Database, Risk: Corruption, Data: list{"/var/lib/mongodb", "/var/lib/mongo"}, Config: list{"/etc/mongod.conf"}},
	{Title: "OpenLDAP", Units: list{"slapd"}, Kind: Database, Risk: Corruption, Data: list{"/var/lib/ldap"}},
	{Title: "Oracle", Units: list{"oracle", "oracle-xe", "oracle-free"}, Kind: Database, Risk: Corruption},
	{Title: "Db2", Units: list{"db2"}, Kind: Database, Risk: Corruption},
	{Title: "Valkey, KeyDB", Units: list{"valkey", "keydb"}, Kind: Database, Data: list{"/var/lib/valkey", "/var/lib/keydb"}},
	{Title: "other databases", Kind: Database, Units: list{"arangodb", "cassandra", "clickhouse", "cockroach", "couchbase", "couchdb", "dirsrv", "elasticsearch",
		"etcd", "firebird", "influxdb", "mssql", "neo4j", "opensearch", "rethinkdb", "scylla"}, Aliases: list{"cockroachdb", "influxd"}},
}
