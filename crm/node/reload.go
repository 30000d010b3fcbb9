package node

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/redact"
	"systole/crm/consensus/command"
	"systole/resources"
)

// This file makes a running service read its configuration again ("crm resource reload"). The request goes straight to
// the node that runs the service. The scheduler takes no part, and the cluster's state does not change.

const pathReload = "/rpc/reload"

// reloadQueueTime is how long a reload on another node may wait for the operations that are ahead of it there.
const reloadQueueTime = 2 * time.Minute

// Resource implements apiserver.Backend. It handles a reload, and leaves the other verbs to resource.go.
func (b backend) Resource(ctx context.Context, request api.ResourceRequest) (api.ResourceReply, error) {
	if request.Verb != api.ResourceReload {
		return b.documents.Resource(ctx, request)
	}
	thisNode := b.intake.name
	target := api.ResourceOnNode{Resource: request.Resource, Node: cmp.Or(request.Node, thisNode)}
	slowRequests := b.fences.peers // a reload may take minutes, so it shares the HTTP client that fencing uses
	if err := b.intake.reloadOn(ctx, slowRequests, target); err != nil {
		return api.ResourceReply{}, err
	}
	return api.ResourceReply{Done: []api.ResourceOnNode{target}}, nil
}

// reloadAnswer is a node's answer to POST /rpc/reload.
type reloadAnswer struct {
	Error *api.Error `json:"error,omitempty"`
}

// reloadOn reloads a resource on any node.
func (in *intake) reloadOn(ctx context.Context, peers caller, target api.ResourceOnNode) *api.Error {
	if target.Node == in.name {
		return in.reloadHere(ctx, target.Resource)
	}
	if !slices.Contains(command.NodeNames(in.cib()), target.Node) {
		return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("there is no node %q", target.Node)}
	}
	op, _ := in.reloadOp(target.Resource) // only for its timeout; the other node reports an unknown resource
	ctx, cancel := context.WithTimeout(ctx, op.Timeout+reloadQueueTime)
	defer cancel()
	var answer reloadAnswer
	if err := peers.call(ctx, target.Node, pathReload, target, &answer); err != nil {
		return &api.Error{Code: api.CodeTemporary, Message: err.Error()}
	}
	return answer.Error
}

// takeReload answers POST /rpc/reload.
func (in *intake) takeReload(r *http.Request, target api.ResourceOnNode) (int, any) {
	return http.StatusOK, reloadAnswer{in.reloadHere(r.Context(), target.Resource)}
}

// reloadOp returns the configured reload of an instance. Few configurations give the reload a timeout, so it gets at
// least that of the start.
func (in *intake) reloadOp(instance string) (_ resources.Op, isConfigured bool) {
	c := in.cib()
	configured := func(action resources.Action) (resources.Op, bool) {
		return in.config.operation(c, resources.Op{Instance: instance, Node: in.name, Action: action})
	}
	start, _ := configured(resources.ActionStart)
	reload, isConfigured := configured(resources.ActionReload)
	reload.Timeout = max(reload.Timeout, start.Timeout)
	return reload, isConfigured
}

// reloadHere reloads a resource on this node.
func (in *intake) reloadHere(ctx context.Context, instance string) *api.Error {
	op, isConfigured := in.reloadOp(instance)
	if !isConfigured {
		message := fmt.Sprintf("resource %q is not a primitive in this cluster", instance)
		return &api.Error{Code: api.CodeNoSuch, Message: message}
	}
	unsupported := &api.Error{Code: int(exit.Unimplemented), Message: fmt.Sprintf("%s has no reload action", op.Agent)}
	if in.lacksReload(ctx, op.Agent) {
		return unsupported
	}
	result, err := in.exec.Reload(ctx, instance, op.Timeout)
	if err != nil {
		return &api.Error{Code: api.CodeTemporary, Message: err.Error()}
	}
	secrets := redact.Among(op.Params, in.paramCache.of(ctx, op.Agent).Private())
	result = redact.Result(result, secrets)
	reason := cmp.Or(result.Reason, fmt.Sprintf("the agent exited with status %d", result.Code))
	switch {
	case result.Status == resources.StatusDone && result.Code.Plain() == resources.OK:
		in.log.Info("reloaded a resource on request", "rsc", instance)
		return nil
	case result.Status == resources.StatusTimeout:
		return &api.Error{Code: int(exit.Timeout), Message: reason}
	case result.Code == resources.ErrUnimplemented:
		return unsupported
	case result.Code == resources.NotRunning:
		return &api.Error{Code: int(exit.NotRunning), Message: reason}
	}
	return &api.Error{Code: api.CodeError, Message: reason}
}

// lacksReload reports whether an agent is known to have no reload. An OCF agent is asked beforehand, because it may
// answer anything to an action that its metadata does not advertise.
func (in *intake) lacksReload(ctx context.Context, id resources.AgentID) bool {
	switch id.Class {
	case resources.ClassStonith: // a fence device
		return true
	case resources.ClassOCF:
		metadata, err := readMetadata(ctx, in.lookup, id)
		return err == nil && !metadata.Offers(string(resources.ActionReload))
	}
	return false
}
