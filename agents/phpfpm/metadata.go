package phpfpm

import "systole/resources"

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "php-fpm", Version: "1.0", API: "1.0",
	Short: "Manages PHP's FastCGI process manager",
	Long: "Starts php-fpm and waits until every pool accepts connections. The agent monitors the master process and checks the pools over FastCGI. " +
		"The stop operation allows active requests to finish.",
	Parameters: []resources.Parameter{
		{Name: "phpfpm", Type: resources.ParamString, Short: "Program",
			Long: "The default is /usr/sbin/php-fpm or the newest /usr/sbin/php-fpmX.Y."},
		{Name: "config", Type: resources.ParamString, Unique: true, Short: "Configuration file",
			Long: "The default is the distribution's file: /etc/php/X.Y/fpm/php-fpm.conf or /etc/php-fpm.conf."},
		{Name: "pid", Type: resources.ParamString, Unique: true, Short: "Pid file",
			Long: "The default is the PID file named in the configuration, or /run/php-fpm.pid if the configuration does not name one."},
		{Name: "options", Type: resources.ParamString, Short: "Additional options", Long: "Command-line options for php-fpm, separated by spaces, for example \"-c /etc/php/site.ini\"."},
		{Name: "pools", Type: resources.ParamString, Short: "Pools to check",
			Long: "Space-separated pool addresses. If set, the start and every monitor check these pools. If not set, all configured pools are checked, but only " +
				"by monitor operations at check level 10 or higher. Every monitor checks that the first pool is not hung."},
		{Name: "max_listen_queue", Type: resources.ParamInteger, Default: "0", Short: "Maximum number of queued requests",
			Long: "A monitor at check level 10 fails if a pool has more queued requests than this. Only pools with a status page are checked. 0 means no limit."},
		{Name: "graceful", Type: resources.ParamTime, Default: "5s", Short: "Grace period for requests when stopping",
			Long: "How long a stop operation waits for requests to finish before aborting them. See also php-fpm's own process_control_timeout setting."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "40s"},
		{Name: "stop", Timeout: "60s"},
		{Name: "reload", Timeout: "40s"},
		{Name: "status", Timeout: "30s"},
		{Name: "monitor", Timeout: "30s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "30s", Interval: "30s", Depth: "10"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}
