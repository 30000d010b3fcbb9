package apache

import "systole/resources"

// Metadata describes the agent. Its parameters have the names of ocf:heartbeat:apache.
var Metadata = resources.Metadata{
	Name: "apache", Version: "1.0", API: "1.0",
	Short: "Manages an Apache web server",
	Long: "Starts Apache 2.4 (with mod_php or in front of php-fpm) and waits until the server responds. The agent monitors the master process. " +
		"A reload does not drop requests, and a stop lets requests in progress finish. The agent identifies its server by the configuration file, and never stops a server that uses a different configuration file.",
	Parameters: []resources.Parameter{
		{Name: "configfile", Type: resources.ParamString, Unique: true, Short: "Configuration file",
			Long: "The default is the distribution's file: /etc/apache2/apache2.conf or /etc/httpd/conf/httpd.conf."},
		{Name: "httpd", Type: resources.ParamString, Short: "Program",
			Long: "The server binary (not apachectl); by default, /usr/sbin/apache2 or /usr/sbin/httpd."},
		{Name: "port", Type: resources.ParamInteger, Short: "Port to check",
			Long: "The port that start and monitor operations check; by default, the first Listen port that the server has opened."},
		{Name: "statusurl", Type: resources.ParamString, Short: "URL to check",
			Long: "If this parameter is set, the start and monitor operations request this URL (or path on the server), and the request must succeed. " +
				"If neither statusurl nor testregex is set, a start sends \"OPTIONS *\", " +
				"which needs neither mod_status nor a working application. " +
				"A recurring monitor then opens an empty connection, which Apache does not log."},
		{Name: "testregex", Type: resources.ParamString, Short: "Pattern that the response must match",
			Long: "A case-insensitive regular expression that the response from statusurl must match. If statusurl is not set, the expression is matched against the mod_status page named in the configuration."},
		{Name: "client", Type: resources.ParamString, Short: "HTTP client",
			Long: "Either curl or wget. This program is used only if a test in testconffile has a \"client_opts\" line but no \"client\" line. If a test has neither line, the agent makes the request itself."},
		{Name: "testurl", Type: resources.ParamString, Short: "Page to request at check level 10",
			Long: "If set, monitor operations with OCF_CHECK_LEVEL=10 or higher also request this page. Specify a URL, or a path on the server."},
		{Name: "testregex10", Type: resources.ParamString, Short: "Pattern that the test page must match",
			Long: "A case-insensitive regular expression that the page at testurl must match."},
		{Name: "testconffile", Type: resources.ParamString, Short: "Test definition file for check level 10",
			Long: "If set, monitor operations at check level 10 or higher run a test from this file instead of requesting testurl. The format is the same as for the nginx agent's test20conffile. The file must exist on every node."},
		{Name: "testname", Type: resources.ParamString, Short: "Name of the test to run",
			Long: "The name of a test in testconffile; by default, the first one."},
		{Name: "options", Type: resources.ParamString, Short: "Additional options",
			Long: "Command-line options for the Apache server, for example \"-D SITE -C 'Define port 8080'\". Separate them with spaces, and quote values that contain spaces. The agent always adds -DSTATUS."},
		{Name: "envfiles", Type: resources.ParamString, Default: debianEnvironment, Short: "Environment files",
			Long: "A space-separated list of shell scripts that set environment variables for the server. The default script is skipped if it does not exist. If the value is empty, no file is read."},
		{Name: "use_ipv6", Type: resources.ParamBoolean, Default: "false", Short: "Check over IPv6",
			Long: "If true, the agent checks the server at ::1 instead of 127.0.0.1. This applies only if the server listens on all addresses."},
		{Name: "graceful", Type: resources.ParamTime, Default: "2s", Short: "Grace period for requests when stopping",
			Long: "How long a stop operation waits for requests to finish before aborting them."},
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
