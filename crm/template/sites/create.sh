# Creates the data of a new site. Passwords never appear in a command line.
umask 022
created=
mkdir -p /srv/site
sql=$(mktemp /run/systole-site.XXXXXX)
{{- if eq .storage_kind "disk"}}
# The cluster takes the mirror over as a secondary. If anything fails, the disk is blank again.
trap 'set +e; rm -f "$sql"; cd /; umount -q /srv/site; drbdadm secondary site; [ "$created" ] || { drbdadm down site; wipefs --quiet --all {{.disk}}; }' EXIT
trap 'exit 1' HUP INT TERM
modprobe drbd
drbdadm create-md --force site
drbdadm up site
drbdadm primary --force site
mkfs.ext4 -q -E nodiscard /dev/drbd0
mount /dev/drbd0 /srv/site
{{- else}}
trap 'set +e; rm -f "$sql"; cd /; umount -q /srv/site' EXIT
trap 'exit 1' HUP INT TERM
mount -t nfs -o {{.nfs_options}} {{.storage}} /srv/site
if [ -e /srv/site/mysql ]; then
	echo "{{.storage}} has a directory mysql already; name an export without one" >&2
	exit 1
fi
{{- end}}

cd /srv/site
install -d -o {{.web_user}} -g {{.web_user}} opcache || { echo "root cannot write to the storage; an NFS export needs no_root_squash" >&2; exit 1; }
rm -rf wp-content.new mysql.new
if [ ! -e wp-content ]; then
	cp -RL {{.wordpress}}/wp-content wp-content.new
	mv wp-content.new wp-content
fi
mkdir -p wp-content/uploads
chown -R {{.web_user}}: wp-content
{{- if eq .storage_kind "disk"}}
# PHP does not sync what it writes. With this attribute, which new files inherit, an upload is on both disks before it is acknowledged.
find wp-content -type d -exec chattr +S {} +
{{- end}}

password=$(crm resource secret get wordpress db_password)
{{- if mysql .database}}
root=$(crm resource secret get db test_passwd)
{{- end}}
cat >"$sql" <<END
CREATE DATABASE wordpress;
{{- if mysql .database}}
ALTER USER root@localhost IDENTIFIED BY '$root';
{{- else}}
FLUSH PRIVILEGES;
{{- end}}
CREATE USER wordpress@localhost IDENTIFIED BY '$password';
GRANT ALL ON wordpress.* TO wordpress@localhost;
END
install -d -m 700 -o mysql -g mysql mysql.new
options="--defaults-file=/etc/systole/site/my.cnf --datadir=/srv/site/mysql.new"
{{- if mysql .database}}
chown mysql "$sql"
{{.database}} $options --initialize-insecure --init-file="$sql"
{{- else}}
mariadb-install-db $options --auth-root-authentication-method=socket --skip-test-db
{{.database}} $options --bootstrap <"$sql"
{{- end}}
mv mysql.new mysql
created=yes
