{{/* Part of layout.sh. skip-ssl would be as fast, but then the clients of MariaDB 11.8 refuse to connect, even through the socket. */ -}}
data=mysql
[ -e $data ] || data=mysql.new
if [ ! -e $data/systole-tls.cnf ] && command -v openssl >/dev/null; then
	setpriv --reuid=mysql --regid=mysql --clear-groups sh -es $data <<'END'
cd "$1"
umask 077
pem=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=localhost -keyout -)
echo "$pem" >systole-tls.pem
printf '%s\n' '[mysqld]' 'ssl-cert = /srv/site/mysql/systole-tls.pem' >systole-tls.new
sync systole-tls.pem systole-tls.new
mv systole-tls.new systole-tls.cnf
END
fi
