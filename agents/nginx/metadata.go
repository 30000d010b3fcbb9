package nginx

import "systole/resources"

// Metadata describes the agent. Its parameters have the names of ocf:heartbeat:nginx.
var Metadata = resources.Metadata{
	Name: "nginx", Version: "1.0", API: "1.0",
	Short: "Manages an nginx web or proxy server",
	Long:  "Tests the configuration, starts nginx, waits until it responds, and monitors its master process. Every monitor also checks that the server is not hung. The stop operation tries a graceful shutdown first.",
	Parameters: []resources.Parameter{
		{Name: "configfile", Type: resources.ParamString, Unique: true, Short: "Configuration file",
			Long: "The default is the path compiled into nginx."},
		{Name: "httpd", Type: resources.ParamString, Default: "/usr/sbin/nginx", Short: "Program",
			Long: "The path of the nginx binary."},
		{Name: "port", Type: resources.ParamInteger, Short: "Port to check",
			Long: "If set, the start operation waits until this port accepts connections on the local host, or on the host in status10url."},
		{Name: "status10url", Type: resources.ParamString, Short: "URL to check",
			Long: "If set, the start operation waits until a request for this URL succeeds. " +
				"A path is requested at the given port, or else at the first plain HTTP address in the configuration. " +
				"If the request fails later, a monitor at check level 10 or higher fails, and other monitors warn."},
		{Name: "status10regex", Type: resources.ParamString, Default: "", Short: "Pattern that the response must match",
			Long: "A regular expression that the response from status10url must match; by default, any successful response is accepted."},
		{Name: "testclient", Type: resources.ParamString, Short: "HTTP client",
			Long: "Either curl or wget. This program is used only if a test in test20conffile has a \"client_opts\" line but no \"client\" line. If a test has neither line, the agent makes the request itself."},
		{Name: "test20url", Type: resources.ParamString, Short: "Page to request at check level 20",
			Long: "If set, monitor operations at check level 20 or higher also request this page. Give a URL or a path. If you give a path, the server's address is taken from the status10url or port parameter."},
		{Name: "test20regex", Type: resources.ParamString, Short: "Pattern that the test page must match",
			Long: "A case-insensitive regular expression that the page at test20url must match."},
		{Name: "test20conffile", Type: resources.ParamString, Short: "File containing the tests for check level 20",
			Long: "If set, monitor operations at check level 20 or higher run a test from this file instead of requesting test20url. Each test starts with the line \"test NAME\", ends with \"end\", and has a \"url\" line (a URL, or a path as for test20url). An optional \"match\" line gives a case-insensitive regular expression that the page must match. A test may also have \"user\" and \"password\" lines. Alternatively, a \"client\" line names a program that fetches and prints the page, and a \"client_opts\" line gives that program's options. The file must exist on every node."},
		{Name: "test20name", Type: resources.ParamString, Short: "Name of the test to run",
			Long: "The name of a test in test20conffile; by default, the first one."},
		{Name: "external_monitor30_cmd", Type: resources.ParamString, Short: "Program to run at check level 30",
			Long: "If set, monitor operations at check level 30 also run this command, which must exit with status 0. Arguments are separated by spaces and may be quoted; no shell is used."},
		{Name: "options", Type: resources.ParamString, Short: "Additional options",
			Long: "Command-line options for nginx, for example \"-g 'worker_processes 2;'\". Separate them with spaces, and quote values that contain spaces."},
		{Name: "graceful", Type: resources.ParamTime, Default: "1s", Short: "Grace period for requests when stopping",
			Long: "How long a stop operation waits for requests to finish before aborting them."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "40s"},
		{Name: "stop", Timeout: "60s"},
		{Name: "reload", Timeout: "40s"},
		{Name: "status", Timeout: "30s"},
		{Name: "monitor", Timeout: "30s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "30s", Interval: "30s", Depth: "10"},
		{Name: "monitor", Timeout: "45s", Depth: "20"},
		{Name: "monitor", Timeout: "60s", Depth: "30"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}
