# database.sh, on a running machine, makes a PostgreSQL server with the account shop. It is left running only on a.
install -d -o postgres /etc/postgresql /var/lib/postgresql /var/log/postgresql /run/postgresql
mkdir /etc/postgresql-common
cd /
version=$(ls /usr/lib/postgresql | tail -n 1)
pg_createcluster --locale C "$version" main -o "listen_addresses=*" -o max_connections=10 -o ssl=off -o shared_buffers=8MB -- --no-sync
echo 'host all shop all trust' >>"/etc/postgresql/$version/main/pg_hba.conf"
systemctl daemon-reload
systemctl start "postgresql@$version-main"
setpriv --reuid postgres --regid postgres --clear-groups createuser shop
[ "$(hostname)" = a ] || systemctl stop "postgresql@$version-main"
