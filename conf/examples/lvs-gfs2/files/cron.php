<?php
// Runs WordPress's scheduled tasks on one web server at a time: wp-content/mu-plugins/cron.php
// Two servers can take WordPress's own lock at the same moment. The database's lock ends with the request.
if (wp_doing_cron()) {
	if (!$GLOBALS['wpdb']->get_var("SELECT GET_LOCK(CONCAT(DATABASE(), '.cron'), 0)")) {
		exit;
	}
	wp_cache_delete('alloptions', 'options'); // the tasks were read before the lock was taken
}
