package ipvs

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/ipvs/config"
	"systole/agents/support/check"
	"systole/agents/support/check/probe"
	"systole/agents/support/netquery"
)

// This file keeps health checks from using a virtual IP as their source address. With direct routing, the real server (backend)
// has that address too, so it would send its answer to itself.

// sources chooses the source addresses of one director's checks. It is safe for concurrent use after configure.
type sources struct {
	virtuals atomic.Pointer[[]config.Virtual]
}

func (s *sources) configure(c config.Config) { s.virtuals.Store(&c.Virtuals) }

// prober is like [probe.New]. It chooses the source for each probe, because the virtual IP comes and goes.
func (s *sources) prober(c check.Check) (probe.Prober, error) {
	usual, err := probe.New(c)
	sendsNothing := slices.Contains([]check.Kind{check.None, check.File, check.Script}, c.Spec.Kind)
	if err != nil || sendsNothing || c.Spec.Source.IsValid() {
		return usual, err
	}
	return func(ctx context.Context) check.Result {
		bound := c
		bound.Spec.Source = s.choose(c)
		if bound.Spec.Source.IsValid() {
			if ask, err := probe.New(bound); err == nil {
				return ask(ctx)
			}
		}
		return usual(ctx)
	}, nil
}

// choose returns a source address to use instead of a virtual IP. It returns the zero address, which leaves the choice to the
// kernel, if the kernel would not choose a virtual IP or the NIC has no other address.
func (s *sources) choose(c check.Check) netip.Addr {
	server := cmp.Or(c.Spec.ConnectTo, c.Target.Addr()).Unmap()
	options := netlink.RouteGetOptions{Oif: c.Spec.Device, Mark: c.Spec.SourceMark}
	routes, err := netlink.RouteGetWithOptions(server.AsSlice(), &options)
	if err != nil || len(routes) == 0 {
		return netip.Addr{}
	}
	kernelChoice, _ := netip.AddrFromSlice(routes[0].Src)
	kernelChoice = kernelChoice.Unmap()
	if !s.isVirtual(netquery.Address{IP: kernelChoice, Flags: unix.IFA_F_NODAD}) { // a cheap first test; the real flags are read below
		return netip.Addr{}
	}
	own, _ := netquery.Addresses(routes[0].LinkIndex, netquery.FamilyOf(server))
	own = slices.DeleteFunc(own, func(a netquery.Address) bool {
		return s.isVirtual(a) || a.Scope != unix.RT_SCOPE_UNIVERSE || a.Flags&unix.IFA_F_TENTATIVE != 0
	})
	if slices.ContainsFunc(own, func(a netquery.Address) bool { return a.IP == kernelChoice }) {
		return netip.Addr{}
	}
	if near, found := netquery.FirstWithSubnetOf(own, kernelChoice); found {
		return near.IP
	}
	if server.Is6() && len(own) > 0 { // IPv4 may have been given a subnet of its own for these servers
		return own[0].IP
	}
	return netip.Addr{}
}

// isVirtual reports whether an address is a virtual IP of a service. A firewall-mark service names no address, so then any IPv6
// address without duplicate address detection (NODAD) counts: that is how the cluster adds its addresses.
func (s *sources) isVirtual(a netquery.Address) bool {
	return slices.ContainsFunc(*s.virtuals.Load(), func(v config.Virtual) bool {
		return v.Addr.Addr() == a.IP || v.IsMark() && a.IP.Is6() && a.Flags&unix.IFA_F_NODAD != 0
	})
}
