package shell

import (
	"context"
	"fmt"

	"systole/crm/admin/change"
	"systole/crm/cib"
	"systole/crm/exit"
	"systole/crm/readiness"
	"systole/crm/status"
)

// This file implements "crm resource move", "ban" and "clear", which create and remove location constraints.

func resourceMove(ctx context.Context, c *Call) error { return relocate(ctx, c, false) }

func resourceBan(ctx context.Context, c *Call) error { return relocate(ctx, c, true) }

func relocate(ctx context.Context, c *Call, ban bool) error {
	move := change.Move
	if ban {
		move = change.BanFrom
	}
	if err := c.refuseEmptyNode(); err != nil {
		return err
	}
	r := change.Relocation{Resource: c.Args[0], Force: c.opts.force}
	for _, a := range c.Args[1:] {
		switch {
		case a == "force":
			r.Force = true
		case r.Node == "" && r.Lifetime == "" && !isLifetime(a):
			r.Node = a
		case r.Lifetime == "":
			r.Lifetime = a
		default:
			return c.ExtraArgError(a)
		}
	}
	var done change.Relocated
	stored := false // goals are checked only after the constraint has been committed
	edit := func(root *cib.Element) (*cib.Element, error) {
		if _, err := mustExist(root, r.Resource); err != nil {
			return nil, err
		}
		if n := change.Node(root, r.Node); r.Node != "" && n == nil {
			return nil, exit.Errorf(exit.NoSuch, "there is no node %q%s", r.Node, didYouMean(r.Node, nodeNames(root)))
		}
		next, d, err := move(root, r, c.Now())
		if done = d; exit.Of(err) == exit.Exists && r.Lifetime == "" && change.Moved(root, r.Resource, r.Node) {
			return root, nil // the same move is already in place
		}
		return next, err
	}
	var destinations []readiness.Destination
	if !ban {
		destinations = []readiness.Destination{{Resource: r.Resource, Node: r.Node}}
	}
	if !r.Force {
		if err := c.precheckMove(ctx, edit, destinations...); err != nil {
			return err
		}
	}
	err := c.update(ctx, "resource move", edit, func(s *status.Status) []string {
		stored = true
		if missed := notRunningOn(r.Resource, done.Banned)(s); missed != nil || ban {
			return missed
		}
		return movedTo(r.Resource, r.Node)(s)
	})
	until := "until you run crm resource clear " + r.Resource
	if !done.Until.IsZero() {
		until = "until " + done.Until.UTC().Format(change.UntilFormat)
	}
	if err != nil && stored {
		return fmt.Errorf("%w\nthe constraint stays in place %s", err, until)
	}
	if err != nil || c.opts.dryRun {
		return err
	}
	if done.Banned != "" {
		c.Info("%s is banned from %s %s", r.Resource, done.Banned, until)
	}
	if r.Node != "" && done.Banned != r.Node {
		c.Info("%s will run on %s %s", r.Resource, r.Node, until)
	}
	for _, o := range done.Blockers {
		c.Warn("%s", o)
	}
	return nil
}

// refuseEmptyNode rejects an empty node argument, as from an unset variable. Omitting the node means something else.
func (c *Call) refuseEmptyNode() error {
	if len(c.Args) > 1 && c.Args[1] == "" {
		return exit.Errorf(exit.Usage, "the node name is empty; usage: %s", c.Usage)
	}
	return nil
}

// isLifetime reports whether s looks like a duration (PT5M, P1D) or a date, and not like a node name.
func isLifetime(s string) bool {
	isDuration := len(s) > 1 && s[0] == 'P' && (s[1] == 'T' || s[1] >= '0' && s[1] <= '9')
	isDate := len(s) >= 10 && s[4] == '-' && s[7] == '-'
	return isDuration || isDate
}

func resourceClear(ctx context.Context, c *Call) error {
	if err := c.refuseEmptyNode(); err != nil {
		return err
	}
	node := ""
	if len(c.Args) > 1 {
		node = c.Args[1]
	}
	var ids []string
	err := c.update(ctx, "resource clear", func(root *cib.Element) (*cib.Element, error) {
		ids = nil
		if _, err := mustBeNode(root, node); node != "" && err != nil {
			return nil, err
		}
		for _, id := range expandNames(root, c.Args[:1]) {
			if _, err := mustExist(root, id); err != nil {
				return nil, err
			}
			next, removed := change.Clear(root, change.ClearFilter{Resource: id, Node: node})
			root, ids = next, append(ids, removed...)
		}
		return root, nil
	})
	if err == nil && !c.opts.dryRun {
		for _, id := range ids {
			c.Info("removed constraint %s", id)
		}
	}
	return err
}
