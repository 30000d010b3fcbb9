package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/crm/lease"
	"systole/crm/transport"
	"systole/resources"
	"systole/resources/executor"
)

// This file accepts the orders of the DC, or refuses them.

// orderMessage is one order of the DC to a node (POST /rpc/orders).
type orderMessage struct {
	DC          string        `json:"dc"`
	Term        uint64        `json:"term"`
	Transition  int           `json:"transition"`
	Action      int           `json:"action"`
	Key         string        `json:"key"`
	Op          resources.Op  `json:"op"`
	StopTimeout time.Duration `json:"stop_timeout_ns,omitempty"`
	StartDelay  time.Duration `json:"start_delay_ns,omitempty"`
	// Shutdown asks the node to leave; there is no operation then.
	Shutdown bool `json:"shutdown,omitempty"`
	// Incarnation is the run of the node's daemon that the order is for; 0 if unknown. An order that was still
	// on its way when the node was fenced must not be carried out by the next run.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Beat is the newest beat of the node that the DC had when it sent the order. The order is valid as long as the
	// lease that this beat asked for. It is 0 in the DC's orders to itself.
	Beat uint64 `json:"beat,omitempty"`
}

// takeOrders answers POST /rpc/orders.
func (n *Node) takeOrders(w http.ResponseWriter, r *http.Request) {
	messages, err := api.Decode[[]orderMessage](http.MaxBytesReader(w, r.Body, maxMessage))
	if fromTheDC(w, r, err, messages...) {
		answer(w, http.StatusOK, n.acceptAll(r.Context(), messages))
	}
}

// takeOrder answers POST /rpc/order, with which a DC of an older release sends one order.
func (n *Node) takeOrder(w http.ResponseWriter, r *http.Request) {
	m, err := api.Decode[orderMessage](http.MaxBytesReader(w, r.Body, maxMessage))
	if !fromTheDC(w, r, err, m) {
		return
	}
	switch refused := n.accept(r.Context(), m); {
	case refused == nil:
		answer(w, http.StatusOK, n.load())
	case refused.Term > 0:
		answer(w, http.StatusConflict, refused)
	default:
		answer(w, http.StatusPreconditionFailed, refused)
	}
}

// fromTheDC says whether a request could be read and all its orders come from the node in whose name they are. Otherwise it answers.
func fromTheDC(w http.ResponseWriter, r *http.Request, err error, messages ...orderMessage) bool {
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return false
	}
	peer := transport.RequestPeer(r)
	for _, m := range messages {
		if m.DC != peer {
			http.Error(w, "an order in the name of "+m.DC+" came from "+peer, http.StatusForbidden)
			return false
		}
	}
	return true
}

// accept hands an order to this node's executor, or refuses it.
func (n *Node) accept(ctx context.Context, m orderMessage) *refusal {
	if m.Incarnation != 0 && m.Incarnation != n.incarnation {
		return &refusal{Reason: fmt.Sprintf("the order is for an earlier start of systoled (%d) on %s; it has been restarted since (%d)", m.Incarnation, n.cfg.Name, n.incarnation)}
	}
	if err := n.right.Order(m.DC, m.Term, m.Beat); err != nil && !(n.cfg.rules.endless && errors.Is(err, lease.ErrStale)) {
		if old, ok := errors.AsType[lease.OldTermError](err); ok {
			return &refusal{Reason: err.Error(), Term: old.Acknowledged}
		}
		return &refusal{Reason: err.Error(), Later: true}
	}
	if m.Shutdown {
		n.departure.shutdownOrdered()
		return nil
	}
	if n.cfg.Witness && !forWitness(m.Op) {
		return &refusal{Reason: fmt.Sprintf("%s is a witness: it runs no resources", n.cfg.Name)}
	}
	if m.Op.Action == resources.ActionCancel && m.Op.Meta["operation"] == "" {
		m.Op.Meta["operation"] = string(resources.ActionMonitor)
	}
	if refused := n.unprepared(m.Op); refused != nil {
		return refused
	}
	n.agentRules.ask(m.Op.Agent, true)
	if m.Op.Action == resources.ActionReloadAgent && n.agentRules.of(ctx, m.Op.Agent).reload == resources.ActionReload {
		m.Op.Action = resources.ActionReload
	}
	return refusalOf(n.exec.Execute(ctx, executor.Order{Op: m.Op, Key: m.Key, Own: n.configured.own(n.CIB(), m.Op), StopTimeout: m.StopTimeout, StartDelay: m.StartDelay}))
}

// forWitness says whether a witness carries out an operation: it may still have resources from before it became one, which
// must be monitored until they have left. It starts nothing and is not probed.
func forWitness(op resources.Op) bool {
	switch op.Action {
	case resources.ActionStop, resources.ActionDemote, resources.ActionMigrateTo, resources.ActionNotify, resources.ActionCancel:
		return true
	}
	return op.Action == resources.ActionMonitor && op.Interval > 0
}

// unprepared refuses an operation if the cluster does not yet know something that it must know before the operation begins.
func (n *Node) unprepared(op resources.Op) *refusal {
	if !n.watchdogTold() {
		return &refusal{Reason: "the cluster has not yet recorded that this machine's watchdog has changed", Later: true}
	}
	if !n.stopIsCovered(op) {
		return &refusal{Reason: "the DC has not yet recorded how long the stop of this resource may take", Later: true}
	}
	return nil
}

// refusalOf turns an error of the executor into a refusal.
func refusalOf(err error) *refusal {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, executor.ErrLease), errors.Is(err, executor.ErrBusy), errors.Is(err, executor.ErrStopping):
		return &refusal{Reason: err.Error(), Later: true}
	}
	return &refusal{Reason: err.Error()}
}

// sleep waits for d. It returns false if ctx ended before.
func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}
