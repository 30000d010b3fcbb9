package shell

import (
	"context"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	record "systole/crm/consensus/command"
	"systole/crm/planning/status"
)

// This file implements "crm node standby" and "crm node online", the two commands of a patch day.

const standbyAttribute = "standby"

func nodeStandby(ctx context.Context, c *Call) error {
	nodes, untilReboot, err := c.flagTargets(ctx)
	if err != nil {
		return err
	}
	m := plannedMove{
		what:        "the standby of " + strings.Join(nodes, " and "),
		undoCommand: "crm node online " + strings.Join(nodes, " "),
	}
	m.Client, m.goals = "crm node standby", []goal.Goal{goal.AllOf(&nodes, goal.Evacuated)}
	if untilReboot {
		return c.standbyUntilReboot(ctx, m, nodes)
	}
	var entered []string // the nodes that were not in standby before
	m.edit = func(root *cib.Element) (*cib.Element, error) {
		entered = c.notInStandby(root, nodes)
		return c.withNodeFlag(root, nodes, standbyAttribute, "on")
	}
	m.undo = func(ctx context.Context) error {
		_, _, err := c.Source.Update(ctx, c.undoOrigin(), func(root *cib.Element) (*cib.Element, error) {
			return c.withNodeFlag(root, entered, standbyAttribute, "off")
		})
		return err
	}
	return c.commitMove(ctx, m)
}

// standbyUntilReboot sets the transient attribute. Where the move is checked, that is part of a commit which raises the
// configuration's version, because only that keeps two jobs apart.
func (c *Call) standbyUntilReboot(ctx context.Context, m plannedMove, nodes []string) error {
	setPlainly := func() error { return c.setUntilReboot(ctx, nodes, standbyAttribute, "on", m.goals...) }
	if !c.checksMoves(ctx) {
		return setPlainly()
	}
	var entered []string
	m.Serialize = true
	m.edit = func(root *cib.Element) (*cib.Element, error) {
		entered = c.notInStandby(root, nodes)
		return applied(root, attributeEntries(nodes, record.AttrChange{Name: standbyAttribute, Value: "on"})), nil
	}
	m.undo = func(ctx context.Context) error {
		_, _, err := c.Source.Update(ctx, c.undoOrigin(), func(root *cib.Element) (*cib.Element, error) {
			return applied(root, attributeEntries(entered, record.AttrChange{Name: standbyAttribute, Delete: true})), nil
		})
		return err
	}
	base, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	if err := c.mustBeKnown(base.Root(), nodes); err != nil {
		return err
	}
	err = c.commitMove(ctx, m)
	if exit.Of(err) == exit.InsufficientPriv { // the check has passed, but this user may write only attributes
		return setPlainly()
	}
	return err
}

func (c *Call) notInStandby(root *cib.Element, nodes []string) []string {
	s := status.Unpack(root, c.Now())
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool {
		n, known := s.Node(unameOf(root, name))
		return known && cib.True(n.Attributes[standbyAttribute])
	})
}

// unameOf returns the name of a node that may be given by its ID.
func unameOf(root *cib.Element, nameOrID string) string {
	if n := change.Node(root, nameOrID); n != nil {
		return n.Get("uname")
	}
	return nameOrID
}

// nodeOnline ends a standby. With -w it waits until the nodes could take over; with --all, only for those that are
// online.
func nodeOnline(ctx context.Context, c *Call) error {
	end := clearNodeFlag("node online", standbyAttribute)
	if err := end(ctx, c); err != nil || !c.Waits() || c.opts.dryRun || c.Source.PairWaits(ctx) {
		return err
	}
	nodes, err := c.nodesNamed(ctx)
	if err != nil {
		return err
	}
	base, err := c.Source.Read(ctx)
	if err != nil {
		return err
	}
	all, _ := c.Flags.GetBool("all")
	for _, node := range nodes {
		name := unameOf(base.Root(), node)
		if all && !record.RecordOf(base, name).Online {
			continue
		}
		if err := goal.AwaitData(ctx, c.Source, name, c.progress); err != nil {
			return err
		}
	}
	return nil
}
