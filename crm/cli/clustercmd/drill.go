package clustercmd

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/drillrunner"
	"systole/crm/view/display"
)

// This file implements "crm cluster drill", a test failover. The daemon runs it; this command confirms and shows it.

func clusterDrillFlags(fs *pflag.FlagSet) {
	fs.Bool("fence", false, "also reset the emptied node with its fence device")
	fs.Bool("force", false, "start although the cluster is not ready")
	fs.BoolP("yes", "y", false, "do not ask for confirmation")
}

func clusterDrill(ctx context.Context, c *shell.Call) error {
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	var request drillrunner.Request
	if len(c.Args) > 0 {
		if request.Service = c.Args[0]; request.Service == "" {
			return exit.Errorf(exit.Usage, "the name of the service is empty; leave it out to drill all services")
		}
	}
	request.Fence, _ = c.Flags.GetBool("fence")
	request.Force, _ = c.Flags.GetBool("force")
	request.Agreed, err = drillrunner.Plan(ctx, client, request)
	if err != nil {
		return source.WithExitCode(err)
	}
	printDrillPlan(c, request.Agreed)
	warnOfBlockers(ctx, c, request.Agreed)
	if err := c.Confirm(ctx, "Start the drill (y/n)? "); err != nil {
		return err
	}
	c.IO.Printf("\n")
	outcome, err := drillrunner.Drill(ctx, client, request, func(p drillrunner.Progress) { printDrillStep(c, p) })
	if err != nil {
		return source.WithExitCode(err)
	}
	if outcome.Error == "" {
		c.IO.Printf("The drill passed: %s.\n", outcome.Detail)
		return nil
	}
	if outcome.Detail != "" {
		c.IO.Printf("Now %s.\n", outcome.Detail)
	}
	return exit.Errorf(exit.Error, "the drill failed: %s", display.Folded(outcome.Error))
}

// warnOfBlockers prints the risks that were too small to prevent the plan, such as a process that would be killed.
func warnOfBlockers(ctx context.Context, c *shell.Call, plan drill.Plan) {
	doc, err := c.Source.Read(ctx)
	if err != nil {
		return
	}
	s := status.Unpack(doc.Root(), c.Now())
	for _, round := range plan.Rounds {
		move, _ := readiness.PredictMove(doc.Root(), drill.Moved(s, round.Away), c.Now())
		c.WarnOfMove(ctx, move)
	}
}

func printDrillPlan(c *shell.Call, plan drill.Plan) {
	c.IO.Printf("The drill has these steps. Each move interrupts the services that it moves.\n")
	for i, step := range plan.Steps() {
		c.IO.Printf("%3d. %s\n", i+1, step.Title)
	}
	for _, note := range plan.Notes {
		c.IO.Printf("Not tested: %s.\n", note)
	}
}

func printDrillStep(c *shell.Call, p drillrunner.Progress) {
	line := fmt.Sprintf("%6.1f s  %s", p.Took.Seconds(), p.Step)
	switch {
	case p.Error != "":
		line += ": FAILED"
	case p.Detail != "":
		line += " (" + p.Detail + ")"
	}
	c.IO.Printf("%s\n", line)
}
