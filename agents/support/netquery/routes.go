package netquery

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

// Route is an entry of a routing table.
type Route struct {
	To             netip.Prefix
	Table, Metric  int
	Type, Protocol uint8
	Source         netip.Addr // the preferred one, if any
	// Hop is the route's next hop. If the route has several, Hop is empty and they are in Multipath.
	Hop
	Multipath []Hop

	raw []byte // the kernel's own message
}

// Hop is where a route leads.
type Hop struct {
	Device  int
	Gateway netip.Addr
	foreign bool // the gateway is of the other family, and not in Gateway
}

// Direct reports whether the destinations are neighbours on the route's device.
func (r Route) Direct() bool {
	return r.Type == unix.RTN_UNICAST && r.Device != 0 && !r.Gateway.IsValid() && !r.foreign
}

// Hops returns the one or more hops of the route.
func (r Route) Hops() []Hop {
	if r.Multipath != nil {
		return r.Multipath
	}
	return []Hop{r.Hop}
}

// Routes selects routes of one family. Any other field that is zero selects all.
type Routes struct {
	Family        Family
	Table, Device int
	Protocol      uint8
}

// smallTable is how many routes are worth reading for a complete answer. That takes less than a millisecond.
const smallTable = 500

// errLargeTable means that a scan was abandoned after [smallTable] routes.
var errLargeTable = errors.New("the routing table is large")

// All returns all selected routes. Select a table or a protocol of your own, because the others may be huge.
func (q Routes) All() ([]Route, error) {
	return q.scan(netip.Addr{}, unlimited, func(Route) bool { return true })
}

// To returns all routes to exactly this prefix. It may have to read the whole table, so try [Routes.Used] first.
func (q Routes) To(prefix netip.Prefix) ([]Route, error) {
	return q.scan(prefix.Addr(), unlimited, func(r Route) bool { return r.To == prefix })
}

// Used returns the route to exactly this prefix that the machine's own packets take. If there is none, the table may
// still have such a route, hidden by a rule, a longer prefix or a lower metric.
func (q Routes) Used(prefix netip.Prefix) (Route, bool) {
	for _, ip := range []netip.Addr{prefix.Addr(), middleOf(prefix)} {
		if r, ok := q.lookUp(ip); ok && r.To == prefix && q.selects(r) {
			return r, true
		}
	}
	return Route{}, false
}

// Unused reports whether a lookup of the prefix finds a less specific route in the table, which shows that the table has no
// working route to exactly this prefix.
func (q Routes) Unused(prefix netip.Prefix) bool {
	r, ok := q.lookUp(prefix.Addr())
	return ok && q.selects(r) && r.To.Bits() < prefix.Bits()
}

// middleOf returns the first address of a prefix's upper half.
func middleOf(prefix netip.Prefix) netip.Addr {
	if prefix.IsSingleIP() {
		return prefix.Addr()
	}
	b := prefix.Addr().AsSlice()
	b[prefix.Bits()/8] |= 0x80 >> (prefix.Bits() % 8)
	return address(b)
}

// beside returns the address that differs from ip only in its last bit, and so is in all of its subnets.
func beside(ip netip.Addr) netip.Addr {
	b := ip.AsSlice()
	b[len(b)-1] ^= 1
	return address(b)
}

// Direct returns the most specific route to ip that has no gateway, is no default route, and passes accept. In a large table, it
// considers only the route in use and the kernel's own routes to the subnets of the machine's addresses.
func (q Routes) Direct(ip netip.Addr, accept func(Route) bool) (best Route, found bool, err error) {
	fits := func(r Route) bool { return r.To.Contains(ip) && r.To.Bits() > 0 && r.Direct() && accept(r) }
	if r, ok := q.lookUp(ip); ok && q.selects(r) && fits(r) {
		return r, true, nil
	}
	all, err := q.scan(ip, smallTable, fits)
	if errors.Is(err, errLargeTable) {
		// The lookup of one of the machine's own addresses ends in the local table, but that of the next one does not.
		if r, ok := q.lookUp(beside(ip)); ok && q.selects(r) && fits(r) {
			return r, true, nil
		}
		q.Protocol = unix.RTPROT_KERNEL
		all, err = q.scan(ip, unlimited, fits)
	}
	if len(all) == 0 {
		return Route{}, false, err
	}
	return slices.MaxFunc(all, func(a, b Route) int { return a.To.Bits() - b.To.Bits() }), true, nil
}

