package shell

import (
	"context"
	"errors"
	"fmt"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/planning/status"
	"systole/crm/readiness"
)

// This file implements "crm resource move", "ban" and "clear", which create and remove location constraints.

func resourceMove(ctx context.Context, c *Call) error { return relocate(ctx, c, false) }

func resourceBan(ctx context.Context, c *Call) error { return relocate(ctx, c, true) }

// parseRelocation parses the arguments RESOURCE [NODE] [LIFETIME] [force].
func (c *Call) parseRelocation() (change.Relocation, error) {
	r := change.Relocation{Resource: c.Args[0], Force: c.opts.force, AcceptsOlder: c.forced()}
	for _, a := range c.Args[1:] {
		switch {
		case a == "force":
			r.Force = true
		case r.Node == "" && r.Lifetime == "" && !isLifetime(a):
			r.Node = a
		case r.Lifetime == "":
			r.Lifetime = a
		default:
			return r, c.ExtraArgError(a)
		}
	}
	return r, nil
}

// relocate moves a resource or, if ban is true, bans it from a node. It first checks that this causes no outage, then
// commits the constraint, and tells the user how long the constraint stays.
func relocate(ctx context.Context, c *Call, ban bool) error {
	if err := c.refuseEmptyNode(); err != nil {
		return err
	}
	r, err := c.parseRelocation()
	if err != nil {
		return err
	}
	addConstraint := change.Move
	if ban {
		addConstraint = change.BanFrom
	}
	var result change.Relocated // set by edit
	edit := func(root *cib.Element) (*cib.Element, error) {
		if _, err := mustExist(root, r.Resource); err != nil {
			return nil, err
		}
		if n := change.Node(root, r.Node); r.Node != "" && n == nil {
			return nil, NoSuchNode(r.Node, nodeNames(root))
		}
		next, relocated, err := addConstraint(root, r, c.Now())
		result = relocated
		if exit.Of(err) == exit.Exists && r.Lifetime == "" && change.Moved(root, r.Resource, r.Node) {
			return root, nil // repeating an earlier move is no error
		}
		return next, err
	}
	m := plannedMove{what: "the ban of " + r.Resource, undoCommand: "crm resource clear " + r.Resource}
	if !ban {
		m.what = "the move of " + r.Resource
		m.destinations = []readiness.Destination{{Resource: r.Resource, Node: r.Node}}
	}
	goalChecked := false // crm -w checks the goal only after the commit, so an error then leaves the constraint in place
	m.Client, m.edit, m.unchecked = "crm resource move", edit, r.Force
	m.goals = append(m.goals, func(s *status.Status) []string {
		goalChecked = true
		hasLeft, hasArrived := goal.NotRunningOn(r.Resource, result.Banned), goal.MovedTo(r.Resource, r.Node)
		if missed := hasLeft(s); missed != nil || ban {
			return missed
		}
		return hasArrived(s)
	})
	err = c.commitMove(ctx, m)
	until := "until you run crm resource clear " + r.Resource
	if !result.Until.IsZero() {
		until = "until " + result.Until.UTC().Format(change.UntilFormat)
	}
	if err != nil && goalChecked && !errors.Is(err, errUndone) {
		return fmt.Errorf("%w\nthe constraint stays in place %s", err, until)
	}
	if err != nil || c.opts.dryRun {
		return err
	}
	if result.Banned != "" {
		c.Info("%s is banned from %s %s", r.Resource, result.Banned, until)
	}
	if r.Node != "" && result.Banned != r.Node {
		c.Info("%s will run on %s %s", r.Resource, r.Node, until)
	}
	for _, blocker := range result.Blockers {
		c.Warn("%s", blocker)
	}
	return nil
}

// refuseEmptyNode rejects an empty node argument, as from an unset shell variable. It must not be mistaken for an omitted one.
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
	var ids, kept []string
	err := c.update(ctx, "resource clear", func(root *cib.Element) (*cib.Element, error) {
		ids, kept = nil, nil // this function runs again after a conflict
		if _, err := mustBeNode(root, node); node != "" && err != nil {
			return nil, err
		}
		for _, id := range expandNames(root, c.Args[:1]) {
			if _, err := mustExist(root, id); err != nil {
				return nil, err
			}
			before := len(ids)
			for _, part := range change.WithMembers(root, id) {
				next, removed := change.Clear(root, change.ClearFilter{Resource: part, Node: node})
				root, ids = next, append(ids, removed...)
			}
			// Clearing a move is routine, and must not let an older release start as a side effect.
			next, bans := change.Clear(root, change.ClearFilter{Resource: id, Node: node, ReleaseBans: true})
			if len(ids) == before {
				root, ids = next, append(ids, bans...)
			} else {
				kept = append(kept, bans...)
			}
		}
		return root, nil
	})
	if err == nil && !c.opts.dryRun {
		for _, id := range ids {
			c.Info("removed constraint %s", id)
		}
		for _, id := range kept {
			c.Info("kept constraint %s, which keeps an older release away from the data; repeat the command to remove it too", id)
		}
	}
	return err
}
