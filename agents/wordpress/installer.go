package wordpress

import "strings"

// This file has the PHP script that installs a new site. The agent runs it, and so does the template lamp-pair.

// Installation holds the values of a new site.
//
// To install the site, run PHP's command line in WordPress's directory, with [Installation.Script] on standard input and
// [Installation.Env] in the environment. So no value is read as code, and the password is on no command line.
type Installation struct {
	Host, Title                      string
	Admin, AdminEmail, AdminPassword string
	// UID and GID are the numeric IDs to which PHP changes if it is started as root. They are empty if it starts as the site's user.
	UID, GID string
}

// Script returns the PHP script that creates the site's tables. It sends no mail, and makes no request.
func (Installation) Script() string { return installer }

// WordPress adds backslashes to the quotes in every form field, and compares a login's password in that form. So the password needs
// wp_slash, as in WordPress's own installer.
const installer = `<?php
if (getenv('SITE_UID') != '' && posix_getuid() === 0) { posix_setgid((int) getenv('SITE_GID')); posix_setuid((int) getenv('SITE_UID')); }
$site_password = getenv('SITE_PASSWORD');
putenv('SITE_PASSWORD');
$_SERVER['HTTP_HOST'] = $_SERVER['SERVER_NAME'] = getenv('SITE_HOST');
$_SERVER['REQUEST_METHOD'] = 'GET';
$_SERVER['REQUEST_URI'] = '/wp-admin/install.php';
define('WP_INSTALLING', true);
require './wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';
add_filter('pre_wp_mail', '__return_true');
add_filter('pre_http_request', function () { return new WP_Error('offline'); });
wp_install(getenv('SITE_TITLE'), getenv('SITE_ADMIN'), getenv('SITE_EMAIL'), true, '', wp_slash($site_password));
echo is_blog_installed() ? "\ninstalled" : '';
`

// Env returns the variables that the script reads.
func (i Installation) Env() []string {
	return []string{
		"SITE_HOST=" + i.Host, "SITE_TITLE=" + i.Title, "SITE_UID=" + i.UID, "SITE_GID=" + i.GID,
		"SITE_ADMIN=" + i.Admin, "SITE_EMAIL=" + i.AdminEmail, "SITE_PASSWORD=" + i.AdminPassword,
	}
}

// Succeeded reports whether the script's output says that the site is installed. PHP's warnings may come before that.
func (Installation) Succeeded(output string) bool {
	return strings.HasSuffix("\n"+strings.TrimSpace(output), "\ninstalled")
}
