package standby

import (
	"context"
	"errors"
	"net/http"

	"systole/crm/api"
	"systole/crm/view/readiness"
	"systole/resources"
)

// This file verifies a failed validation by repeating it on the active node. The validate-all of some agents fails even
// where their resource runs well, as that of ocf:heartbeat:nginx does with Debian's configuration.

// ControlPath is where [Checker.ControlHandler] is mounted.
const ControlPath = PeerPath + "/control"

// compareWithActive returns the fault f, which another vendor's agent has found, unless the active node gets the same exit code.
func (in *inspector) compareWithActive(ctx context.Context, f readiness.Finding, d readiness.Task, code resources.Code) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, quietTimeout+d.Op.Timeout)
	defer cancel()
	var there resources.Code
	if err := api.AskNode(ctx, in.Peers, d.Peer, ControlPath, api.MaxBody, f.Resource, &there); err != nil {
		return f.With(readiness.Unanswered, "its agent's complaint ("+f.Detail+") cannot be verified: "+err.Error())
	}
	if there == code {
		return f.With(readiness.NotChecked, "its agent also complains on "+d.Peer+", where it runs ("+f.Detail+")")
	}
	return f
}

// ControlHandler validates a resource that runs here, for another daemon.
func (c *Checker) ControlHandler() http.Handler { return api.Endpoint(api.MaxBody, c.control) }

func (c *Checker) control(ctx context.Context, resource string) (code resources.Code, err error) {
	in := c.newInspector()
	op, runs := in.cluster.ControlValidation(resource, in.Node)
	if !runs {
		return 0, errors.New("the cluster does not manage it on " + in.Node + " now")
	}
	ctx, cancel := context.WithTimeout(ctx, quietTimeout+op.Timeout)
	defer cancel()
	validate := func(ctx context.Context) { code = in.validateWithTimeout(ctx, op).Code }
	if !in.Gate.whenQuiet(ctx, op.Agent, validate) {
		return 0, errors.New(in.Node + " is busy with other operations")
	}
	return code, nil
}
