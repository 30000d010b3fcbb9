package shell

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/admin/change"
	"systole/crm/admin/goal"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	record "systole/crm/consensus/command"
	"systole/crm/planning/status"
)

// This file implements "crm node standby" and "crm node online". The first moves all services off a node, for example
// to install updates, and the second lets the node run them again.

const standbyAttribute = "standby"

func watchFlag(fs *pflag.FlagSet) {
	fs.Duration("watch", 0, "with -w, how long the moved services must go on working")
}

// nodeStandby puts nodes in standby as a [plannedMove]. An undo ends only the standbys that this command has begun.
func nodeStandby(ctx context.Context, c *Call) error {
	nodes, untilReboot, err := c.flagTargets(ctx)
	if err != nil {
		return err
	}
	m := plannedMove{
		what:        "the standby of " + strings.Join(nodes, " and "),
		undoCommand: "crm node online " + strings.Join(nodes, " "),
	}
	if m.watchFor, _ = c.Flags.GetDuration("watch"); m.watchFor > 0 && !followsMove(c) {
		return exit.Errorf(exit.Usage, "--watch needs crm -w, and does not work with --force")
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

// standbyUntilReboot sets standby as a transient node attribute, which a reboot clears.
//
// Setting such an attribute does not change the configuration's version, so two commands at once could each pass the
// check, and leave no node for the services. A checked move therefore sets it in a commit that raises the version
// (Serialize). The second command then gets a conflict, and checks again.
func (c *Call) standbyUntilReboot(ctx context.Context, m plannedMove, nodes []string) error {
	setWithoutCommit := func() error { return c.setUntilReboot(ctx, nodes, standbyAttribute, "on", m.goals...) }
	if !c.checksMoves(ctx) {
		return setWithoutCommit()
	}
	var entered []string // the nodes that were not in standby before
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
		return setWithoutCommit()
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
	endStandby := clearNodeFlag("node online", standbyAttribute)
	if err := endStandby(ctx, c); err != nil {
		return err
	}
	waitsForData := c.Waits() && !c.opts.dryRun && !c.Source.PairWaits(ctx)
	if !waitsForData {
		return nil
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
