package keepalived

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"systole/crm/setup/importer"
)

// This file decides whether two lines mean the same address. An IPv6 router can have one link-local address, such as
// fe80::1, on each of its interfaces, and those count as different addresses.

func isPerLink(ip netip.Addr) bool { return ip.Is6() && ip.IsLinkLocalUnicast() }

// addressKey matches an instance's address across the files of several machines, whose devices may have different names.
type addressKey struct {
	ip netip.Addr
	// device numbers the instance's devices that have a link-local address; otherwise it is 0.
	device int
}

func (i *instance) keyOf(a address) addressKey {
	if !isPerLink(a.ip) {
		return addressKey{ip: a.ip}
	}
	var devices []string
	for _, other := range i.addresses {
		if device := cmp.Or(other.device, i.device.text); other.ip == a.ip && !slices.Contains(devices, device) {
			devices = append(devices, device)
		}
	}
	return addressKey{a.ip, slices.Index(devices, cmp.Or(a.device, i.device.text))}
}

// scope is a key under which an address may be defined only once. Only a link-local one has a node and a device.
type scope struct {
	ip           netip.Addr
	node, device string
}

// claim reserves an address, whose device by node is in on. If it is already taken, claim returns the earlier line.
func (p *plan) claim(a address, on map[string]string) (by importer.Place, taken bool) {
	scopes := []scope{{ip: a.ip}}
	if isPerLink(a.ip) {
		scopes = nil
		for _, node := range slices.Sorted(maps.Keys(on)) {
			scopes = append(scopes, scope{a.ip, node, on[node]})
		}
	}
	for _, s := range scopes {
		if by, taken = p.held[s]; taken {
			return by, true
		}
	}
	for _, s := range scopes {
		p.held[s] = a.at
	}
	return by, false
}
