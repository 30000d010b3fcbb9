<?php
// WordPress for the site, on every web server: /srv/wordpress/wp-content/mu-plugins/site.php
// All web servers must be identical, so only the administrator may change the files.
define('DISALLOW_FILE_MODS', true);
define('DISABLE_WP_CRON', true); // wordpress-cron.timer asks for wp-cron.php
// A write whose reply was lost may have succeeded, and WordPress would repeat it on a new
// connection. The visitor gets an error instead, which avoids a duplicate post.
(function () { $this->reconnect_retries = 0; })->call($GLOBALS['wpdb']);
