package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
	"systole/crm/status"
	"systole/crm/transition"
	"systole/resources"
	"systole/resources/executor"
)

// This file answers the API's requests about resources: cleanup, refresh, declaring a failure, and operations by hand.

func (b backend) Resource(ctx context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	c := b.n.CIB()
	nodes := []string{r.Node}
	if r.Node == "" {
		nodes = command.NodeNames(c)
	}
	targets := []string{r.Resource}
	if r.Resource != "" && !r.Force {
		b.n.configured.with(c, func(v *effective.View) { targets = wholeResource(v, r.Resource) })
	}
	var reply api.ResourceReply
	var refused error
	for _, node := range nodes {
		for _, target := range targets {
			e := b.n.gateway.userEntry(ctx, command.KindCleanup, "crm_resource")
			if r.Verb != api.ResourceFail {
				for _, first := range controller.Doubtful(b.n.CIB(), node, target) {
					e.Cleanup = &first
					if _, err := b.n.gateway.write(ctx, e); err != nil { // a reply that refuses it leaves that history, which is safe too
						return reply, err
					}
				}
			}
			switch r.Verb {
			case api.ResourceCleanup:
				e.Cleanup = &command.Cleanup{Node: node, Resource: target, Operation: r.Operation,
					IntervalMS: r.Interval.Duration().Milliseconds(), FailedOnly: true}
			case api.ResourceRefresh, api.ResourceReprobe:
				e.Cleanup = &command.Cleanup{Node: node, Resource: target}
			case api.ResourceFail:
				op, _ := b.n.configured.operation(c, resources.Op{Instance: target, Node: node})
				e = b.n.gateway.userEntry(ctx, command.KindResult, "crm_resource")
				e.Results = []command.Result{failedByHand(c, node, target, op.Agent)}
			default:
				return reply, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("verb %q is unknown", r.Verb)}
			}
			p, err := b.n.gateway.write(ctx, e)
			if err != nil {
				return reply, err
			}
			if p.Reply.Code == exit.Unsafe { // go on with the other resources
				refused = p.Reply.Err()
				continue
			}
			if err := p.Reply.Err(); err != nil {
				return reply, failed(err)
			}
			reply.Done = append(reply.Done, api.ResourceOnNode{Resource: target, Node: node})
		}
	}
	return reply, failed(refused)
}

// wholeResource lists all primitives of the group or clone that a resource is or belongs to. People who clean up
// a resource mean all of these.
func wholeResource(v *effective.View, id string) (out []string) {
	named, ok := v.Resource(id)
	if !ok {
		return []string{status.BaseName(id)}
	}
	for _, r := range v.Resources() {
		if r.Kind == model.Primitive && r.Outermost() == named.Outermost() {
			out = append(out, r.ID)
		}
	}
	return out
}

// failedByHand makes the record of a failed monitor, because somebody declares that the resource has failed
// (crm_resource --fail). Its number must be higher than that of all recorded operations, and lower than that of the
// recovery.
func failedByHand(c *cib.CIB, node, resource string, agent resources.AgentID) command.Result {
	return command.Result{Node: node, Call: 1 + lastCall(c, node, resource), Resource: resource, Operation: "asyncmon", RC: int(resources.ErrGeneric),
		Class: string(agent.Class), Provider: agent.Provider, Type: agent.Type,
		Status: int(resources.StatusDone), Reason: "declared failed by hand", LastChange: time.Now(), Failure: command.Counted,
		Key: transition.Key{UUID: controller.NoTransition}.String()}
}

// lastCall returns the highest call id in a resource's history on a node.
func lastCall(c *cib.CIB, node, resource string) (last int) {
	for op := range command.RecordOf(c, node).History(resource).Operations() {
		last = max(last, op.Call())
	}
	return last
}

func (b backend) Force(ctx context.Context, r api.ForceRequest) (api.ForceReply, error) {
	op := resources.Op{Resource: "force", Instance: "force", Action: resources.Action(r.Action), Params: r.Params,
		Timeout: r.Timeout.Duration(), CheckLevel: r.Level, Node: b.n.cfg.Name, Meta: map[string]string{}}
	if r.Resource != "" {
		var ok bool
		op.Instance = r.Resource
		if op, ok = b.n.configured.operation(b.n.CIB(), op); !ok {
			return api.ForceReply{}, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("resource %s is not a primitive of this cluster", r.Resource)}
		}
		maps.Copy(op.Params, r.Params)
		op.Timeout = cmp.Or(r.Timeout.Duration(), op.Timeout)
		op.CheckLevel = cmp.Or(r.Level, effective.Number(op.Params["OCF_CHECK_LEVEL"]))
	} else {
		id, err := agentID(r.Agent)
		if err != nil {
			return api.ForceReply{}, err
		}
		op.Agent = id
	}
	if _, err := b.n.cfg.Lookup(op.Agent); err != nil {
		return api.ForceReply{}, &api.Error{Code: api.CodeNoSuch, Message: err.Error()}
	}
	res, err := b.n.try(ctx, op)
	if err != nil {
		return api.ForceReply{}, &api.Error{Code: api.CodeTemporary, Message: fmt.Sprintf("%s of %s on %s: %v", op.Action, op.Instance, op.Node, err)}
	}
	return api.ForceReply{Code: int(res.Code), Status: int(res.Status), Reason: res.Reason, Output: res.Output}, nil
}

// try runs an operation that a person asked for. The same rules apply as for an order of the DC: it waits for its turn, needs a
// lease, and begins only when the DC knows how long the stop of the resource may take.
func (n *Node) try(ctx context.Context, op resources.Op) (resources.Result, error) {
	covered, cancel := context.WithTimeout(ctx, orderPatience)
	defer cancel()
	for !n.stopIsCovered(op) {
		if !sleep(covered, orderRetry) {
			return resources.Result{}, errors.New("the DC has not recorded how long the stop of this resource may take")
		}
	}
	c := n.CIB()
	return n.exec.Try(ctx, executor.Order{Op: op, Own: n.configured.own(c, op), StopTimeout: n.configured.stopTimeout(c, op)})
}

func (b backend) TransitionGraph(ctx context.Context) ([]byte, error) {
	return ask(ctx, b.n.gateway, func() ([]byte, error) {
		g := b.n.Controller().Graph
		if g == nil {
			return nil, &api.Error{Code: api.CodeNoSuch, Message: "no transition is running"}
		}
		var out bytes.Buffer
		if err := transition.WriteXML(&out, g); err != nil {
			return nil, err
		}
		return out.Bytes(), nil
	}, func(ctx context.Context, dc *api.Client) ([]byte, error) { return dc.TransitionGraph(ctx) })
}
