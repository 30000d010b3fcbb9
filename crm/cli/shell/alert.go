package shell

import (
	"context"
	"slices"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/service/alerts"
)

// alertCommands returns the subcommands of "crm alert".
func alertCommands() []*Command {
	return []*Command{
		{Name: "test", Args: "[ID]", Short: "Send a test event and report whether it was delivered", Max: 1, Shows: Shows(alertTest, printAlertOutcomes), Complete: completeObjectIDs,
			Long: "The event is sent from this node, to the named alert or to all alerts. The exit status is 1 if any delivery fails.", Example: "crm alert test people"},
	}
}

// alertTest asks the daemon to send a test event, because only the daemon has the secrets and the privileges.
func alertTest(ctx context.Context, c *Call) ([]alerts.Outcome, error) {
	if err := c.RefuseDryRun(); err != nil {
		return nil, err
	}
	client, err := c.Source.Client()
	if err != nil {
		return nil, err
	}
	id := ""
	if len(c.Args) > 0 {
		id = c.Args[0]
	}
	outcomes, err := alerts.Test(ctx, client, id)
	if err != nil {
		return nil, source.WithExitCode(err)
	}
	if len(outcomes) == 0 {
		return nil, exit.Errorf(exit.NoSuch, "no alerts are configured; see crm help configure alert")
	}
	if slices.ContainsFunc(outcomes, func(o alerts.Outcome) bool { return o.Error != "" }) {
		return outcomes, exit.With(exit.Error, ErrStatusOnly)
	}
	return outcomes, nil
}

func printAlertOutcomes(c *Call, outcomes []alerts.Outcome) error {
	for _, o := range outcomes {
		to := o.Alert
		if o.Recipient != o.Alert {
			to += " to " + o.Recipient
		}
		if o.Error == "" {
			c.IO.Printf("%s: delivered by %s\n", to, o.Node)
			continue
		}
		c.IO.Printf("%s: not delivered by %s: %s\n", to, o.Node, o.Error)
	}
	return nil
}
