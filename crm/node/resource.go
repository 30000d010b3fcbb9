package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/planning/transition"
	"systole/crm/service/events"
	"systole/resources"
)

// This file answers the API's requests that change the operation history of a resource in the CIB (the replicated
// configuration and status). The cluster reacts to the change by itself.
//
//	cleanup           deletes the failures
//	refresh, reprobe  delete the whole history, so that the resource is probed again
//	fail              adds a failure, so that the resource is recovered

// resourceClient names the tool in the log entries.
const resourceClient = "crm_resource"

// Resource writes one log entry for each node and primitive that the request concerns. If the CIB refuses one as
// unsafe, Resource goes on with the others, and returns that refusal at the end.
func (d *documents) Resource(ctx context.Context, request api.ResourceRequest) (reply api.ResourceReply, err error) {
	hasLostPeer := d.mode().Scope != nil // only a machine of a two-node cluster that works alone has a scope
	if isForAllNodes := request.Node == ""; hasLostPeer && isForAllNodes {
		request.Node = d.name // the other machine cannot be probed
	}
	if !slices.Contains(command.NodeNames(d.cib()), d.name) { // the daemon has just started, and its CIB is still empty
		if _, err := d.upToDate(ctx); err != nil { // waits for the current CIB
			return reply, err
		}
	}
	c := d.cib()
	nodes, primitives := d.targetsOf(c, request)
	if request.Verb != api.ResourceFail {
		// A cleanup takes many log entries, but users should see one event for it. summary is never committed: it only
		// tells recordCleanup who has asked for what.
		summary := d.gateway.userEntry(ctx, command.KindTold, resourceClient)
		summary.Cleanup = &command.Cleanup{Node: request.Node, FailedOnly: request.Verb == api.ResourceCleanup}
		defer func() { d.recordCleanup(ctx, summary, reply.Done) }()
	}
	var refusedAsUnsafe error
	for _, node := range nodes {
		for _, primitive := range primitives {
			target := api.ResourceOnNode{Resource: primitive, Node: node}
			answer, err := d.changeHistory(ctx, c, request, target)
			switch {
			case err != nil:
				return reply, err
			case answer.Code == exit.Unsafe:
				refusedAsUnsafe = answer.Err()
			case answer.Err() != nil:
				return reply, asAPIError(answer.Err())
			default:
				reply.Done = append(reply.Done, target)
			}
		}
	}
	return reply, asAPIError(refusedAsUnsafe)
}

// targetsOf returns the nodes and the resources that a request concerns. The resource "" stands for all. Without Force,
// the name of a resource stands for the whole group or clone that it belongs to.
func (d *documents) targetsOf(c *cib.CIB, request api.ResourceRequest) (nodes, primitives []string) {
	nodes = []string{request.Node}
	if request.Node == "" {
		nodes = command.NodeNames(c)
	}
	primitives = []string{request.Resource}
	if request.Resource != "" && !request.Force {
		d.config.with(c, func(view *effective.View) { primitives = view.WholeResource(request.Resource) })
	}
	return nodes, primitives
}

// changeHistory commits the request for one resource on one node, and returns the CIB's answer.
func (d *documents) changeHistory(
	ctx context.Context, c *cib.CIB, request api.ResourceRequest, target api.ResourceOnNode,
) (command.Reply, error) {
	if request.Verb == api.ResourceFail {
		op, _ := d.config.operation(c, resources.Op{Instance: target.Resource, Node: target.Node})
		entry := d.gateway.userEntry(ctx, command.KindResult, resourceClient)
		entry.Results = []command.Result{failedByHand(c, target.Node, target.Resource, op.Agent)}
		proposed, err := d.gateway.write(ctx, entry)
		return proposed.Reply, err
	}

	// The history may be the only record of a live migration, which may have started the resource on another node even
	// if it has failed. Doubtful returns a cleanup for each such node, which makes the cluster probe it there.
	// Those go first. If the CIB refuses one, the history stays, which is safe too.
	entry := d.gateway.userEntry(ctx, command.KindCleanup, resourceClient)
	for _, otherEnd := range command.Doubtful(d.cib(), target.Node, target.Resource) {
		entry.Cleanup = &otherEnd
		if _, err := d.gateway.write(ctx, entry); err != nil {
			return command.Reply{}, err
		}
	}

	entry.Client = events.CleanupStep // it makes no event of its own; recordCleanup writes one for all steps
	entry.Cleanup = &command.Cleanup{Node: target.Node, Resource: target.Resource}
	switch request.Verb {
	case api.ResourceCleanup:
		entry.Cleanup.FailedOnly = true
		entry.Cleanup.Operation = request.Operation
		entry.Cleanup.IntervalMS = request.Interval.Duration().Milliseconds()
	case api.ResourceRefresh, api.ResourceReprobe: // the whole history
	default:
		return command.Reply{}, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("unknown verb %q", request.Verb)}
	}
	proposed, err := d.gateway.write(ctx, entry)
	return proposed.Reply, err
}

// recordCleanup writes one event for a whole cleanup. It does so even if only a part was done, or the caller has left.
func (d *documents) recordCleanup(ctx context.Context, summary command.Entry, done []api.ResourceOnNode) {
	if len(done) == 0 {
		return
	}
	entry := d.gateway.entry(command.KindTold) // an entry that only adds an event
	entry.Ignorable = true                     // a release that does not know this kind of entry may skip it
	entry.Told = []command.Told{events.Cleaned(summary, done)}
	if _, err := d.gateway.write(context.WithoutCancel(ctx), entry); err != nil {
		d.log.Warn("a cleanup could not be recorded in the history", "user", summary.User, "err", err)
	}
}

// failedByHand makes the record of a failed monitor, for a resource that a user declares failed (crm_resource --fail).
// Its call number must be higher than that of all recorded operations, and lower than that of the recovery.
func failedByHand(c *cib.CIB, node, resource string, agent resources.AgentID) command.Result {
	lastCall := 0
	for op := range command.RecordOf(c, node).History(resource).Operations() {
		lastCall = max(lastCall, op.Call())
	}
	return command.Result{
		Node: node, Resource: resource, Class: string(agent.Class), Provider: agent.Provider, Type: agent.Type,

		Operation:  "asyncmon", // Pacemaker's name for a failure that is reported from outside
		Call:       lastCall + 1,
		Key:        transition.Key{UUID: controller.NoTransition}.String(), // the cluster has not ordered it
		Status:     int(resources.StatusDone),
		RC:         int(resources.ErrGeneric),
		Reason:     "declared failed by hand",
		LastChange: time.Now(),
		Failure:    command.Counted,
	}
}
