package apache

import "systole/resources"

// Metadata describes the agent. The names are those of ocf:heartbeat:apache.
var Metadata = resources.Metadata{
	Name: "apache", Version: "1.0", API: "1.0",
	Short: "Manages an Apache web server",
	Long: "Starts Apache 2.4, with mod_php or in front of php-fpm, and waits until it answers. Watches its master process, reloads it without losing a request, " +
		"and lets requests finish at stop. The server is known by its configuration file: one with another file is never taken for it, and never stopped.",
	Parameters: []resources.Parameter{
		{Name: "configfile", Type: resources.ParamString, Unique: true, Short: "Configuration file",
			Long: "The configuration file; left out, the distribution's: /etc/apache2/apache2.conf or /etc/httpd/conf/httpd.conf."},
		{Name: "httpd", Type: resources.ParamString, Short: "Program",
			Long: "The server's program, not apachectl; left out, /usr/sbin/apache2 or /usr/sbin/httpd."},
		{Name: "port", Type: resources.ParamInteger, Short: "Port that must answer",
			Long: "The port at which the start and every monitor ask the server; left out, the first Listen of the configuration."},
		{Name: "statusurl", Type: resources.ParamString, Short: "URL that must answer",
			Long: "If set, the start and every monitor ask for this URL, or path on the server, which must answer with success. " +
				"Without it and without testregex they send \"OPTIONS *\", which needs neither mod_status nor a working application."},
		{Name: "testregex", Type: resources.ParamString, Short: "What the answer must contain",
			Long: "A regular expression the answer of statusurl must match, in upper or lower case. Without statusurl it is for the page that the configuration gives to mod_status."},
		{Name: "client", Type: resources.ParamString, Short: "HTTP client",
			Long: "Whose options the tests of testconffile have that name no client, curl or wget; otherwise this agent asks by itself."},
		{Name: "testurl", Type: resources.ParamString, Short: "Page that monitors of check level 10 ask for",
			Long: "If set, monitors of check level 10 and more also ask for this page: a URL, or a path on the server."},
		{Name: "testregex10", Type: resources.ParamString, Short: "What that page must contain",
			Long: "A regular expression the page of testurl must match, in upper or lower case."},
		{Name: "testconffile", Type: resources.ParamString, Short: "File of tests that monitors of check level 10 make",
			Long: "If set, monitors of check level 10 and more make a test of this file in place of testurl. It is written like test20conffile of the agent nginx. Every node needs the file."},
		{Name: "testname", Type: resources.ParamString, Short: "Which test of that file",
			Long: "The name of a test in testconffile; left out, the first one."},
		{Name: "options", Type: resources.ParamString, Short: "Further options",
			Long: "Options for the program, separated by blanks; quotes keep blanks: -D SITE -C 'Define port 8080'. STATUS is always defined."},
		{Name: "envfiles", Type: resources.ParamString, Default: debianEnvironment, Short: "Files with environment variables",
			Long: "Shell scripts, separated by blanks, whose variables the server gets. The default is read where it exists; an empty value reads none."},
		{Name: "use_ipv6", Type: resources.ParamBoolean, Default: "false", Short: "Ask over IPv6",
			Long: "Whether a server that listens on all addresses is asked at ::1 and not at 127.0.0.1."},
		{Name: "graceful", Type: resources.ParamTime, Default: "2s", Short: "Time to finish requests at stop",
			Long: "How long a stop waits for requests being served before it ends them."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "40s"},
		{Name: "stop", Timeout: "60s"},
		{Name: "reload", Timeout: "40s"},
		{Name: "status", Timeout: "30s"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "20s", Interval: "30s", Depth: "10"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}
