package standby

import (
	"context"
	"errors"
	"time"

	"systole/crm/command"
	"systole/crm/control/fencing"
)

// This file records that a device calls a running node off, and that it is right again.

// recordTimeout bounds the writes of one check. The next check repeats what has failed.
const recordTimeout = 5 * time.Second

var errTargetSilent = errors.New("the node that it can fence does not answer")

func isMisreport(err error) bool { return errors.As(err, new(fencing.Misreport)) }

// crossCheck runs verify. A node that has just died is still online in the CIB, and distrust of its device would block the failover. So
// "off" is a misreport only between two answers of the node itself.
func (in *inspector) crossCheck(ctx context.Context, target string, verify func() error) (err error) {
	for range 2 {
		if err = verify(); !isMisreport(err) {
			return err
		}
		if !in.Answers(ctx, target) {
			return errTargetSilent
		}
	}
	return err
}

// recordVerdict sets the attribute on this node and on the target, so that it outlasts a reboot of either, or deletes it everywhere.
func (in *inspector) recordVerdict(ctx context.Context, d fencing.Device, target string, fault error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	name, value := d.MisreportAttribute(target)
	for r := range command.Records(in.CIB()) {
		recorded := r.Attribute(name) == value
		ours := r.Name == in.Node || r.Name == target
		outdated := ours && r.Attribute(name) != "" // with any value: the device may be changed back
		switch {
		case fault == nil && (recorded || outdated):
			in.setAttribute(ctx, r.Name, command.AttrChange{Name: name, Delete: true})
		case isMisreport(fault) && !recorded && ours:
			in.setAttribute(ctx, r.Name, command.AttrChange{Name: name, Value: value})
		}
	}
}

func (in *inspector) setAttribute(ctx context.Context, node string, change command.AttrChange) {
	e := command.OwnEntry(command.KindAttrs, in.Node, time.Now())
	e.Attrs = &command.Attrs{Node: node, Changes: []command.AttrChange{change}}
	reply, err := in.Propose(ctx, e)
	if err = errors.Join(err, reply.Err()); err != nil {
		in.Log.Warn("cannot record the result of a fence device's check", "node", node, "err", err)
	}
}
