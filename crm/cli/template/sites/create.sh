# Creates the data of a new site. Passwords never appear in a command line.
umask 022
mkdir -p /srv/site
sql= created=
trap 'exit 1' HUP INT TERM
{{- if eq .storage_kind "disk"}}
modprobe drbd
{{template "named by the mirror" .}}
{{template "blank" .}}
drbdadm create-md --force site
# The cluster takes the mirror over as a secondary. If anything fails from here on, the disk is blank again.
trap 'set +e; rm -f "$sql"; cd /; umount -q /srv/site; drbdadm secondary site; [ "$created" ] || { drbdadm down site; wipefs --quiet --all {{.disk}}; }' EXIT
drbdadm up site
drbdadm primary --force site
mkfs.ext4 -q -E nodiscard /dev/drbd0
mount /dev/drbd0 /srv/site
{{- else}}
mount -t nfs -o {{.nfs_options}} {{.storage}} /srv/site
trap 'set +e; rm -f "$sql"; cd /; umount -q /srv/site' EXIT
if [ -e /srv/site/mysql ] || [ -e /srv/site/wp-content ]; then
	echo "{{.storage}} already has a directory named mysql or wp-content; specify an export that has neither" >&2
	exit 1
fi
{{- if eq .app_source "upstream"}}
if [ -e /srv/site/www ]; then
	echo "{{.storage}} already has a directory named www; rename it, or specify another export" >&2
	exit 1
fi
{{- end}}
{{- end}}

rm -rf /srv/site/mysql.new
quoted() { value=$(crm resource secret get "$@") && printf '%s\n' "$value" | sed 's/[\\'\'']/&&/g'; }
{{- if eq .app "wordpress"}}
password=$(quoted wordpress db_password)
{{- else if eq .app_source "upstream"}}
password=$(php -r 'echo json_decode(fgets(STDIN))->password;' <{{.staging}}/account.json)
{{- end}}
{{- if mysql .database}}
root=$(quoted db test_passwd)
{{- end}}
sql=$(mktemp /run/systole-site.XXXXXX)
cat >"$sql" <<END
{{- if mysql .database}}
ALTER USER root@localhost IDENTIFIED BY '$root';
{{- else}}
FLUSH PRIVILEGES;
{{- end}}
{{- if eq .app_installed "yes"}}
CREATE DATABASE wordpress;
CREATE USER wordpress@localhost IDENTIFIED BY '$password';
GRANT ALL ON wordpress.* TO wordpress@localhost;
{{- end}}
END
install -d -m 700 -o mysql -g mysql /srv/site/mysql.new || { echo "root cannot write to the storage; an NFS export needs no_root_squash" >&2; exit 1; }
options="--defaults-file=/etc/systole/site/my.cnf --datadir=/srv/site/mysql.new"
{{- if mysql .database}}
chown mysql "$sql"
{{.database}} $options --initialize-insecure --innodb-doublewrite=OFF --innodb-flush-log-at-trx-commit=0 --init-file="$sql"
{{- else}}
mariadb-install-db $options --auth-root-authentication-method=socket --skip-test-db
{{.database}} $options --bootstrap <"$sql"
{{- end}}
{{- if eq .app_source "upstream"}}
{{template "install.sh" .}}
{{- end}}
{{template "layout.sh" .}}
mv mysql.new mysql
sync
{{template "mark" .}}
mark data
created=yes
