package shell

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"systole/crm/cli/source"
	"systole/crm/control/drill"
	"systole/crm/exit"
	"systole/crm/service/conductor"
	"systole/crm/view/display"
	"systole/crm/view/readiness"
)

// This file has "crm cluster drill".

func clusterDrillFlags(fs *pflag.FlagSet) {
	fs.Bool("fence", false, "also reset the emptied node with its fence device")
	fs.Bool("force", false, "start although the cluster is not ready")
	fs.BoolP("yes", "y", false, "do not ask for confirmation")
}

func clusterDrill(ctx context.Context, c *call) error {
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	var request conductor.Request
	request.Fence, _ = c.flags.GetBool("fence")
	request.Force, _ = c.flags.GetBool("force")
	request.Agreed, err = conductor.Plan(ctx, client, request)
	if err != nil {
		return source.Coded(err)
	}
	c.tellDrillPlan(request.Agreed)
	c.warnOf(c.obstaclesToDrill(ctx, request.Agreed))
	if err := c.agreed(ctx, "Start the drill (y/n)? "); err != nil {
		return err
	}
	c.io.Printf("\n")
	outcome, err := conductor.Drill(ctx, client, request, c.tellDrillStep)
	if err != nil {
		return source.Coded(err)
	}
	if outcome.Error == "" {
		c.io.Printf("The drill passed: %s.\n", outcome.Detail)
		return nil
	}
	if outcome.Detail != "" {
		c.io.Printf("Now %s.\n", outcome.Detail)
	}
	return exit.Errorf(exit.Error, "the drill failed: %s", display.Folded(outcome.Error))
}

// obstaclesToDrill finds what is no problem, and so has not prevented the plan, such as a process that would be killed.
func (c *call) obstaclesToDrill(ctx context.Context, plan drill.Plan) (all []readiness.Obstacle) {
	doc, err := c.src.Read(ctx)
	if err != nil {
		return nil
	}
	for _, round := range plan.Rounds {
		move, _ := readiness.Foresee(doc.Root(), drill.Pinned(doc.Root(), round.Away), c.now())
		all = append(all, c.obstaclesTo(ctx, move)...)
	}
	return all
}

func (c *call) tellDrillPlan(plan drill.Plan) {
	c.io.Printf("The drill has these steps. Each move interrupts the services that it moves.\n")
	for i, step := range plan.Steps() {
		c.io.Printf("%3d. %s\n", i+1, step.Title)
	}
	for _, note := range plan.Notes {
		c.io.Printf("Not tested: %s.\n", note)
	}
}

func (c *call) tellDrillStep(p conductor.Progress) {
	line := fmt.Sprintf("%6.1f s  %s", p.Took.Seconds(), p.Step)
	switch {
	case p.Error != "":
		line += ": FAILED"
	case p.Detail != "":
		line += " (" + p.Detail + ")"
	}
	c.io.Printf("%s\n", line)
}
