<?php
// WordPress for the site: /srv/shared/wp-content/mu-plugins/site.php
// A write whose reply was lost may have succeeded, and WordPress would repeat it on a new
// connection. The visitor gets an error instead, which avoids a duplicate post.
(function () { $this->reconnect_retries = 0; })->call($GLOBALS['wpdb']);
