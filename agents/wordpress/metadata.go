package wordpress

import "systole/resources"

// Metadata describes the agent.
var Metadata = resources.Metadata{
	Name: "wordpress", Version: "1.0", API: "1.0",
	Short: "Prepares a node to serve a WordPress site",
	Long: "Run it as a clone on the site's web nodes. A start checks the site's files, writes its configuration with the database password from a secret, " +
		"waits for the database, installs the site if requested and not yet installed, and verifies that pages render. Monitors repeat these checks. " +
		"If the database does not respond, the instance is reported as degraded but not restarted; recovery is left to the database resource.",
	Parameters: []resources.Parameter{
		{Name: "docroot", Type: resources.ParamString, Default: "/usr/share/wordpress", Short: "Site files", Long: "The directory with WordPress's files."},
		{Name: "content_dir", Type: resources.ParamString, Short: "Content directory", Long: "WP_CONTENT_DIR; by default, wp-content below docroot."},
		{Name: "uploads", Type: resources.ParamString, Short: "Uploads directory", Long: "The directory that must be writable by the user; by default, uploads below the content directory."},
		{Name: "config", Type: resources.ParamString, Short: "Configuration file to write",
			Long: "By default, wp-config.php under docroot. Debian's package ships its own, which reads /etc/wordpress/config-default.php; on Debian, specify that file. " +
				"A file that this agent has not written is never overwritten."},
		{Name: "url", Type: resources.ParamString, Required: true, Short: "Address of the site", Long: "The address of the site, as browsers see it: http://blog.example.org"},
		{Name: "db_host", Type: resources.ParamString, Default: "localhost", Short: "Database host", Long: "host, host:port, or host:/path/of/socket, as WordPress takes it."},
		{Name: "db_name", Type: resources.ParamString, Default: "wordpress", Short: "Database name", Long: "The database of the site."},
		{Name: "db_user", Type: resources.ParamString, Default: "wordpress", Short: "Database user", Long: "The user of that database."},
		{Name: "db_password", Type: resources.ParamString, Private: true, Short: "Database password", Long: "The user's password; set it with crm resource secret set. It is written only to a file under /run, which is removed on stop and on reboot."},
		{Name: "auth_secret", Type: resources.ParamString, Private: true, Short: "Session secret",
			Long: "The secret from which the session keys and salts are derived. It must be the same on all nodes; by default, the database password."},
		{Name: "table_prefix", Type: resources.ParamString, Default: "wp_", Short: "Table prefix", Long: "The prefix of the site's tables."},
		{Name: "user", Type: resources.ParamString, Default: "www-data", Short: "PHP user", Long: "The user PHP runs as."},
		{Name: "group", Type: resources.ParamString, Default: "www-data", Short: "PHP group", Long: "The group PHP runs as; it may read the password."},
		{Name: "fpm", Type: resources.ParamString, Short: "php-fpm pool to check", Long: "Address of the php-fpm pool from which pages are requested over FastCGI: /run/php/php8.2-fpm.sock or 127.0.0.1:9000."},
		{Name: "address", Type: resources.ParamString, Short: "Web server to check", Long: "host:port of a web server to request pages from instead, using the host name in url: 127.0.0.1:80."},
		{Name: "post", Type: resources.ParamInteger, Short: "Post that must render", Long: "ID of a post that must render, in addition to the login page."},
		{Name: "post_regex", Type: resources.ParamString, Short: "What the post must contain", Long: "A regular expression the rendered post must match."},
		{Name: "install", Type: resources.ParamBoolean, Default: "false", Short: "Install the site",
			Long: "Whether to install the site if the database does not have it yet. One node does it, the others wait."},
		{Name: "title", Type: resources.ParamString, Default: "WordPress", Short: "Title of a new site", Long: "The site title to use when installing."},
		{Name: "admin_user", Type: resources.ParamString, Default: "admin", Short: "Administrator of a new site", Long: "The administrator account to create when installing."},
		{Name: "admin_password", Type: resources.ParamString, Private: true, Short: "The administrator's password", Long: "Required for installing; set it with crm resource secret set."},
		{Name: "admin_email", Type: resources.ParamString, Default: "root@localhost.localdomain", Short: "The administrator's mail address", Long: "The administrator's email address to use when installing."},
		{Name: "php", Type: resources.ParamString, Default: "/usr/bin/php", Short: "PHP program", Long: "The PHP command-line program, for installing."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "120s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "status", Timeout: "40s"},
		{Name: "monitor", Timeout: "40s", Interval: "20s", Depth: "0"},
		{Name: "monitor", Timeout: "40s", Interval: "60s", Depth: "10"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}
