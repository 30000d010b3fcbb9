package transport

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/support/netquery"
)

// This file chooses the source address for a socket that listens on all addresses. The kernel might choose a virtual
// IP, which the peer's firewall does not admit, and which can move or be blocked at any time.

const (
	// sourceLasts and noSourceLasts are how long the result of a lookup is used for datagrams.
	sourceLasts, noSourceLasts = 10 * time.Second, time.Second
	// maxSources is far more than a cluster has links.
	maxSources = 1024
)

// sources has this node's link addresses, and caches the choice among them. The zero value has none.
type sources struct {
	mu     sync.Mutex // never held during a lookup
	own    []netip.Addr
	cached map[netip.Addr]cachedSource // by destination
}

type cachedSource struct {
	addr    netip.Addr
	expires time.Time
}

// SendFrom sets the "ip:port" of this node's links. Datagrams and streams then leave from [Secure.Source].
func (s *Secure) SendFrom(addrs []string) {
	var own []netip.Addr
	for _, text := range addrs {
		if addr, err := netip.ParseAddrPort(text); err == nil && addr.Addr().Zone() == "" {
			own = append(own, addr.Addr().Unmap())
		}
	}
	s.sources.mu.Lock()
	defer s.sources.mu.Unlock()
	s.sources.own, s.sources.cached = own, nil
}

// Source returns this node's link address on the device that leads to a host. It returns the zero value if the device
// has none, as behind NAT; the kernel must then choose.
func (s *Secure) Source(to netip.Addr) netip.Addr { return s.sources.resolve(to) }

func (c *sources) resolve(to netip.Addr) netip.Addr {
	c.mu.Lock()
	own := slices.Clone(c.own)
	c.mu.Unlock()
	own = slices.DeleteFunc(own, func(a netip.Addr) bool { return commonBits(a, to) < 0 })
	if len(own) == 0 || !to.IsValid() || to.Zone() != "" {
		return netip.Addr{}
	}
	routes, err := netlink.RouteGet(to.Unmap().AsSlice())
	if err != nil || len(routes) == 0 {
		return netip.Addr{}
	}
	if chosen, _ := netip.AddrFromSlice(routes[0].Src); slices.Contains(own, chosen.Unmap()) {
		return chosen.Unmap()
	}
	own = slices.DeleteFunc(own, func(a netip.Addr) bool { return !isUsableOn(routes[0].LinkIndex, a) })
	if len(own) == 0 {
		return netip.Addr{}
	}
	return slices.MaxFunc(own, func(a, b netip.Addr) int { return commonBits(a, to) - commonBits(b, to) })
}

func isUsableOn(device int, addr netip.Addr) bool {
	found, _ := netquery.FindOnDevice(device, addr) // none after an error
	return len(found) > 0 && found[0].Flags&unix.IFA_F_TENTATIVE == 0
}

// get is resolve with a cache. It renews an entry in the background, because a route lookup can block.
func (c *sources) get(to netip.Addr) netip.Addr {
	c.mu.Lock()
	entry, known := c.cached[to]
	if known && time.Now().After(entry.expires) {
		c.cached[to] = cachedSource{entry.addr, time.Now().Add(sourceLasts)}
		go c.renew(to)
	}
	c.mu.Unlock()
	if !known {
		return c.renew(to)
	}
	return entry.addr
}

func (c *sources) renew(to netip.Addr) netip.Addr {
	addr, lasts := c.resolve(to), sourceLasts
	if !addr.IsValid() {
		lasts = noSourceLasts
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cached == nil || len(c.cached) >= maxSources {
		c.cached = map[netip.Addr]cachedSource{}
	}
	c.cached[to] = cachedSource{addr, time.Now().Add(lasts)}
	return addr
}
