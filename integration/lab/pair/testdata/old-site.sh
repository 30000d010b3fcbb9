# Makes what somebody brings from an old server, in the current directory: blog.tar.gz in the upstream layout, and blog.sql with MyISAM tables.
cp -RL /usr/share/wordpress blog 2>/dev/null || test -e blog/wp-load.php # the package has links to packages that it only suggests
mkdir blog/wp-content/uploads
cat >blog/wp-config.php <<'END'
<?php
// define('DB_NAME', 'testing');
define( 'DB_NAME', 'old-blog' );
define( 'DB_USER', "blogger" );
define( 'DB_PASSWORD', 'it\'s #old' );
define( 'DB_HOST', 'localhost' );
define( 'DB_CHARSET', 'utf8mb4' );
define( 'DISABLE_WP_CRON', true );
define( 'GREETING', 'Welcome' );
$table_prefix = 'old_';
require_once ABSPATH . 'wp-settings.php';
END
mariadb-install-db --no-defaults --user=root --datadir="$PWD/data" --skip-test-db
/usr/sbin/mariadbd --no-defaults --user=root --datadir="$PWD/data" --socket="$PWD/socket" --skip-networking --skip-grant-tables --default-storage-engine=MyISAM &
trap 'kill $!; wait' EXIT
for _ in $(seq 300); do
	mariadb --no-defaults --socket=socket -e 'CREATE DATABASE `old-blog`' && break
	sleep 0.1
done
php -d mysqli.default_socket="$PWD/socket" <<'END'
<?php
define('WP_INSTALLING', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('WP_SITEURL', 'http://blog.example.org');
$_SERVER['HTTP_HOST'] = 'blog.example.org';
function wp_mail() {}
require 'blog/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
add_filter('pre_http_request', fn() => new WP_Error());
wp_install('Café Überall', 'admin', 'admin@example.org', true, '', 'old password');
wp_insert_post(['post_title' => 'Früher', 'post_content' => 'Žluťoučký kůň, 日本語, 𝄞', 'post_status' => 'publish']);
END
mariadb-dump --no-defaults --socket=socket --databases old-blog >blog.sql
grep -q ENGINE=MyISAM blog.sql
tar czf blog.tar.gz blog
