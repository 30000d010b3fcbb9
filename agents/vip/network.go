package vip

import (
	"context"
	"errors"
	"iter"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/frame"
	"systole/agents/internal/links"
	"systole/agents/support/netquery"
)

// This file lets a node of a two-node cluster test its own connection to the network of a virtual IP.

// Networks finds the devices of addresses. It remembers them, because a device that is switched off loses its routes.
// The zero value is ready, and safe for concurrent use.
type Networks struct {
	devices sync.Map                                // the name of the last known device, by netip.Addr
	proxies atomic.Pointer[map[netip.Addr][]string] // the MAC addresses of known ARP proxies, by address
}

// Attachment is how this machine is connected to a network.
type Attachment struct {
	// Device is the name of the device that leads to the network, or "" if there is none.
	Device string
	// Down is true if the device fails the agent's link check, and Loopback if the device is lo.
	Down, Loopback bool
	// Neighbours are the hosts and default routers that the device reaches directly.
	Neighbours []string
	// Received is the device's count of incoming packets.
	Received uint64
}

// Of returns the attachment for an IPaddr2 resource, or that of the default route if params is nil. Those of hosts that are in
// one of the device's subnets are listed as neighbours.
func (n *Networks) Of(params map[string]string, hosts []string) Attachment {
	c, p := config{checkLink: true}, attachPoint{}
	if params == nil {
		p.link = defaultDevice()
	} else {
		c, p, _, _ = locateFromParams(params) // on an error, the last known device is used
	}
	if p.link == nil {
		p.link = n.lostDevice(c.ip)
	}
	if p.link == nil {
		return Attachment{}
	}
	n.devices.Store(c.ip, p.device())
	a := Attachment{Device: p.device(), Down: c.checkLinkState(p) != nil, Loopback: p.device() == loopback, Neighbours: p.neighbours(hosts)}
	if counts := p.link.Attrs().Statistics; counts != nil {
		a.Received = counts.RxPackets
	}
	return a
}

// lostDevice finds the device of an address that has no route: the last one, or one with an address in the same subnet.
func (n *Networks) lostDevice(ip netip.Addr) (link netlink.Link) {
	if name, ok := n.devices.Load(ip); ok {
		link, _ = links.Find(name.(string)) // nil if it has gone
		return link
	}
	if !ip.IsValid() {
		return nil
	}
	if own, _ := netquery.AllWithSubnetOf(ip); len(own) > 0 {
		link, _ = netlink.LinkByIndex(own[0].Device) // nil if it has just been deleted
	}
	return link
}

// addressNear returns an address of the device whose subnet contains ip.
func (p attachPoint) addressNear(ip netip.Addr) (netquery.Address, bool) {
	all, _ := netquery.Addresses(p.index(), netquery.FamilyOf(ip)) // on an error, there is none
	return netquery.FirstWithSubnetOf(all, ip)
}

// defaultHops yields the next hops of the default routes, on one device unless that is 0: IPv4 first, then by metric.
func defaultHops(device int) iter.Seq[netquery.Hop] {
	return func(yield func(netquery.Hop) bool) {
		for _, family := range []netquery.Family{netquery.IPv4, netquery.IPv6} {
			table := mainTable(family)
			table.Device = device
			routes, _ := table.Defaults() // on an error, there is none
			for _, r := range routes {
				for _, hop := range r.Hops() {
					if (device == 0 || hop.Device == device) && !yield(hop) {
						return
					}
				}
			}
		}
	}
}

func defaultDevice() netlink.Link {
	for hop := range defaultHops(0) {
		if link, err := netlink.LinkByIndex(hop.Device); err == nil {
			return link
		}
	}
	return nil
}

func (p attachPoint) neighbours(hosts []string) (near []string) {
	if !p.ethernet() {
		return nil
	}
	for _, host := range hosts {
		ip, _ := netip.ParseAddr(host) // no subnet contains an invalid one
		if _, ok := p.addressNear(ip); ok {
			near = append(near, host)
		}
	}
	for hop := range defaultHops(p.index()) {
		if hop.Gateway.IsValid() && !slices.Contains(near, hop.Gateway.String()) {
			near = append(near, hop.Gateway.String())
		}
	}
	return near
}

// Resolve asks for a neighbour's MAC address until it answers or ctx ends. The kernel's cache plays no part.
func Resolve(ctx context.Context, device, host string) error {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return err
	}
	link, err := links.Find(device)
	if err != nil {
		return err
	}
	c, p := config{ip: ip.WithZone("")}, attachPoint{link: link}
	if !p.ethernet() {
		return errNoEthernet
	}
	s, err := openSocket(p, c.protocol())
	if err != nil {
		return err
	}
	defer func() { go s.close() }()
	request, buf := p.request(c.ip), make([]byte, 2048)
	var sent time.Time
	for ctx.Err() == nil {
		if time.Since(sent) > resolveEvery {
			sent = time.Now()
			if err := s.send(request); err != nil {
				return err
			}
		}
		b, err := s.receive(time.Now().Add(probeTimeout/4), buf)
		if err != nil || c.claimant(b, p, holders) != "" {
			return err
		}
	}
	return ctx.Err()
}

// resolveEvery keeps the requests below the rate at which switches with ARP inspection shut a port down.
const resolveEvery = 250 * time.Millisecond

var errNoEthernet = errors.New("the device is not an Ethernet device")

func (c config) protocol() uint16 {
	if c.ip.Is6() {
		return frame.TypeIPv6
	}
	return frame.TypeARP
}

// request builds an ARP request or neighbour solicitation for ip. The sender is the device's own address if it has one, because a
// router may mistake a probe without a sender for an address conflict.
func (p attachPoint) request(ip netip.Addr) []byte {
	own, _ := p.addressNear(ip)
	from := own.IP
	if ip.Is4() {
		request := frame.Probe(p.hw(), ip)
		if from.IsValid() {
			request.Sender = from
		}
		return request.Marshal()
	}
	request := frame.DuplicateProbe(p.hw(), ip)
	if from.IsValid() {
		request.From = from
		request.Link = p.hw()
	}
	return request.Marshal()
}
