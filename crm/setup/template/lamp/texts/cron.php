<?php
// Runs WordPress's scheduled tasks: those of the main site, and then those of a network's other sites.
// systole-site-cron.service passes the path of wp-cron.php.
define('SYSTOLE_WP_CRON', $argv[1]);

function systole_other_sites() {
    global $wpdb;
    if (!isset($wpdb) || !is_multisite()) {
        return [];
    }
    $done = did_action('ms_loaded') ? get_current_blog_id() : 0;
    return $wpdb->get_results("SELECT domain, path FROM $wpdb->blogs
        WHERE archived = '0' AND spam = 0 AND deleted = 0 AND blog_id <> $done");
}

// Each site has its own plugins, so it needs its own process. One that hangs must leave time for the others.
function systole_run_tasks($site) {
    $request = ['HTTP_HOST' => $site->domain, 'SERVER_NAME' => $site->domain, 'REQUEST_URI' => $site->path];
    $process = proc_open(['timeout', '15m', PHP_BINARY, SYSTOLE_WP_CRON], [], $pipes, null, $request + getenv());
    $status = proc_close($process);
    if ($status !== 0) {
        fwrite(STDERR, "The scheduled tasks of $site->domain$site->path have failed with status $status.\n");
        register_shutdown_function(fn() => exit(1));
    }
}

// wp-cron.php exits instead of returning.
register_shutdown_function(function () {
    foreach (systole_other_sites() as $site) {
        systole_run_tasks($site);
    }
});
$_SERVER['SCRIPT_FILENAME'] = $_SERVER['SCRIPT_NAME'] = $_SERVER['PHP_SELF'] = SYSTOLE_WP_CRON;
require SYSTOLE_WP_CRON;
