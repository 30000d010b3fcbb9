package node

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"systole/crm/control/controller"
	"systole/resources/executor"
)

// This file lets a DC ask a node which operations it is still running, for example on a former DC's orders, before it plans.

const pathUnfinished = "/rpc/unfinished"

// unfinishedTimeout is the request's timeout. It is short, because the DC cannot plan meanwhile. Without an answer, it probes.
const unfinishedTimeout = time.Second

// inquirer sends that request for the DC, and answers it on each node.
type inquirer struct {
	name string
	log  *slog.Logger
	rpc  caller
	exec *executor.Executor
}

func (q inquirer) ask(ctx context.Context, i controller.Inquire) controller.Answered {
	ctx, cancel := context.WithTimeout(ctx, unfinishedTimeout)
	defer cancel()
	a := controller.Answered{Inquire: i}
	var err error
	if i.Node == q.name {
		a.Unfinished, err = q.here(ctx)
	} else {
		err = q.rpc.call(ctx, i.Node, pathUnfinished, struct{}{}, &a.Unfinished)
	}
	if err != nil {
		q.log.Debug("a node has not reported its running operations", "node", i.Node, "err", err)
	}
	return a
}

func (q inquirer) answer(r *http.Request, _ struct{}) (int, any) {
	all, err := q.here(r.Context())
	if err != nil {
		return http.StatusPreconditionFailed, refusalOf(err)
	}
	return http.StatusOK, all
}

// here returns the operations that still run on this node, once the results of all others are in the log.
func (q inquirer) here(ctx context.Context) (all []controller.Unfinished, _ error) {
	orders, err := q.exec.Unfinished(ctx)
	if err != nil {
		return nil, err
	}
	for _, o := range orders {
		all = append(all, controller.Unfinished{Key: o.Key, Instance: o.Op.Instance, Action: o.Op.Action, Timeout: o.StartDelay + o.Op.Timeout,
			Source: o.Op.Meta["migrate_source"], Target: o.Op.Meta["migrate_target"]})
	}
	return all, q.exec.Delivered(ctx)
}
