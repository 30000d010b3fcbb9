package wordpress

import "systole/resources"

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "wordpress", Version: "1.0", API: "1.0",
	Short: "Prepares a node to serve a WordPress site",
	Long: "Prepares a node to serve a WordPress site. Run it on each of the site's web nodes. The start operation writes the configuration and the database " +
		"password. With install=true, it then installs the site if the database does not have it yet. The monitor checks the database, the front page, " +
		"the login page, the certificate and the uploads directory, which it keeps synchronous (chattr +S) unless the file system is mounted with sync. " +
		"Whatever looks wrong makes the resource degraded, and causes no restart. Only at check level 10 is it a failure if the front page or the " +
		"chosen post does not render although the database responds.",
	Parameters: []resources.Parameter{
		{Name: "docroot", Type: resources.ParamString, Default: "/usr/share/wordpress", Short: "Site files", Long: "The directory with WordPress's files."},
		{Name: "content_dir", Type: resources.ParamString, Short: "Content directory", Long: "The value of WP_CONTENT_DIR. The default is the wp-content directory under the document root (the docroot parameter)."},
		{Name: "uploads", Type: resources.ParamString, Short: "Uploads directory", Long: "The PHP user must be able to write to this directory. The default is \"uploads\" under the content directory."},
		{Name: "config", Type: resources.ParamString, Short: "Configuration file to write",
			Long: "The default is wp-config.php in the document root. On Debian, specify /etc/wordpress/config-default.php, because the Debian package ships its own wp-config.php, and that file loads config-default.php. " +
				"The agent never overwrites a file that it did not write itself."},
		{Name: "settings", Type: resources.ParamString, Short: "Your own settings",
			Long: "A PHP file for what you would otherwise add to wp-config.php, such as WP_DEBUG. It is included if it exists, and the agent never writes it. " +
				"Put it on storage that all web nodes use. The database, the URL and the content directory are set by parameters, not in this file."},
		{Name: "visitor_cron", Type: resources.ParamBoolean, Default: "true", Short: "Let visits trigger WordPress's cron",
			Long: "Set this to false if a timer runs wp-cron.php."},
		{Name: "url", Type: resources.ParamString, Required: true, Short: "Address of the site", Long: "The URL as browsers see it, for example http://blog.example.org."},
		{Name: "db_host", Type: resources.ParamString, Default: "localhost", Short: "Database host", Long: "Use one of the forms that WordPress accepts: HOST, HOST:PORT or HOST:/PATH/TO/SOCKET."},
		{Name: "db_name", Type: resources.ParamString, Default: "wordpress", Short: "Name of the site's database", Long: "Name of the site's database"},
		{Name: "db_user", Type: resources.ParamString, Default: "wordpress", Short: "Database user", Long: "The account that WordPress uses to connect to the database."},
		{Name: "db_password", Type: resources.ParamString, Private: true, Short: "Database password", Long: "Set it with \"crm resource secret set\". The agent writes the password only to a file under /run, which is removed on stop and on reboot."},
		{Name: "auth_secret", Type: resources.ParamString, Private: true, Short: "Session secret",
			Long: "The secret from which the session keys and salts are derived. It must be the same on all nodes. The default is the database password."},
		{Name: "table_prefix", Type: resources.ParamString, Default: "wp_", Short: "Prefix of the site's table names", Long: "Prefix of the site's table names"},
		{Name: "user", Type: resources.ParamString, Default: "www-data", Short: "System user that PHP runs as", Long: "System user that PHP runs as"},
		{Name: "group", Type: resources.ParamString, Default: "www-data", Short: "PHP group", Long: "The system group that PHP runs as. This group can read the file that contains the database password."},
		{Name: "fpm", Type: resources.ParamString, Short: "php-fpm pool to check", Long: "The address of the php-fpm pool from which the agent requests pages over FastCGI, for example /run/php/php8.2-fpm.sock or 127.0.0.1:9000."},
		{Name: "address", Type: resources.ParamString, Short: "Web server to check", Long: "The HOST:PORT of a web server from which the agent requests pages, for example 127.0.0.1:80. The requests carry the host name from the url parameter, and follow a redirect to HTTPS. Set either this parameter or fpm, not both."},
		{Name: "post", Type: resources.ParamInteger, Short: "WordPress post to check", Long: "The ID of a post to use as a health check. If the fpm or address parameter is set, the monitor also requests this post."},
		{Name: "post_regex", Type: resources.ParamString, Short: "What the post must contain", Long: "A regular expression that the rendered post must match."},
		{Name: "install", Type: resources.ParamBoolean, Default: "false", Short: "Install the site",
			Long: "Whether to install the site if the database does not have it yet. One node installs the site while the others wait."},
		{Name: "title", Type: resources.ParamString, Default: "WordPress", Short: "Title of a new site", Long: "The site title to use when installing."},
		{Name: "admin_user", Type: resources.ParamString, Default: "admin", Short: "Administrator of a new site", Long: "The administrator account to create when installing."},
		{Name: "admin_password", Type: resources.ParamString, Private: true, Short: "The administrator's password", Long: "Required if install=true. Set it with \"crm resource secret set\"."},
		{Name: "admin_email", Type: resources.ParamString, Default: "root@localhost.localdomain", Short: "Administrator's email address for a new site", Long: "Administrator's email address for a new site"},
		{Name: "php", Type: resources.ParamString, Default: "/usr/bin/php", Short: "PHP program", Long: "The PHP command-line program that the agent uses to install the site."},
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
