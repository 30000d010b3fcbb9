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

// This file has a running service read its configuration again (crm resource reload). The DC takes no part, and the CIB does not change.

const pathReload = "/rpc/reload"

// reloadQueueTime is how long another node may take, beyond the reload's own timeout, for the operations that are ahead of it.
const reloadQueueTime = 2 * time.Minute

// Resource implements apiserver.Backend.
func (b backend) Resource(ctx context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	if r.Verb != api.ResourceReload {
		return b.documents.Resource(ctx, r)
	}
	target := api.ResourceOnNode{Resource: r.Resource, Node: cmp.Or(r.Node, b.intake.name)}
	if err := b.intake.reloadOn(ctx, b.fences.peers, target); err != nil {
		return api.ResourceReply{}, err
	}
	return api.ResourceReply{Done: []api.ResourceOnNode{target}}, nil
}

// reloadAnswer is a node's answer to POST /rpc/reload.
type reloadAnswer struct {
	Error *api.Error `json:"error,omitempty"`
}

// reloadOn reloads a primitive on any node.
func (in *intake) reloadOn(ctx context.Context, peers caller, target api.ResourceOnNode) *api.Error {
	if target.Node == in.name {
		return in.reload(ctx, target.Resource)
	}
	if !slices.Contains(command.NodeNames(in.cib()), target.Node) {
		return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("there is no node %q", target.Node)}
	}
	op, _ := in.reloadOp(target.Resource)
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
	return http.StatusOK, reloadAnswer{in.reload(r.Context(), target.Resource)}
}

// reloadOp is the configured reload of an instance. Few configurations give it a timeout, so it has at least that of the start.
func (in *intake) reloadOp(instance string) (resources.Op, bool) {
	c := in.cib()
	start, _ := in.config.operation(c, resources.Op{Instance: instance, Node: in.name, Action: resources.ActionStart})
	op, ok := in.config.operation(c, resources.Op{Instance: instance, Node: in.name, Action: resources.ActionReload})
	op.Timeout = max(op.Timeout, start.Timeout)
	return op, ok
}

// reload reloads a primitive on this node.
func (in *intake) reload(ctx context.Context, instance string) *api.Error {
	op, ok := in.reloadOp(instance)
	if !ok {
		return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("resource %q is not a primitive in this cluster", instance)}
	}
	unsupported := &api.Error{Code: int(exit.Unimplemented), Message: fmt.Sprintf("%s has no reload action", op.Agent)}
	if in.lacksReload(ctx, op.Agent) {
		return unsupported
	}
	res, err := in.exec.Reload(ctx, instance, op.Timeout)
	if err != nil {
		return &api.Error{Code: api.CodeTemporary, Message: err.Error()}
	}
	res = redact.Result(res, redact.Among(op.Params, in.paramCache.of(ctx, op.Agent).Private()))
	reason := cmp.Or(res.Reason, fmt.Sprintf("the agent exited with status %d", res.Code))
	switch {
	case res.Status == resources.StatusDone && res.Code.Plain() == resources.OK:
		in.log.Info("reloaded a resource on request", "rsc", instance)
		return nil
	case res.Status == resources.StatusTimeout:
		return &api.Error{Code: int(exit.Timeout), Message: reason}
	case res.Code == resources.ErrUnimplemented:
		return unsupported
	case res.Code == resources.NotRunning:
		return &api.Error{Code: int(exit.NotRunning), Message: reason}
	}
	return &api.Error{Code: api.CodeError, Message: reason}
}

// lacksReload reports whether an agent is known to have no reload. An OCF agent may answer anything to an action that it does not advertise.
func (in *intake) lacksReload(ctx context.Context, id resources.AgentID) bool {
	if id.Class != resources.ClassOCF {
		return id.Class == resources.ClassStonith
	}
	agent, err := in.lookup(id)
	if err != nil {
		return false
	}
	text, err := agent.MetaData(ctx)
	if err != nil {
		return false
	}
	m, err := resources.ParseMetadata(text)
	return err == nil && !m.Offers(string(resources.ActionReload))
}
