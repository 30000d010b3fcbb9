package clustercmd

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"systole/crm/admin/drillrunner"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/control/drill"
	"systole/crm/service/drillserver"
	"systole/crm/service/operation"
	"systole/crm/view/display"
)

// This file implements "crm cluster drill", a test failover. It confirms and shows what package drillrunner does.

func clusterDrillFlags(fs *pflag.FlagSet) {
	fs.Bool("fence", false, "also reset the emptied node with its fence device")
	fs.Bool("force", false, "start although the cluster is not ready")
	fs.BoolP("yes", "y", false, "do not ask for confirmation")
}

func clusterDrill(ctx context.Context, c *shell.Call) error {
	var request drillserver.Request
	if len(c.Args) > 0 {
		if request.Service = c.Args[0]; request.Service == "" {
			return exit.Errorf(exit.Usage, "the name of the service is empty; leave it out to drill all services")
		}
	}
	request.Fence, _ = c.Flags.GetBool("fence")
	request.Force, _ = c.Flags.GetBool("force")
	plan, blockers, err := drillrunner.Plan(ctx, c.Source, request)
	if err != nil {
		return source.WithExitCode(err)
	}
	printDrillPlan(c, plan)
	c.WarnOf(blockers) // the risks that were too small to prevent the plan, such as a process that would be killed
	if err := c.Confirm(ctx, "Start the drill (y/n)? "); err != nil {
		return err
	}
	c.IO.Printf("\n")
	ctx, end, err := c.BeginOperation(ctx)
	if err != nil {
		return err
	}
	defer end()
	var outcome drillrunner.Progress
	err = operation.Outlast(ctx, func(context.Context) (err error) { // the drill sees the interruption, and decides what outlasts it
		outcome, err = drillrunner.Drill(api.OutlastingReloads(ctx), c.Source, request, plan, func(p drillrunner.Progress) { printDrillStep(c, p) })
		return err
	}, func() exit.Code {
		c.Warn(`the drill was interrupted; it checks a move that has begun, and removes its constraints; see "crm status"`)
		return exit.Error
	})
	switch {
	case err != nil:
		return source.WithExitCode(err)
	case outcome.Err == nil:
		c.IO.Printf("The drill passed: %s.\n", outcome.Detail)
		return nil
	case outcome.Detail != "":
		c.IO.Printf("Now %s.\n", outcome.Detail)
	}
	return exit.Errorf(exit.Error, "the drill failed: %s", display.Folded(outcome.Err.Error()))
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
	case p.Err != nil:
		line += ": FAILED"
	case p.Detail != "":
		line += " (" + p.Detail + ")"
	}
	c.IO.Printf("%s\n", line)
}
