package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/isotime"
	"systole/crm/consensus/command"
	"systole/crm/control/sizelimit"
)

// This file refuses configuration changes that are too large or unsafe, before the node proposes them.

// A change below both of these sizes is proposed without a trial, which takes longer the larger the configuration is. So a
// resource can still be stopped when the configuration has reached its largest size.
const (
	smallChangeBytes      = 64 << 10
	smallChangeOperations = 8
)

// needsTrial reports whether a change could exceed a limit, or keep the nodes busy for long.
func needsTrial(before *cib.CIB, change *command.Change) bool {
	size, resources := 0, 0
	for _, op := range change.Ops {
		size += len(op.Data)
		resources += strings.Count(op.Data, "<primitive")
	}
	if size >= smallChangeBytes || len(change.Ops) >= smallChangeOperations {
		return true
	}
	return resources > 0 && resources+cib.CountResources(before.Root()) > sizelimit.MaxResources
}

// trial tries a large change on this node's copy of the CIB, so that the other nodes never work on one that is refused.
// refusal has a code if the CIB refuses the change. The error means that it exceeds a limit, or that the client has left.
func (d *documents) trial(ctx context.Context, e command.Entry) (refusal command.Reply, err error) {
	tried := d.cib()
	if !needsTrial(tried, e.Change) {
		return command.Reply{}, nil
	}
	refusal, err = tryWithinLimits(ctx, tried, e)
	if err != nil || refusal.Code == exit.OK {
		return refusal, err
	}
	if mode := d.mode(); mode.RefusesChanges || waitsAlone(mode) {
		return command.Reply{}, nil // no other node will see the change, and proposeApart has the better answer
	}
	// This copy may lack a committed change that the refused one builds on. Without a DC, it is the best that there is.
	if index, err := d.gateway.readIndex(ctx); err == nil {
		if s, err := d.store.WaitIndex(ctx, index); err == nil && s.CIB != tried {
			return tryWithinLimits(ctx, s.CIB, e)
		}
	}
	return refusal, nil
}

// tryWithinLimits applies a change to before. It returns an error for parameters that are too long for an agent, a configuration
// that is too large for the nodes to read in time, or operations that take longer than a commit may.
func tryWithinLimits(ctx context.Context, before *cib.CIB, e command.Entry) (command.Reply, error) {
	limited, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	after, reply := command.Try(limited.Err, before, e)
	switch {
	case ctx.Err() != nil:
		return reply, context.Cause(ctx)
	case reply.Code == exit.OK:
	case limited.Err() != nil:
		return reply, &api.Error{Code: api.CodeConfig, Message: fmt.Sprintf("the change takes more than %v to apply: split it into smaller changes", dcWait)}
	default:
		return reply, nil
	}
	err := sizelimit.Check(before.Root(), after.Root())
	if err == nil {
		_, err = command.Encode(e)
	}
	if err != nil {
		return reply, &api.Error{Code: api.CodeConfig, Message: err.Error()}
	}
	return reply, nil
}

// watchdogTooShort refuses a change that sets stonith-watchdog-timeout to less than a node's watchdog needs. The DC would
// wait longer anyway, and nobody would know why.
func watchdogTooShort(before *cib.CIB, e command.Entry) error {
	const name = "stonith-watchdog-timeout"
	if !slices.ContainsFunc(e.Change.Ops, func(op command.Op) bool { return strings.Contains(op.Data, "watchdog-timeout") }) {
		return nil
	}
	c, _ := command.Apply(before, e)
	wait, err := isotime.ParseInterval(optionsOf(c).Text(name))
	if err != nil || wait <= 0 || optionsOf(c).Text(name) == optionsOf(before).Text(name) {
		return nil
	}
	for _, node := range command.NodeNames(c) {
		if own := command.RecordOf(c, node).Watchdog; wait < 2*own {
			return &api.Error{Code: api.CodeConfig, Message: fmt.Sprintf(
				"%s=%s is too short: the watchdog on %s requires at least %v. Increase the property's value, or set it to -1 to derive the timeout from the nodes' watchdogs", name, optionsOf(c).Text(name), node, 2*own)}
		}
	}
	return nil
}
