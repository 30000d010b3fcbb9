package standby

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"systole/agents/support/footprint"
	"systole/crm/readiness"
)

// This file checks the machine that has a virtual IP for the faults that only clients from outside would meet.

// routeMakers are the agents that may add or remove a default route as part of a service.
var routeMakers = []string{"Route", "notify", "script"}

// hasRoute reports whether this node has a default route for an address, with a router that answers.
func (c *Checker) hasRoute(ctx context.Context, address netip.Addr) bool {
	return footprint.HasDefaultRoute(address) && (c.cfg.SilentGateways == nil || !c.cfg.SilentGateways(ctx, address))
}

// lacksRoute reports whether this node has no such route, although some node has had one for the address.
func (h *localAddress) lacksRoute(ctx context.Context) bool {
	if h.hasRoute(ctx, h.Address.Address) {
		h.remember(func(past *addressHistory) { past.Routed = true })
		return false
	}
	answersClients := slices.ContainsFunc(h.ports, func(p readiness.Port) bool { return p.Listens || !p.AnswersBypass })
	return answersClients && h.recall().Routed && !h.layout().makesRoutes
}

// inspectHost updates h.host. While it is unproven, it watches for real clients.
func (h *localAddress) inspectHost(ctx context.Context) {
	standbyHasRoute := slices.ContainsFunc(slices.Collect(maps.Values(h.standbys)), func(s standbyState) bool { return s.routed })
	past := h.remember(func(past *addressHistory) {
		past.Routed = past.Routed || standbyHasRoute
		if h.Prober != "" { // its probes show a closed port themselves
			delete(past.Closed, h.Node)
		}
	})
	now := readiness.Host{LacksRoute: h.lacksRoute(ctx), StandbyHasRoute: standbyHasRoute, ClosedPorts: past.Closed[h.Node]}
	if isSameFault := now.IsUnproven() && now.LacksRoute == h.host.LacksRoute; isSameFault {
		now.HasClients = h.host.HasClients
	}
	if now.IsUnproven() {
		now.HasClients = slices.ContainsFunc(h.ports, func(p readiness.Port) bool { return p.Certainty >= readiness.Likely && h.hasClients(ctx, p) })
	}
	if isMeant := now.LacksRoute && now.HasClients && h.Standbys != nil && !standbyHasRoute; isMeant { // no node has one, and clients are served
		h.remember(func(past *addressHistory) { past.Routed = false })
	}
	h.host = now
}
