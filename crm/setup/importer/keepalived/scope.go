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
	// device is 0, unless the instance has this link-local address on several devices: then it is the index among them.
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

// claim reserves an address for one resource. deviceByNode has the address's device on each node. If the address is already
// reserved, claim returns the line that reserved it, and true.
func (p *plan) claim(a address, deviceByNode map[string]string) (earlier importer.Place, taken bool) {
	scopes := []scope{{ip: a.ip}}
	if isPerLink(a.ip) {
		scopes = nil
		for _, node := range slices.Sorted(maps.Keys(deviceByNode)) {
			scopes = append(scopes, scope{a.ip, node, deviceByNode[node]})
		}
	}
	for _, s := range scopes {
		if earlier, taken = p.held[s]; taken {
			return earlier, true
		}
	}
	for _, s := range scopes {
		p.held[s] = a.at
	}
	return earlier, false
}
