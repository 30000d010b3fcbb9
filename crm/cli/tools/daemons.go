package tools

import (
	"context"
	"fmt"
	"strings"

	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/options"
)

// Pacemakerd emulates pacemakerd for agents and shells that ask for its version and features. It starts nothing.
func Pacemakerd(ctx context.Context, stdio *cli.IO, args []string) int {
	for _, a := range args {
		switch a {
		case "-$", "--version":
			cmdline.Version(stdio)
			return 0
		case "-F", "--features":
			stdio.Printf("Pacemaker %s (Build: %s)\n Supporting v%s: agent-manpages cibsecrets systemd\n", options.Version, cmdline.Build, cib.CurrentFeatureSet)
			return 0
		case "-?", "-h", "--help":
			stdio.Printf("pacemakerd - show the version and features of the cluster manager\n\nOptions:\n  -$, --version    print the version\n  -F, --features   print version and features\n\nThe cluster is started by systoled.\n")
			return 0
		}
	}
	fmt.Fprintf(stdio.Err, "pacemakerd: the cluster daemon is systoled; start it with systemctl start systoled\n")
	return 64
}

// daemon returns a program that emulates the commands "metadata" and "version" of one of Pacemaker's daemons.
func daemon(d options.Daemon) cli.Program {
	return func(ctx context.Context, stdio *cli.IO, args []string) int {
		if len(args) == 1 {
			switch args[0] {
			case "metadata":
				stdio.Printf("%s\n", strings.TrimRight(string(options.Metadata(d).XML()), "\n"))
				return 0
			case "version", "-$", "--version":
				stdio.Printf("CRM Version: %s (%s)\n", options.Version, cmdline.Build)
				return 0
			}
		}
		fmt.Fprintf(stdio.Err, "%s: only the metadata and version commands are supported; the cluster daemon is systoled\n", d)
		return 64
	}
}

// The daemons that crmsh and pcs ask for metadata.
var (
	Controld   = daemon(options.Controller)
	Schedulerd = daemon(options.Scheduler)
	Based      = daemon(options.Manager)
	Fenced     = daemon(options.Fencer)
)
