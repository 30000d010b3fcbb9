package standby

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/readiness"
	"systole/resources"
)

// This file checks the fence devices, by asking each for the state of the nodes that this node may have to fence. It
// never switches anything. If a device reports a running node as off (a misreport), that is recorded in the CIB.

const (
	// deviceTimeout is enough for a slow BMC, and ends before "crm health --check" gives up.
	deviceTimeout = 40 * time.Second
	// deviceInterval is the least pause between two unrequested checks. agents/fence backs off further if a login fails.
	deviceInterval = time.Minute
	// checkersPerTarget is how many nodes ask about each target, so that a large cluster does not use up a BMC's sessions.
	checkersPerTarget = 2
)

// deviceTasks returns one check for each device that this node has to verify, with its targets.
func (in *inspector) deviceTasks() (tasks []readiness.Task) {
	nodes := in.cluster.Fenceable()
	if !slices.Contains(nodes, in.Node) {
		return nil
	}
	view := effective.Read(in.doc.Root(), time.Now())
	targets := map[string][]string{}
	for i, target := range nodes {
		successors := slices.Concat(nodes[i+1:], nodes[:i]) // the other nodes, in ring order, which spreads the checks evenly
		for _, d := range fencing.Read(view, target, successors).DevicesFor(target) {
			if slices.Contains(d.Nodes[:min(checkersPerTarget, len(d.Nodes))], in.Node) {
				targets[d.ID] = append(targets[d.ID], target)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(targets)) {
		tasks = append(tasks, readiness.Task{Key: readiness.Key{Check: readiness.Validation, Resource: id}, Targets: targets[id]})
	}
	return tasks
}

// checkDevice verifies a device for each of its online targets, and returns the first fault.
func (in *inspector) checkDevice(ctx context.Context, d readiness.Task) readiness.Finding {
	f := readiness.Finding{Key: d.Key, Node: in.Node}
	if in.skipDevices {
		return f.With(readiness.Unanswered, "it was asked a moment ago")
	}
	f = f.With(readiness.Unanswered, "no node that it can fence is online")
	for _, target := range d.Targets {
		if !in.cluster.Online(target) {
			continue
		}
		var fault error
		verify := func(ctx context.Context) { fault = in.verifyDevice(ctx, d.Resource, target) }
		if !in.Gate.whenQuietWithTimeout(ctx, anyAgent, verify) {
			return f.With(readiness.Unanswered, "the node is busy with other operations")
		}
		switch {
		case f.Verdict == readiness.CannotFence, fault == errTargetSilent: // keep the finding so far
		case fault == nil:
			f = f.With(readiness.Passed, "")
		default:
			f.Peer = target
			f = f.With(readiness.CannotFence, fault.Error())
			if !isMisreport(fault) { // a misreport concerns one target, and the others need their own verdicts
				return f
			}
		}
	}
	return f
}

// verifyDevice asks one device about one target, and records or clears a misreport.
func (in *inspector) verifyDevice(ctx context.Context, id, target string) error {
	setup := fencing.Read(effective.Read(in.doc.Root(), time.Now()), target, []string{in.Node})
	for _, d := range setup.DevicesFor(target) {
		if d.ID == id {
			fault := in.crossCheck(ctx, target, func() error { return fencing.Verify(ctx, setup, d, target, deviceTimeout, in.runDevice) })
			in.recordVerdict(ctx, d, target, fault)
			return fault
		}
	}
	return nil // it has just been deleted
}

func (in *inspector) runDevice(ctx context.Context, call fencing.Call) (resources.Result, string) {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	return in.Fence(ctx, call.WithBoot(in.bootOf).For(in.purpose)), in.Node
}

func (in *inspector) bootOf(node string) uint64 {
	return controller.Boot(command.RecordOf(in.doc, node).Incarnation)
}

// Fencer runs a fence device on this node.
type Fencer func(context.Context, fencing.Call) resources.Result

// Fence implements node.Fencer.
func (f Fencer) Fence(ctx context.Context, call fencing.Call) resources.Result { return f(ctx, call) }

// Fencer wraps fence so that a real fencing cancels the check in progress, which may be using the device's only login session.
func (g *Gate) Fencer(fence Fencer) Fencer {
	return func(ctx context.Context, call fencing.Call) resources.Result {
		v, end := g.beginOperation(anyAgent)
		defer end()
		if v != nil {
			v.cancel()
		}
		res := fence(ctx, call)
		if call.Switched(res) {
			g.noteSwitched(call)
		}
		return res
	}
}

// recordTimeout bounds the writes of one check. The next check repeats what has failed.
const recordTimeout = 5 * time.Second

var errTargetSilent = errors.New("the node that it can fence does not answer")

func isMisreport(err error) bool { return errors.As(err, new(fencing.Misreport)) }

// crossCheck runs verify, and accepts "off" as a misreport only if the target node answers us after each of two tries. The target
// may really have just died and still be online in the CIB; a misreport on record would then block its fencing.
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

// recordVerdict records a misreport in an attribute of this node and of the target, so that it outlasts a reboot of
// either. After a successful check it deletes the attribute everywhere.
func (in *inspector) recordVerdict(ctx context.Context, d fencing.Device, target string, fault error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	name, value := d.MisreportAttribute(target)
	for r := range command.Records(in.CIB()) {
		recorded := r.Attribute(name) == value
		ours := r.Name == in.Node || r.Name == target
		outdated := ours && r.Attribute(name) != "" // recorded for older device settings, which may be restored
		switch {
		case fault == nil && (recorded || outdated):
			in.setAttribute(ctx, r.Name, command.AttrChange{Name: name, Delete: true})
		case isMisreport(fault) && !recorded && ours:
			in.setAttribute(ctx, r.Name, command.AttrChange{Name: name, Value: value})
		}
	}
}

// setAttribute changes a transient attribute. If that fails, the next check repeats it.
func (c Config) setAttribute(ctx context.Context, node string, change command.AttrChange) {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	e := command.OwnEntry(command.KindAttrs, c.Node, time.Now())
	e.Attrs = &command.Attrs{Node: node, Changes: []command.AttrChange{change}}
	reply, err := c.Propose(ctx, e)
	if err = errors.Join(err, reply.Err()); err != nil {
		c.Log.Warn("cannot record the result of a check", "node", node, "attribute", change.Name, "err", err)
	}
}
