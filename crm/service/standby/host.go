package standby

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"systole/agents/support/footprint"
	"systole/crm/readiness"
)

// This file checks the machine that has a virtual IP for the faults that only clients from outside would meet: a
// missing default route, and a firewall that was closed when the machine was a standby. No probe shows these, so each
// counts as an outage until a real client is seen.

// routeMakers are the agents that may add or remove a default route as part of a service.
var routeMakers = []string{"Route", "notify", "script"}

// hasRoute reports whether this node has a default route for an address, with a router that answers.
func (c *Checker) hasRoute(ctx context.Context, address netip.Addr) bool {
	if !footprint.HasDefaultRoute(address) {
		return false
	}
	return c.cfg.SilentGateways == nil || !c.cfg.SilentGateways(ctx, address)
}

// checkRoute records in the history if this node has such a route. It reports the route as lacking if the node needs
// one to answer clients, and some node has had one for the address.
func (h *localAddress) checkRoute(ctx context.Context) (isLacking bool) {
	if h.hasRoute(ctx, h.Address.Address) {
		h.remember(func(past *addressHistory) { past.Routed = true })
		return false
	}
	answersClients := slices.ContainsFunc(h.ports, func(p readiness.Port) bool { return p.Listens || !p.AnswersBypass })
	return answersClients && h.recall().Routed && !h.layout().makesRoutes
}

// inspectHost updates h.host. If the machine has one of the faults, it watches for real clients.
func (h *localAddress) inspectHost(ctx context.Context) {
	standbyHasRoute := slices.ContainsFunc(slices.Collect(maps.Values(h.standbys)), func(s standbyState) bool { return s.routed })
	past := h.remember(func(past *addressHistory) {
		past.Routed = past.Routed || standbyHasRoute
		if h.Prober != "" { // another node probes this one, and would find a closed port itself
			delete(past.Closed, h.Node)
		}
	})
	lacksRoute := h.checkRoute(ctx)
	now := readiness.Host{LacksRoute: lacksRoute, StandbyHasRoute: standbyHasRoute, ClosedPorts: past.Closed[h.Node]}
	if isSameFault := now.IsUnproven() && now.LacksRoute == h.host.LacksRoute; isSameFault {
		now.HasClients = h.host.HasClients
	}
	if now.IsUnproven() {
		now.HasClients = slices.ContainsFunc(h.ports, func(p readiness.Port) bool { return p.Certainty >= readiness.Likely && h.hasClients(ctx, p) })
	}
	// If no node has a route and clients are served all the same, the route was removed on purpose.
	noNodeHasRoute := now.LacksRoute && h.Standbys != nil && !standbyHasRoute
	if noNodeHasRoute && now.HasClients {
		h.remember(func(past *addressHistory) { past.Routed = false })
	}
	h.host = now
}
