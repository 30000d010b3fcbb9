package standby

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/service/inspect"
	"systole/crm/view/lists"
)

// This file surveys the standbys of a virtual IP: what listens there, and whether their firewalls would admit the clients.

// surveyStandby probes a standby at its own address, on the ports that clients use here. It also hands it the history.
func (h *localAddress) surveyStandby(ctx context.Context, s readiness.Standby) pages.StandbySurvey {
	ctx, cancel := context.WithTimeout(ctx, visitTimeout)
	defer cancel()
	there, err := h.standbyPorts(ctx, s)
	survey := pages.StandbySurvey{Node: s.Node, Ports: there.Ports, Offer: there.Offer, Own: there.Own}
	if err == nil {
		var got tryResponse
		_, past, _ := h.watcher.snapshot()
		got, err = tryRoute.Ask(ctx, h.cfg.Peers, s.Node, tryRequest{Resource: h.Resource, History: &past})
		survey.HasRoute = got.Routed
	}
	if err == nil && !slices.ContainsFunc(there.Ports, readiness.StandbyObservation.IsClosed) {
		survey.Unsynced, err = h.checkSync(ctx, s)
	}
	if err != nil {
		return pages.StandbySurvey{Node: s.Node, Error: err.Error()}
	}
	return survey
}

// standbyPorts asks a standby what listens at the client ports, and probes those ports at the standby's own address.
func (h *localAddress) standbyPorts(ctx context.Context, s readiness.Standby) (standbyResponse, error) {
	req := standbyRequest{Resource: h.Resource, Config: clientConfig(h.Address), WantsOffer: s.Warm}
	req.Ports = lists.Filter(h.ports, func(p readiness.Port) bool {
		hasServed := p.Answered || p.Visited
		return p.Certainty == readiness.Declared || (p.Certainty == readiness.Likely && hasServed)
	})
	there, err := standbyRoute.Local(h.cfg.Node, h.describeStandby).Ask(ctx, h.cfg.Peers, s.Node, req)
	if err != nil || !there.Own.IsValid() {
		return there, err
	}
	var running sync.WaitGroup
	for i := range there.Ports {
		if o := &there.Ports[i]; !o.UDP || o.CoversOwn {
			running.Go(func() {
				if o.Reply = h.pacedProbe(ctx, h.Address, probeTarget{s.Node, there.Own, there.Limited}, o.Port); o.IsClosed() {
					o.OpenCommand, _ = openRoute.Ask(ctx, h.cfg.Peers, s.Node, o.Port) // the finding is valid without it
				}
			})
		}
	}
	running.Wait()
	return there, nil
}

// openCommand returns the command that opens a port in this node's firewall; "" if no known firewall is active.
func openCommand(ctx context.Context, p readiness.Port) (string, error) {
	return strings.Join(inspect.ActiveFirewall(ctx).OpenCommands([]string{p.Rule()}, netip.AddrPort{}), " && "), nil
}
