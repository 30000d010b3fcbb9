package probe

// This file has Debian's servers for TestPoliteToRealServers. Each script runs in a directory of its own, where it
// finds cert.pem and key.pem. It starts its server in the foreground, at the log level of Debian's package, and has
// it write to standard output or to the file log. A database first runs the statements in the variable SETUP.

const nginxScript = `
cat >nginx.conf <<END
daemon off; pid $PWD/pid; error_log stderr;
events {}
http {
	access_log off;
	ssl_certificate $PWD/cert.pem; ssl_certificate_key $PWD/key.pem;
	server { listen 80; listen 443 ssl; listen 81 proxy_protocol; ssl_protocols TLSv1.2 TLSv1.3; return 200 ok; }
	server { listen 192.0.2.1:444 ssl; ssl_protocols TLSv1; ssl_ciphers AES128-SHA:@SECLEVEL=0; return 200 ok; }
}
END
nginx -e stderr -c $PWD/nginx.conf`

const haproxyScript = `
cat cert.pem key.pem >both.pem
cat >haproxy.cfg <<END
global
	log stderr format raw daemon
	maxconn 100
defaults
	mode http
	log global
	option httplog
	option dontlognull
	timeout client 10s
frontend web
	bind :80
	bind :443 ssl crt $PWD/both.pem
	bind :81 accept-proxy
	http-request return status 200
END
haproxy -db -f haproxy.cfg`

const mariadbScript = `
options="--no-defaults --user=mysql --datadir=$PWD/data --innodb-log-file-size=8M"
mariadb-install-db $options --skip-test-db
cat >init.sql <<END
CREATE USER app IDENTIFIED BY 'secret';
CREATE USER strict IDENTIFIED BY 'secret' REQUIRE SSL;
$SETUP
END
mariadbd $options --socket=$PWD/socket --init-file=$PWD/init.sql --ssl-cert=$PWD/cert.pem --ssl-key=$PWD/key.pem`

// postgresScript takes the line of pg_hba.conf from the variable RULE.
const postgresScript = `
bin=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
as="setpriv --reuid postgres --regid postgres --clear-groups"
install -o postgres -m 600 key.pem own.pem
$as $bin/initdb --no-sync -D data
echo "CREATE ROLE app LOGIN PASSWORD 'secret'; $SETUP" | $as $bin/postgres --single -D data postgres
echo "$RULE" >data/pg_hba.conf
$as $bin/postgres -D data -h '*' -k $PWD -l -c ssl_cert_file=$PWD/cert.pem -c ssl_key_file=$PWD/own.pem`

const redisScript = `redis-server --save '' --protected-mode no`

const unboundScript = `
cat >unbound.conf <<END
server:
	interface: 192.0.2.1
	access-control: 192.0.2.0/24 allow
	username: ""
	chroot: ""
	pidfile: ""
	use-syslog: no
	local-data: "printer.example.org. A 192.0.2.9"
END
unbound -d -c unbound.conf`

const postfixScript = `
mkdir etc queue
cat >etc/main.cf <<END
compatibility_level = 3.6
myhostname = mail.example.org
queue_directory = $PWD/queue
data_directory = $PWD/data
maillog_file = $PWD/log
maillog_file_prefixes = $PWD
alias_maps =
smtpd_tls_cert_file = $PWD/cert.pem
smtpd_tls_key_file = $PWD/key.pem
END
cat >etc/master.cf <<END
25 inet n - n - - smtpd
465 inet n - n - - smtpd -o smtpd_tls_wrappermode=yes
anvil unix - - n - 1 anvil
proxymap unix - - n - - proxymap
rewrite unix - - n - - trivial-rewrite
tlsmgr unix - - n 1000? 1 tlsmgr
postlog unix-dgram n - n - 1 postlogd
END
install -d -o postfix data queue/private queue/public
mkdir queue/pid
/usr/lib/postfix/sbin/master -c $PWD/etc -d`

const dovecotScript = `
cat >dovecot.conf <<END
protocols = imap pop3
listen = *
base_dir = $PWD/run
state_dir = $PWD/state
log_path = $PWD/log
ssl_cert = <$PWD/cert.pem
ssl_key = <$PWD/key.pem
mail_location = maildir:$PWD/mail
passdb {
	driver = static
	args = password=secret
}
userdb {
	driver = static
	args = uid=nobody gid=nogroup home=$PWD/mail
}
END
dovecot -F -c dovecot.conf`

const slapdScript = `
mkdir data
cat >slapd.conf <<END
include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile $PWD/cert.pem
TLSCertificateKeyFile $PWD/key.pem
database mdb
directory $PWD/data
suffix dc=example
rootdn cn=app,dc=example
rootpw secret
END
slapd -d stats -f slapd.conf -h 'ldap:/// ldaps:///'` // stats is OpenLDAP's own default; Debian logs nothing

const vsftpdScript = `
mkdir empty
cat >vsftpd.conf <<END
listen=YES
anonymous_enable=YES
ftp_username=ftp
anon_root=$PWD/empty
secure_chroot_dir=$PWD/empty
xferlog_enable=YES
vsftpd_log_file=$PWD/log
END
vsftpd $PWD/vsftpd.conf`

const sshdScript = `
mkdir -p /run/sshd
ssh-keygen -q -t ed25519 -N '' -f hostkey
/usr/sbin/sshd -D -e -f /dev/null -h $PWD/hostkey -o PidFile=none`
