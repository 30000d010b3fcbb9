# SERVER FILES DOCROOT [PARENT-OF-WP-CONTENT]: runs the web server of lamp-pair or of an example, in the caller's new namespaces.
# For each line "STATUS FILE" of standard input, it makes that file and requests it. The template's site must not log
# the cluster's checks.
server=$1 files=$2 docroot=$3 content=${4:-$3}
example=$PWD/../../../conf/examples/$server/files
umask 022
ip link set lo up
for dir in /srv /run /var/log /var/cache /var/lib/nginx /etc/apache2/sites-enabled /etc/nginx/conf.d; do
	mount -t tmpfs -o mode=755 none $dir
done
mkdir -p /run/lock /var/log/apache2 /var/log/nginx /var/cache/nginx-site
install -d -o www-data /srv/site/opcache /var/cache/apache-site
cat >/run/requests
while read -r _ file; do
	case $file in
	wp-content/*) file=$content/$file ;;
	*) file=$docroot/$file ;;
	esac
	[ -d "${file%/*}" ] || mkdir -p "${file%/*}"
	echo '<?php http_response_code(202);' >"$file"
done </run/requests
cd "$docroot"
printf '%s\n' 'RewriteEngine on' 'RewriteCond %{REQUEST_FILENAME} !-f' 'RewriteRule . /index.php [L]' >.htaccess
echo 'php_flag engine off' >off/.htaccess
printf '%s\n' '<Files *>' 'SetHandler none' '</Files>' >none/.htaccess
printf '%s\n' '<Files *>' 'SetHandler default-handler' '</Files>' >static/.htaccess
printf '%s\n' '<Files *>' 'Satisfy any' 'Require all granted' '</Files>' >granted/.htaccess
printf '%s\n' '403 wp-admin/install.php/a.css?step=2' '403 wp-config.php.b%61k' '202 wp-config-tips' '202' >>/run/requests
[ -d "$example" ] || echo '202 export/generated.sql' >>/run/requests

php() { set -- /usr/sbin/php-fpm*; "$1" -n -y "$files/php-fpm.conf"; }
case $server in
apache)
	cp "$files"/systole-site*.conf /etc/apache2/sites-enabled
	cp /etc/apache2/mods-available/rewrite.load /etc/apache2/sites-enabled/rewrite.conf
	openssl genpkey -algorithm ed25519 | tee deploy | sed -z 's/\n/\\n/g; s/.*/{"private_key": "&"}/' >account-1.json
	echo 'A key begins with -----BEGIN PRIVATE KEY----- and is secret.' >help.txt
	printf '%s\n' '403 deploy' '403 account-1.json' '200 help.txt' >>/run/requests
	APACHE_STARTED_BY_SYSTEMD=1 /usr/sbin/apache2ctl start
	;;
nginx) php; cp "$files/systole-site.conf" /etc/nginx/conf.d; /usr/sbin/nginx ;;
ha-lamp) php; /usr/sbin/nginx -c "$example/pictures.conf"; /usr/sbin/nginx -c "$example/nginx.conf" ;;
lvs-gfs2) php; /usr/sbin/nginx -c "$example/nginx.conf" ;;
esac
if [ ! -d "$example" ]; then
	for agent in systole browser; do
		[ "$(curl -s --noproxy '*' -m 60 -H 'Host: blog.example.org' -A $agent -w '%{http_code}' http://127.0.0.1/)" = 202 ]
	done
	timeout 20 sh -c 'until grep -qr browser /var/log; do sleep .1; done'
	! grep -r '"systole"' /var/log || exit 1
fi
awk '{ print "url = http://127.0.0.1/" $2 "\noutput = /dev/null" }' /run/requests |
	curl -s --noproxy '*' -m 60 -H 'Host: blog.example.org' -w '%{http_code}\n' -K - | paste - /run/requests |
	awk '$1 !~ "^(" $2 ")$" { print "/" $3 ": status " $1 ", want " $2; wrong = 1 } END { exit wrong }'
