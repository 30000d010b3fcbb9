<?php
// How WordPress connects to its database: /srv/shared/wp-content/db.php
// A database failover takes seconds, so visitors wait instead of seeing an error. Each attempt is
// short, because a long attempt would be slow to notice that the database's address is back.
$wpdb = new class(DB_USER, DB_PASSWORD, DB_NAME, DB_HOST) extends wpdb {
	public function db_connect($allow_bail = true) {
		$usual = ini_set('default_socket_timeout', 1);
		for ($end = time() + 18; !($up = parent::db_connect(false)) && mysqli_connect_errno() >= 2000 && time() < $end;) {
			usleep(100000); // 2000 and more: nobody answered
		}
		ini_set('default_socket_timeout', $usual);
		return $up || parent::db_connect($allow_bail);
	}
};
