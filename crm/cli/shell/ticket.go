package shell

import (
	"context"

	"systole/crm/api/exit"
	"systole/crm/cli/tools"
)

// siteTicket implements "crm site ticket" by running crm_ticket. A ticket allows one of several sites to run resources.
func siteTicket(ctx context.Context, c *Call) error {
	verb, ticket := c.Args[0], c.Args[1]
	args, ok := map[string][]string{
		"grant": {"-g"}, "revoke": {"-r"}, "standby": {"-s"}, "activate": {"-a"},
		"show": {"-G", "granted"}, "time": {"-G", "last-granted"}, "delete": {"-D", "granted"},
	}[verb]
	if !ok {
		return exit.Errorf(exit.Usage, "%q is not a ticket command; use grant, revoke, standby, activate, show, time or delete", verb)
	}
	args = append([]string{"-t", ticket}, args...)
	if verb == "show" || verb == "time" {
		return c.runTool(ctx, "crm_ticket", tools.CrmTicket, args...)
	}
	if c.opts.force {
		args = append(args, "--force")
	}
	return c.runToolAndAwait(ctx, "crm_ticket", tools.CrmTicket, args...)
}
