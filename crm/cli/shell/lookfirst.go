package shell

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/cli/source"
	"systole/crm/exit"
	"systole/crm/service/standby"
	"systole/crm/view/display"
	"systole/crm/view/readiness"
)

// This file looks for the obstacles to a planned move while the service still runs.

// readWithin keeps a cluster without quorum from making the user wait twice.
const readWithin = 5 * time.Second

func forceMoveFlag(fs *pflag.FlagSet) {
	fs.Bool("force", false, "go ahead even if the move would end in an outage or a fencing")
}

func (c *Call) forced() bool {
	own, _ := c.Flags.GetBool("force")
	return own || c.set.force
}

// lookFirst returns an error if an edit that moves resources is not to be made. It leaves the edit's own errors to the real attempt.
func (c *Call) lookFirst(ctx context.Context, edit func(*cib.Element) (*cib.Element, error), destinations ...readiness.Destination) error {
	if !c.Source.Live() || c.forced() || c.Source.PairWaits(ctx) { // while a pair waits, standby is the way to stop everything
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	before, err := c.Source.Read(reading)
	if err != nil {
		return nil
	}
	after, err := edit(before.Root())
	if err != nil {
		return nil
	}
	move, obstacles := readiness.Foresee(before.Root(), after, c.Now())
	if all, _ := c.Flags.GetBool("all"); all { // the outage is meant
		obstacles = nil
	}
	for _, to := range destinations {
		obstacles = append(obstacles, readiness.Read(before.Root(), c.Now()).AddSwitch(&move, to)...)
	}
	return c.weigh(ctx, append(obstacles, c.obstaclesTo(ctx, move)...))
}

func (c *Call) obstaclesTo(ctx context.Context, move readiness.Move) []readiness.Obstacle {
	client, err := c.Source.Client()
	if err != nil || len(move.Nodes()) == 0 {
		return nil
	}
	found, err := standby.Obstacles(ctx, client, move)
	notOffered := api.ExitCode(err) == api.CodeProtocol || api.ExitCode(err) == api.CodeNoSuch // by an older daemon
	if err != nil && !notOffered {
		return []readiness.Obstacle{{Weight: readiness.Unknown, Text: "the nodes were not checked: " + source.Message(err)}}
	}
	return found
}

// WarnOfMove has the nodes look for obstacles to a move, and prints them as warnings.
func (c *Call) WarnOfMove(ctx context.Context, move readiness.Move) {
	c.warnOf(c.obstaclesTo(ctx, move))
}

func (c *Call) warnOf(obstacles []readiness.Obstacle) {
	for _, o := range obstacles {
		c.Warn("%s", display.Folded(o.Text))
	}
}

// weigh asks a person about any harm. For a script, it refuses only what is fatal.
func (c *Call) weigh(ctx context.Context, obstacles []readiness.Obstacle) error {
	harmful := slices.ContainsFunc(obstacles, func(o readiness.Obstacle) bool { return o.Weight != readiness.Unknown })
	fatal := slices.IndexFunc(obstacles, func(o readiness.Obstacle) bool { return o.Weight == readiness.Fatal })
	switch {
	case c.set.dryRun:
	case harmful && c.Prompt(ctx) != nil:
		c.warnOf(obstacles)
		return c.Confirm(ctx, "Go ahead anyway (y/n)? ")
	case fatal >= 0:
		c.warnOf(slices.Concat(obstacles[:fatal], obstacles[fatal+1:]))
		return exit.Errorf(exit.Unsafe, "nothing was changed: %s; fix that first, or add --force", display.Folded(obstacles[fatal].Text))
	}
	c.warnOf(obstacles)
	return nil
}
