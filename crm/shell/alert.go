package shell

import (
	"context"
	"slices"

	"systole/crm/alerts"
	"systole/crm/cli/source"
	"systole/crm/exit"
)

// alertCommands are those of the level alert.
func alertCommands() []*command {
	return []*command{
		{name: "test", args: "[ID]", short: "Send a test event and say what came of it", max: 1, shows: shows(alertTest, tellOutcomes), complete: theObjects,
			long: "The node where it is called sends it, to one alert or to all. The exit status is 1 when one was not delivered.", example: "crm alert test people"},
	}
}

// alertTest has the daemon tell everybody, since it has the secrets and the rights.
func alertTest(ctx context.Context, c *call) ([]alerts.Outcome, error) {
	if err := c.noDryRun(); err != nil {
		return nil, err
	}
	client, err := c.src.Client()
	if err != nil {
		return nil, err
	}
	id := ""
	if len(c.args) > 0 {
		id = c.args[0]
	}
	outcomes, err := alerts.Test(ctx, client, id)
	if err != nil {
		return nil, source.Coded(err)
	}
	if len(outcomes) == 0 {
		return nil, exit.Errorf(exit.NoSuch, "there is no alert; crm help configure alert says how to make one")
	}
	if slices.ContainsFunc(outcomes, func(o alerts.Outcome) bool { return o.Error != "" }) {
		return outcomes, exit.With(exit.Error, errJudged)
	}
	return outcomes, nil
}

func tellOutcomes(c *call, outcomes []alerts.Outcome) error {
	for _, o := range outcomes {
		to := o.Alert
		if o.Recipient != o.Alert {
			to += " to " + o.Recipient
		}
		if o.Error == "" {
			c.io.Printf("%s: delivered by %s\n", to, o.Node)
			continue
		}
		c.io.Printf("%s: not delivered by %s: %s\n", to, o.Node, o.Error)
	}
	return nil
}
