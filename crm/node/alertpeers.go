package node

import (
	"context"
	"net/http"

	"systole/crm/consensus/store"
	"systole/crm/service/alerts"
)

// This file carries the two requests that the alerts of different nodes send each other (crm/service/alerts/DESIGN.md).
// Nodes exchange their ledgers, which say what has been delivered, so that no alert is sent twice. And a node that
// cannot deliver a message asks another to relay it.

const (
	pathAlertLedger = "/rpc/alert-ledger"
	pathAlertRelay  = "/rpc/alert-relay"
)

// alertPeers implements alerts.Peers.
type alertPeers struct {
	name    string
	servers func() []store.Server
	rpc     caller
}

func (p alertPeers) Names() (others []string) {
	for _, s := range p.servers() {
		if s.Node != p.name {
			others = append(others, s.Node)
		}
	}
	return others
}

func (p alertPeers) Exchange(ctx context.Context, node string, own alerts.Ledger) (theirs alerts.Ledger, err error) {
	err = p.rpc.call(ctx, node, pathAlertLedger, own, &theirs)
	return theirs, err
}

func (p alertPeers) Relay(ctx context.Context, node string, m alerts.Message) (a alerts.Attempt, err error) {
	err = p.rpc.call(ctx, node, pathAlertRelay, m, &a)
	return a, err
}

// routeAlerts adds the handlers that answer Exchange and Relay.
func (n *Node) routeAlerts(mux *http.ServeMux) {
	if n.alerts == nil {
		return
	}
	mux.Handle("POST "+pathAlertLedger, handle(func(_ *http.Request, theirs alerts.Ledger) (int, any) {
		return http.StatusOK, n.alerts.MergeLedger(theirs)
	}))
	mux.Handle("POST "+pathAlertRelay, handle(func(r *http.Request, m alerts.Message) (int, any) {
		return http.StatusOK, n.alerts.DeliverForPeer(r.Context(), m)
	}))
}