// Defaults returns the default routes by metric, after any that stand in for one, such as 0.0.0.0/1. The kernel lists
// them first for IPv4, but last for IPv6. So of a large IPv6 table, it returns only the default route in use.
func (q Routes) Defaults() ([]Route, error) {
	anywhere := q.Family.unspecified()
	isDefault := func(r Route) bool { return r.To.Addr() == anywhere }
	all, err := q.scan(anywhere, smallTable, isDefault)
	if !errors.Is(err, errLargeTable) {
		return all, err
	}
	if r, ok := q.lookUp(anywhere); ok && isDefault(r) {
		return []Route{r}, nil
	}
	return nil, nil
}

// MayHaveDefault reports whether any table has a unicast default route, or the tables are too large to rule that out.
func MayHaveDefault(family Family) bool {
	isDefault := func(r Route) bool { return r.Type == unix.RTN_UNICAST && r.To.Addr().IsUnspecified() }
	all, err := Routes{Family: family}.scan(netip.Addr{}, smallTable, isDefault)
	return len(all) > 0 || err != nil
}

// lookUp returns the route that the kernel chooses for an address, on the device if there is one, from any table.
func (q Routes) lookUp(ip netip.Addr) (Route, bool) {
	header := make([]byte, unix.SizeofRtMsg)
	header[0], header[1] = uint8(q.Family), uint8(ip.BitLen())
	flags := uint32(unix.RTM_F_FIB_MATCH)
	if q.Family == IPv4 {
		flags |= unix.RTM_F_LOOKUP_TABLE
	}
	native.PutUint32(header[8:], flags)
	request := get(unix.RTM_GETROUTE, header, nlsock.Attribute(unix.RTA_DST, ip.AsSlice()), optional(unix.RTA_OIF, q.Device))
	found, _ := collect(request, func(reply []byte) (Route, bool) { return parseRoute(slices.Clone(reply)) })
	if len(found) == 0 { // the kernel reports an unreachable address as an error
		return Route{}, false
	}
	return found[0], true
}

const unlimited = -1

// scan returns the routes for which keep is true, in the kernel's order, or errLargeTable after reading limit routes. If last is
// valid, no wanted route begins above it. The kernel lists an IPv4 table in ascending order, so the scan can then stop early.
func (q Routes) scan(last netip.Addr, limit int, keep func(Route) bool) (all []Route, err error) {
	header := make([]byte, unix.SizeofRtMsg)
	header[0], header[5] = uint8(q.Family), q.Protocol
	request := dump(unix.RTM_GETROUTE, header, optional(unix.RTA_TABLE, q.Table), optional(unix.RTA_OIF, q.Device))
	ordered := last.Is4() && q.Table != 0
	read := 0
	for range maxTries {
		all, read = nil, 0
		err = request.Each(func(reply []byte) bool {
			r, ok := parseRoute(reply)
			if !ok || !q.selects(r) {
				return true
			}
			if keep(r) {
				r.raw = slices.Clone(reply)
				all = append(all, r)
			}
			read++
			pastLast := ordered && last.Less(r.To.Addr())
			return read != limit && !pastLast
		})
		if !errors.Is(err, ErrInterrupted) {
			break
		}
	}
	switch {
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENODEV): // no such table or device
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("cannot list routes: %w", err)
	case read == limit:
		return nil, errLargeTable
	}
	return all, nil
}

