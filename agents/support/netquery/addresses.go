package netquery

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

// This file finds the IP addresses of this machine's network devices, and deletes them. Listing all addresses is slow
// on a machine with thousands, so the functions first ask the kernel about the one address, wherever that is possible.

// Address is an address on a device.
type Address struct {
	IP netip.Addr
	// Peer is the other end of a point-to-point address, or the zero value.
	// If it is set, Bits is the peer's prefix length.
	Peer   netip.Addr
	Bits   int // the prefix length
	Device int // the interface index
	Flags  int // IFA_F_*
	Scope  uint8
}

// Prefix returns the address with the length of its own subnet.
func (a Address) Prefix() netip.Prefix {
	if a.Peer.IsValid() {
		return netip.PrefixFrom(a.IP, a.IP.BitLen())
	}
	return netip.PrefixFrom(a.IP, a.Bits)
}

// Delete removes the address from its device.
func (a Address) Delete() error {
	if mayHaveSecondaries := a.IP.Is4() && a.Bits < 32 && a.Flags&unix.IFA_F_SECONDARY == 0; mayHaveSecondaries {
		_ = promoteSecondaries(a.Device) // the address must go in any case
	}
	otherEnd := a.IP
	if a.Peer.IsValid() {
		otherEnd = a.Peer
	}
	header := addressHeader(FamilyOf(a.IP), a.Device)
	header[1] = uint8(a.Bits) // ifa_prefixlen
	request := get(unix.RTM_DELADDR, header,
		nlsock.Attribute(unix.IFA_LOCAL, a.IP.AsSlice()), nlsock.Attribute(unix.IFA_ADDRESS, otherEnd.AsSlice()))
	request.Flags = unix.NLM_F_ACK
	return request.Each(func([]byte) bool { return true })
}

// promoteSecondaries sets the device's promote_secondaries.
// Without it, a subnet's first address takes all later ones with it.
func promoteSecondaries(device int) error {
	const setting = 20 // IPV4_DEVCONF_PROMOTE_SECONDARIES
	header := make([]byte, unix.SizeofIfInfomsg)
	binary.NativeEndian.PutUint32(header[4:], uint32(device)) // ifi_index
	on := nlsock.Attribute(setting, binary.NativeEndian.AppendUint32(nil, 1))
	ipv4 := nlsock.Attribute(unix.AF_INET, nlsock.Attribute(unix.IFLA_INET_CONF, on))
	request := get(unix.RTM_SETLINK, header, nlsock.Attribute(unix.IFLA_AF_SPEC, ipv4))
	request.Flags = unix.NLM_F_ACK
	return request.Each(func([]byte) bool { return true })
}

// Addresses returns the addresses of one device, in the kernel's order.
func Addresses(device int, family Family) ([]Address, error) {
	return addresses(device, family, func(a Address) bool { return a.Device == device })
}

// FindOnDevice returns the entries for an address on one device. There may be several, with different prefix lengths.
func FindOnDevice(device int, ip netip.Addr) ([]Address, error) {
	return addresses(device, FamilyOf(ip), func(a Address) bool { return a.Device == device && a.IP == ip })
}

// FindOnAnyDevice returns the entries for an address on all devices.
// It reads all addresses, unless a quick test shows it to be absent.
func FindOnAnyDevice(ip netip.Addr) ([]Address, error) {
	if isAbsent(ip) {
		return nil, nil
	}
	return addresses(anyDevice, FamilyOf(ip), func(a Address) bool { return a.IP == ip })
}

// AllWithSubnetOf returns the addresses whose subnet contains ip. That takes reading all addresses.
func AllWithSubnetOf(ip netip.Addr) ([]Address, error) {
	return addresses(anyDevice, FamilyOf(ip), func(a Address) bool { return a.Prefix().Contains(ip) })
}

// AddressOnLink is an address with the details of its device.
type AddressOnLink struct {
	Address
	Link netlink.Link
}

// FindWithLink finds an address on a device for which accept returns true.
// If err is nil and found is false, no such device has it.
func FindWithLink(ip netip.Addr, accept func(netlink.Link) bool) (h AddressOnLink, found bool, err error) {
	if h, found, _ = firstAccepted(quickFind(ip), accept); found {
		return h, true, nil
	}
	all, err := FindOnAnyDevice(ip)
	if err != nil {
		return AddressOnLink{}, false, err
	}
	return firstAccepted(all, accept)
}

// IsAssigned reports whether any device has the address.
func IsAssigned(ip netip.Addr) (bool, error) {
	ip = ip.Unmap().WithZone("")
	if !ip.IsValid() {
		return false, nil
	}
	if len(quickFind(ip)) > 0 {
		return true, nil
	}
	all, err := FindOnAnyDevice(ip)
	return len(all) > 0, err
}

