package lvscmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/service/lvs"
)

// This file has the commands for the weights that the cluster gives to nodes.

// lvsNodes returns the weights of all nodes, from this node's copy of the CIB.
func lvsNodes(ctx context.Context, c *shell.Call) ([]lvs.Weight, error) {
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return nil, err
	}
	return lvs.Weights(base.Root(), c.Now()), nil
}

func printWeights(c *shell.Call, ws []lvs.Weight) error {
	for _, w := range ws {
		c.IO.Println(strings.TrimSpace(fmt.Sprintf("%s %s %s", w.Node, w, w.Why)))
	}
	return nil
}

func lvsDrain(ctx context.Context, c *shell.Call) error {
	return c.SetOnNodes(ctx, lvs.AttrDrain, "true")
}

// lvsUndrain clears the drain attribute, both the permanent and the transient one.
func lvsUndrain(ctx context.Context, c *shell.Call) error { return c.ClearOnNodes(ctx, lvs.AttrDrain) }

func lvsWeight(ctx context.Context, c *shell.Call) error {
	text := c.Args[1]
	c.Args = c.Args[:1]
	if text == "-" {
		return c.DeleteOnNodes(ctx, lvs.AttrWeight)
	}
	if !lvs.ValidWeight(text) {
		const invalid = `%q is not a valid weight: expected a number from 0 to %d, or "-" for the configured weight`
		return exit.Errorf(exit.Usage, invalid, text, lvs.MaxWeight)
	}
	return c.SetOnNodes(ctx, lvs.AttrWeight, text)
}

// feedInterval is the minimum time between two reads of the CIB, because a busy cluster commits more often.
const feedInterval = 100 * time.Millisecond

// lvsFeed prints the table of weights, and again whenever it changes. For a CIB file, it prints the table once.
func lvsFeed(ctx context.Context, c *shell.Call) error {
	var printed string
	printIfChanged := func() error {
		ws, err := lvsNodes(ctx, c)
		if err != nil {
			return err
		}
		var b strings.Builder
		if err := lvs.WriteTable(&b, ws); err != nil || b.String() == printed {
			return err
		}
		printed = b.String()
		_, err = fmt.Fprint(c.IO.Out, printed)
		return err
	}
	if !c.Source.Live() {
		return printIfChanged()
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	for _, err := range client.Watch(ctx, 0) {
		if err != nil {
			return source.WithExitCode(err)
		}
		if err := printIfChanged(); err != nil {
			return err
		}
		select {
		case <-time.After(feedInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
