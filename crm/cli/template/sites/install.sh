{{/* Part of create.sh. WordPress is installed through a database server that has only a private socket. */ -}}
rm -rf /srv/site/www.new
cp -a {{.staging}}/www /srv/site/www.new
(
	private=$(mktemp -d /run/systole-site.XXXXXX)
	chown mysql:"$(id -g {{.web_user}})" "$private"
	chmod 750 "$private"
	{{.database}} $options --skip-networking --socket="$private/socket" --pid-file="$private/pid" >"$private/log" 2>&1 &
	server=$!
	trap 'set +e; kill $server; wait $server; rm -rf "$private"' EXIT
	trap 'exit 1' HUP INT TERM
	until [ -S "$private/socket" ]; do
		kill -0 $server || { cat "$private/log" >&2; exit 1; }
		sleep 0.1
	done
	SITE_PASSWORD=$(crm resource secret get wordpress admin_password)
	export SITE_PASSWORD
	cd /srv/site/www.new/{{.webroot}}
	said=$(setsid --wait setpriv --reuid={{.web_user}} --regid="$(id -g {{.web_user}})" --clear-groups php -d mysqli.default_socket="$private/socket" <<'END'
<?php
$_SERVER['HTTP_HOST'] = $_SERVER['SERVER_NAME'] = '{{.host}}';
$_SERVER['REQUEST_URI'] = '/';
define('WP_INSTALLING', true);
require './wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
add_filter('pre_wp_mail', '__return_true');
add_filter('pre_http_request', function () { return new WP_Error('offline'); });
wp_install('{{.title}}', '{{.admin}}', '{{.admin_email}}', true, '', wp_slash(getenv('SITE_PASSWORD')));
echo is_blog_installed() ? "\ninstalled" : '';
END
	) && [ "$(printf '%s\n' "$said" | tail -n 1)" = installed ] || { printf 'WordPress could not be installed: %s\n' "$said" | tail -n 20 >&2; exit 1; }
)
cp -a {{.staging}}/account.json /srv/site
mv -T /srv/site/www.new /srv/site/www