func firstAccepted(all []Address, accept func(netlink.Link) bool) (AddressOnLink, bool, error) {
	for _, a := range all {
		link, err := netlink.LinkByIndex(a.Device)
		if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone {
			continue // it went away in between, and the address with it
		}
		if err != nil {
			return AddressOnLink{}, false, fmt.Errorf("cannot look up the device of %v: %w", a.IP, err)
		}
		if accept(link) {
			return AddressOnLink{a, link}, true, nil
		}
	}
	return AddressOnLink{}, false, nil
}

// quickFind finds an address by a cheap lookup. An empty result does not prove that the address is absent.
func quickFind(ip netip.Addr) (some []Address) {
	if ip.Is6() {
		some, _ = lookUp6(ip)
	} else if r, ok := (Routes{Family: IPv4}).lookUp(ip); ok && r.Type == unix.RTN_LOCAL {
		some, _ = FindOnDevice(r.Device, ip)
	}
	return some
}

// isAbsent reports whether the kernel's hash table of addresses lacks this one. Unlike a route lookup or a bind, that
// does not depend on rules, VRFs, ip_nonlocal_bind or the state of the device.
func isAbsent(ip netip.Addr) bool {
	if ip.Is6() {
		_, err := lookUp6(ip)
		return errors.Is(err, unix.EADDRNOTAVAIL)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	// Netlink cannot look up a single IPv4 address. This option can: it fails unless some device has the address.
	err = unix.SetsockoptInet4Addr(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, ip.As4())
	return errors.Is(err, unix.EADDRNOTAVAIL)
}

func lookUp6(ip netip.Addr) ([]Address, error) {
	request := get(unix.RTM_GETADDR, addressHeader(IPv6, anyDevice), nlsock.Attribute(unix.IFA_ADDRESS, ip.AsSlice()))
	return collect(request, parseAddress)
}

const anyDevice = 0

// addresses lists the addresses of a device, or of anyDevice, for which keep returns true.
func addresses(device int, family Family, keep func(Address) bool) ([]Address, error) {
	if family == Both { // with AF_UNSPEC, the kernel would list other families too
		v4, err4 := addresses(device, IPv4, keep)
		v6, err6 := addresses(device, IPv6, keep)
		return append(v4, v6...), errors.Join(err4, err6)
	}
	all, err := collect(dump(unix.RTM_GETADDR, addressHeader(family, device)), func(reply []byte) (Address, bool) {
		a, ok := parseAddress(reply)
		return a, ok && FamilyOf(a.IP) == family && keep(a)
	})
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return nil, fmt.Errorf("cannot list addresses: %w", err)
	}
	return all, nil
}

// addressHeader is a struct ifaddrmsg.
func addressHeader(family Family, device int) []byte {
	return native.AppendUint32([]byte{uint8(family), 0, 0, 0}, uint32(device))
}

// parseAddress reads a struct ifaddrmsg and its attributes.
func parseAddress(b []byte) (a Address, ok bool) {
	if len(b) < unix.SizeofIfAddrmsg {
		return a, false
	}
	// The header has a byte each for family, prefix length, flags and scope, and then the interface index.
	a = Address{Bits: int(b[1]), Flags: int(b[2]), Scope: b[3], Device: number(b[4:])}
	for kind, value := range nlsock.Attributes(b[unix.SizeofIfAddrmsg:]) {
		switch kind {
		case unix.IFA_LOCAL:
			a.IP = address(value)
		case unix.IFA_ADDRESS:
			a.Peer = address(value)
		case unix.IFA_FLAGS:
			a.Flags = number(value)
		}
	}
	// IFA_ADDRESS is the local address, unless a different IFA_LOCAL is present. Only then is it a peer's.
	if !a.IP.IsValid() || a.IP == a.Peer {
		a.IP, a.Peer = a.Peer, netip.Addr{}
	}
	return a, a.Prefix().IsValid()
}

// FirstWithSubnetOf returns the first of some addresses whose subnet contains ip.
func FirstWithSubnetOf(all []Address, ip netip.Addr) (Address, bool) {
	i := slices.IndexFunc(all, func(a Address) bool { return a.Prefix().Contains(ip.Unmap().WithZone("")) })
	if i < 0 {
		return Address{}, false
	}
	return all[i], true
}

// OwnBeside returns this machine's own address in the subnet of a virtual IP. It is invalid if there is none, and after an error.
func OwnBeside(virtual netip.Addr) netip.Addr {
	around, _ := AllWithSubnetOf(virtual)
	for _, a := range around {
		if a.IP != virtual {
			return a.IP
		}
	}
	return netip.Addr{}
}
