package node

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"systole/crm/control/controller"
	"systole/resources/executor"
)

// This file lets the DC (the node that is elected to coordinate the cluster) ask a node which operations it is still
// running, before the DC makes a plan. A former DC may have ordered them, and their results are not in the log yet.

const pathUnfinished = "/rpc/unfinished"

// unfinishedTimeout is short, because the DC cannot plan meanwhile. Without an answer, it probes the node's resources.
const unfinishedTimeout = time.Second

// inquirer sends that request for the DC, and answers it on each node.
type inquirer struct {
	name string
	log  *slog.Logger
	rpc  caller
	exec *executor.Executor
}

// ask puts the question to a node, which may be this one. A failed request is only logged.
func (q inquirer) ask(ctx context.Context, question controller.Inquire) controller.Answered {
	ctx, cancel := context.WithTimeout(ctx, unfinishedTimeout)
	defer cancel()
	answer := controller.Answered{Inquire: question}
	var err error
	if question.Node == q.name {
		answer.Unfinished, err = q.unfinishedHere(ctx)
	} else {
		err = q.rpc.call(ctx, question.Node, pathUnfinished, struct{}{}, &answer.Unfinished)
	}
	if err != nil {
		q.log.Debug("a node has not reported its running operations", "node", question.Node, "err", err)
	}
	return answer
}

// answer answers POST /rpc/unfinished.
func (q inquirer) answer(r *http.Request, _ struct{}) (int, any) {
	unfinished, err := q.unfinishedHere(r.Context())
	if err != nil {
		return http.StatusPreconditionFailed, refusalOf(err)
	}
	return http.StatusOK, unfinished
}

// unfinishedHere returns the operations that still run on this node, once the results of all others are in the log.
func (q inquirer) unfinishedHere(ctx context.Context) (unfinished []controller.Unfinished, _ error) {
	orders, err := q.exec.Unfinished(ctx)
	if err != nil {
		return nil, err
	}
	for _, order := range orders {
		unfinished = append(unfinished, controller.Unfinished{
			Key:      order.Key,
			Instance: order.Op.Instance,
			Action:   order.Op.Action,
			Timeout:  order.StartDelay + order.Op.Timeout,
			Source:   order.Op.Meta["migrate_source"],
			Target:   order.Op.Meta["migrate_target"],
		})
	}
	return unfinished, q.exec.Delivered(ctx)
}