func (q Routes) selects(r Route) bool {
	onDevice := func(h Hop) bool { return h.Device == q.Device }
	tableMatches := q.Table == 0 || r.Table == q.Table
	protocolMatches := q.Protocol == 0 || r.Protocol == q.Protocol
	if FamilyOf(r.To.Addr()) != q.Family || !tableMatches || !protocolMatches {
		return false
	}
	return q.Device == 0 || onDevice(r.Hop) || slices.ContainsFunc(r.Multipath, onDevice)
}

func parseRoute(b []byte) (r Route, ok bool) {
	if len(b) < unix.SizeofRtMsg || Family(b[0]) != IPv4 && Family(b[0]) != IPv6 {
		return r, false
	}
	r = Route{Table: int(b[4]), Protocol: b[5], Type: b[7], raw: b}
	to := Family(b[0]).unspecified()
	for kind, value := range nlsock.Attributes(b[unix.SizeofRtMsg:]) {
		switch kind {
		case unix.RTA_DST:
			to = address(value)
		case unix.RTA_TABLE:
			r.Table = number(value)
		case unix.RTA_PRIORITY:
			r.Metric = number(value)
		case unix.RTA_PREFSRC:
			r.Source = address(value)
		case unix.RTA_MULTIPATH:
			r.Multipath = parseHops(value)
		default:
			r.Hop.read(kind, value)
		}
	}
	r.To = netip.PrefixFrom(to, int(b[1]))
	return r, r.To.IsValid() && native.Uint32(b[8:])&unix.RTM_F_CLONED == 0
}

func parseHops(b []byte) (all []Hop) {
	for len(b) >= unix.SizeofRtNexthop {
		size := int(native.Uint16(b))
		if size < unix.SizeofRtNexthop || size > len(b) {
			break
		}
		h := Hop{Device: number(b[4:])}
		for kind, value := range nlsock.Attributes(b[unix.SizeofRtNexthop:size]) {
			h.read(kind, value)
		}
		all, b = append(all, h), nlsock.After(b, size)
	}
	return all
}

func (h *Hop) read(kind uint16, value []byte) {
	switch kind {
	case unix.RTA_OIF:
		h.Device = number(value)
	case unix.RTA_GATEWAY:
		h.Gateway = address(value)
	case unix.RTA_VIA:
		h.foreign = true
	}
}

// Delete removes a route with one hop that this package has returned. One that has gone is fine.
func (r Route) Delete() error {
	if err := r.change(unix.RTM_DELROUTE, 0); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

// SetSource changes the preferred source address of a route that this package has returned. The zero value unsets it.
func (r Route) SetSource(source netip.Addr) error {
	r.Source = source
	return r.change(unix.RTM_NEWROUTE, unix.NLM_F_CREATE|unix.NLM_F_REPLACE)
}

// change sends the kernel's own message for the route back as a request, without the parts that the kernel would reject.
func (r Route) change(kind, flags uint16) error {
	const nexthopID = 30 // RTA_NH_ID; the kernel lists it with the hop, but does not accept both
	body := slices.Clone(r.raw[:unix.SizeofRtMsg])
	native.PutUint32(body[8:], native.Uint32(body[8:])&unix.RTNH_F_ONLINK)
	for kind, value := range nlsock.Attributes(r.raw[unix.SizeofRtMsg:]) {
		if kind != unix.RTA_PREFSRC && kind != unix.RTA_CACHEINFO && kind != nexthopID {
			body = append(body, nlsock.Attribute(kind, value)...)
		}
	}
	if r.Source.IsValid() {
		body = append(body, nlsock.Attribute(unix.RTA_PREFSRC, r.Source.AsSlice())...)
	}
	request := get(kind, body)
	request.Flags = flags | unix.NLM_F_ACK
	return request.Each(func([]byte) bool { return true })
}
