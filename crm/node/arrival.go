package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/resources"
	"systole/resources/executor"
)

// This file prepares the target of a live migration: it must know what is about to arrive, so that it can stop it later.

// arrivalMessage is sent by the source of a live migration to its target, before the migration begins (POST /rpc/arrival).
type arrivalMessage struct {
	Op          resources.Op  `json:"op"` // the migrate_to, with the parameters that the resource runs with
	StopTimeout time.Duration `json:"stop_timeout_ns,omitempty"`
}

const pathArrival = "/rpc/arrival"

// announce tells the target of a live migration what is about to arrive, and repeats that until the target has
// confirmed it. If it returns an error, the migration must not begin.
func (n *Node) announce(ctx context.Context, o executor.Order) error {
	target := o.Op.Meta["migrate_target"]
	if len(n.cfg.Fabric.Peer(target).Links) == 0 || n.cfg.rules.silent {
		return nil // no daemon runs there that could be told
	}
	m := arrivalMessage{Op: o.Op, StopTimeout: o.StopTimeout}
	attempt := func() error {
		ctx, cancel := context.WithTimeout(ctx, orderTimeout)
		defer cancel()
		return n.rpc.call(ctx, target, pathArrival, m, nil)
	}
	for giveUp := time.Now().Add(orderPatience); ; {
		err := attempt()
		if err == nil || errors.Is(err, errUnknownRequest) { // an older release does not know this request
			return nil
		}
		r, refused := errors.AsType[*refusal](err)
		if refused && !r.Later || time.Now().After(giveUp) || !sleep(ctx, orderRetry) {
			return fmt.Errorf("the live migration was not begun: %s has not confirmed it: %w", target, err)
		}
	}
}

// takeNote answers announce, on the target of the migration.
func (n *Node) takeNote(w http.ResponseWriter, r *http.Request) {
	m, err := api.Decode[arrivalMessage](http.MaxBytesReader(w, r.Body, maxMessage))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if target := m.Op.Meta["migrate_target"]; target != n.cfg.Name {
		http.Error(w, fmt.Sprintf("this node is %s, but the migration goes to %s", n.cfg.Name, target), http.StatusBadRequest)
		return
	}
	m.Op.Node = n.cfg.Name
	refused := n.unprepared(m.Op)
	if refused == nil {
		refused = refusalOf(n.exec.Expect(r.Context(), executor.Order{Op: m.Op, StopTimeout: m.StopTimeout}))
	}
	if refused != nil {
		answer(w, http.StatusPreconditionFailed, refused)
		return
	}
	answer(w, http.StatusOK, struct{}{})
}
