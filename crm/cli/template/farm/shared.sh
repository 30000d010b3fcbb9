# Adds what /srv/site needs in a farm.
umask 022
mkdir -p /srv/site/acme
if [ -d {{.content}} ]; then
	{{template "as web user"}} sh -ec 'mkdir -p {{.content}}/mu-plugins; cat >{{.content}}/mu-plugins/systole-farm.php' <<-'END'
	<?php
	// Plugin Name: Systole
	// Description: Keeps WordPress from repeating a query after a failover, which could save a comment or an order twice.
	(function () { $this->reconnect_retries = 0; })->call($GLOBALS['wpdb']);
	END
fi
