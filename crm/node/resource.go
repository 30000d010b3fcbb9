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

// This file answers the API's requests about resources: cleanup, refresh, and declaring a failure.

// Resource writes one log entry for each node and primitive that the request concerns.
func (d *documents) Resource(ctx context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	if r.Node == "" && d.mode().Scope != nil { // a two-node cluster has lost its peer, which therefore cannot be probed
		r.Node = d.name
	}
	if !slices.Contains(command.NodeNames(d.cib()), d.name) { // the daemon has just started, and its copy of the CIB is empty
		if _, err := d.upToDate(ctx); err != nil {
			return api.ResourceReply{}, err
		}
	}
	c := d.cib()
	nodes := []string{r.Node}
	if r.Node == "" {
		nodes = command.NodeNames(c)
	}
	targets := []string{r.Resource}
	if r.Resource != "" && !r.Force {
		d.config.with(c, func(v *effective.View) { targets = v.WholeResource(r.Resource) })
	}
	var reply api.ResourceReply
	var refused error
	if r.Verb != api.ResourceFail {
		asked := d.gateway.userEntry(ctx, command.KindTold, "crm_resource")
		asked.Cleanup = &command.Cleanup{Node: r.Node, FailedOnly: r.Verb == api.ResourceCleanup}
		defer func() { d.recordCleanup(ctx, asked, reply.Done) }()
	}
	for _, node := range nodes {
		for _, target := range targets {
			e := d.gateway.userEntry(ctx, command.KindCleanup, "crm_resource")
			if r.Verb != api.ResourceFail {
				// The history may be the only record of a live migration, so clean up the other end of the migration first.
				for _, first := range command.Doubtful(d.cib(), node, target) {
					e.Cleanup = &first
					if _, err := d.gateway.write(ctx, e); err != nil { // if the CIB refuses, that history stays, which is safe too
						return reply, err
					}
				}
			}
			e.Client = events.CleanupStep
			switch r.Verb {
			case api.ResourceCleanup:
				e.Cleanup = &command.Cleanup{Node: node, Resource: target, Operation: r.Operation,
					IntervalMS: r.Interval.Duration().Milliseconds(), FailedOnly: true}
			case api.ResourceRefresh, api.ResourceReprobe:
				e.Cleanup = &command.Cleanup{Node: node, Resource: target}
			case api.ResourceFail:
				op, _ := d.config.operation(c, resources.Op{Instance: target, Node: node})
				e = d.gateway.userEntry(ctx, command.KindResult, "crm_resource")
				e.Results = []command.Result{failedByHand(c, node, target, op.Agent)}
			default:
				return reply, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("unknown verb %q", r.Verb)}
			}
			p, err := d.gateway.write(ctx, e)
			if err != nil {
				return reply, err
			}
			if p.Reply.Code == exit.Unsafe { // go on with the other resources
				refused = p.Reply.Err()
				continue
			}
			if err := p.Reply.Err(); err != nil {
				return reply, asAPIError(err)
			}
			reply.Done = append(reply.Done, api.ResourceOnNode{Resource: target, Node: node})
		}
	}
	return reply, asAPIError(refused)
}

// recordCleanup writes the one event of a cleanup, also if only a part of it was done or the caller has not waited for its end.
func (d *documents) recordCleanup(ctx context.Context, asked command.Entry, done []api.ResourceOnNode) {
	if len(done) == 0 {
		return
	}
	e := d.gateway.entry(command.KindTold)
	e.Ignorable, e.Told = true, []command.Told{events.Cleaned(asked, done)}
	if _, err := d.gateway.write(context.WithoutCancel(ctx), e); err != nil {
		d.log.Warn("a cleanup could not be recorded in the history", "user", asked.User, "err", err)
	}
}

// failedByHand makes the record of a failed monitor, because somebody declares that the resource has failed (crm_resource
// --fail). Its number must be higher than that of all recorded operations, and lower than that of the recovery.
func failedByHand(c *cib.CIB, node, resource string, agent resources.AgentID) command.Result {
	last := 0
	for op := range command.RecordOf(c, node).History(resource).Operations() {
		last = max(last, op.Call())
	}
	return command.Result{Node: node, Call: last + 1, Resource: resource, Operation: "asyncmon", RC: int(resources.ErrGeneric),
		Class: string(agent.Class), Provider: agent.Provider, Type: agent.Type,
		Status: int(resources.StatusDone), Reason: "declared failed by hand", LastChange: time.Now(), Failure: command.Counted,
		Key: transition.Key{UUID: controller.NoTransition}.String()}
}
