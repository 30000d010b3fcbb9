package vip

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/support/netquery"
)

// This file tests whether this machine's default routes lead anywhere.

const (
	gatewayTimeout = time.Second
	// gatewayResultLasts lets all addresses of a round of checks share one request.
	gatewayResultLasts = 5 * time.Second
)

// Gateways probes the default routers, and remembers the last result for IPv4 and for IPv6.
// The zero value is ready, and safe for concurrent use.
type Gateways struct {
	mu     sync.Mutex
	byIsV6 map[bool]gatewayResult
}

type gatewayResult struct {
	areSilent bool
	at        time.Time
}

// AreSilent reports whether there are default routers for an address's family, and none answers ARP or neighbour discovery.
func (g *Gateways) AreSilent(ctx context.Context, address netip.Addr) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byIsV6 == nil {
		g.byIsV6 = map[bool]gatewayResult{}
	}
	if time.Since(g.byIsV6[address.Is6()].at) > gatewayResultLasts {
		g.byIsV6[address.Is6()] = gatewayResult{gatewaysAreSilent(ctx, address), time.Now()}
	}
	return g.byIsV6[address.Is6()].areSilent
}

// gatewaysAreSilent probes each default router. It returns true only if there is one, and every probe has timed out.
func gatewaysAreSilent(ctx context.Context, address netip.Addr) (silent bool) {
	routes, _ := mainTable(netquery.FamilyOf(address)).Defaults() // on an error, there is none
	for _, r := range routes {
		for _, hop := range r.Hops() {
			link, err := netlink.LinkByIndex(hop.Device)
			if err != nil || !hop.Gateway.IsValid() { // a route that cannot be probed may well work
				return false
			}
			asking, cancel := context.WithTimeout(ctx, gatewayTimeout)
			err = Resolve(asking, link.Attrs().Name, hop.Gateway.String())
			cancel()
			silent = errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil // not the caller's deadline
			if !silent {
				return false
			}
		}
	}
	return silent
}
