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

// This file refuses configuration changes that are too large or unsafe, before the node proposes them to the replicated
// log. Every node would have to apply such a change to its CIB (its copy of the configuration and status). So a large
// change first gets a trial on this node's copy alone.

// A change below both of these sizes is proposed without a trial, which takes longer the larger the configuration is.
// So a resource can still be stopped when the configuration has reached its largest size.
const (
	smallChangeBytes      = 64 << 10
	smallChangeOperations = 8
)

// needsTrial reports whether a change could exceed a limit, or keep the nodes busy for long.
func needsTrial(before *cib.CIB, change *command.Change) bool {
	size, newResources := 0, 0
	for _, op := range change.Ops {
		size += len(op.Data)
		newResources += strings.Count(op.Data, "<primitive") // at most; some may replace existing ones
	}
	if size >= smallChangeBytes || len(change.Ops) >= smallChangeOperations {
		return true
	}
	return newResources > 0 && newResources+cib.CountResources(before.Root()) > sizelimit.MaxResources
}

// trial tries a large change on this node's copy of the CIB. The change may be proposed if the reply's code is exit.OK
// and there is no error. Another code means that the CIB refuses the change. An error means that the change exceeds a
// limit, or that the client has left.
func (d *documents) trial(ctx context.Context, entry command.Entry) (reply command.Reply, err error) {
	triedOn := d.cib()
	if !needsTrial(triedOn, entry.Change) {
		return command.Reply{}, nil // the code of an empty reply is exit.OK
	}
	reply, err = tryWithinLimits(ctx, triedOn, entry)
	if err != nil || reply.Code == exit.OK {
		return reply, err
	}
	if mode := d.mode(); mode.RefusesChanges || waitsAlone(mode) {
		// This machine of a two-node cluster has lost its peer, so the change will not reach the log. Let it pass the
		// trial: the caller then applies it on this machine alone, or refuses it with a better explanation.
		return command.Reply{}, nil
	}
	// This node's copy may lack a committed change that the refused one builds on. So try again with the newest CIB.
	// If there is no leader to ask for that, the first answer stands.
	if index, err := d.gateway.readIndex(ctx); err == nil {
		if newest, err := d.store.WaitIndex(ctx, index); err == nil && newest.CIB != triedOn {
			return tryWithinLimits(ctx, newest.CIB, entry)
		}
	}
	return reply, nil
}

// tryWithinLimits applies a change to a copy of before. It returns an error if that takes longer than a commit may, if
// parameters are too long for an agent, or if the configuration is too large for the nodes to read in time.
func tryWithinLimits(ctx context.Context, before *cib.CIB, entry command.Entry) (command.Reply, error) {
	timeLimit, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	after, reply := command.Try(timeLimit.Err, before, entry) // it gives up as soon as timeLimit.Err returns an error
	if ctx.Err() != nil {
		return reply, context.Cause(ctx)
	}
	if reply.Code != exit.OK {
		if timeLimit.Err() != nil {
			return reply, configError(
				fmt.Sprintf("the change takes more than %v to apply: split it into smaller changes", dcWait))
		}
		return reply, nil // the CIB refuses the change, and the reply says why
	}
	if err := sizelimit.Check(before.Root(), after.Root()); err != nil {
		return reply, configError(err.Error())
	}
	if _, err := command.Encode(entry); err != nil { // the entry is too large for the log
		return reply, configError(err.Error())
	}
	return reply, nil
}

// watchdogTooShort refuses a change that sets stonith-watchdog-timeout to less than twice the timeout of a node's
// watchdog. The cluster would wait longer than the option says anyway, and nobody would know why.
func watchdogTooShort(before *cib.CIB, entry command.Entry) error {
	const option = "stonith-watchdog-timeout"
	mentionsOption := func(op command.Op) bool { return strings.Contains(op.Data, "watchdog-timeout") }
	if !slices.ContainsFunc(entry.Change.Ops, mentionsOption) {
		return nil
	}
	after, _ := command.Apply(before, entry)
	value := optionsOf(after).Text(option)
	wait, err := isotime.ParseInterval(value)
	isExplicitTime := err == nil && wait > 0 // 0 means off, and -1 derives the time from the watchdogs
	if !isExplicitTime || value == optionsOf(before).Text(option) {
		return nil
	}
	for _, node := range command.NodeNames(after) {
		if required := 2 * command.RecordOf(after, node).Watchdog; wait < required {
			return configError(fmt.Sprintf("%s=%s is too short: the watchdog on %s requires at least %v. "+
				"Increase the property's value, or set it to -1 to derive the timeout from the nodes' watchdogs",
				option, value, node, required))
		}
	}
	return nil
}

func configError(message string) error { return &api.Error{Code: api.CodeConfig, Message: message} }
