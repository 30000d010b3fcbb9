package keepalived

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"systole/crm/cli/importer"
)

// This file says when two lines mean the same address. An IPv6 router has one link-local address, such as fe80::1,
// on each of its interfaces, and those are different addresses.

func isPerLink(ip netip.Addr) bool { return ip.Is6() && ip.IsLinkLocalUnicast() }

// slot finds an address of an instance in the files of other machines, whose devices may have other names.
type slot struct {
	ip netip.Addr
	// device counts the instance's devices that have the address.
	device int
}

func (i *instance) slotOf(a address) slot {
	if !isPerLink(a.ip) {
		return slot{ip: a.ip}
	}
	var devices []string
	for _, other := range i.addresses {
		if device := cmp.Or(other.device, i.device.text); other.ip == a.ip && !slices.Contains(devices, device) {
			devices = append(devices, device)
		}
	}
	return slot{a.ip, slices.Index(devices, cmp.Or(a.device, i.device.text))}
}

// scope is an address where it can exist only once. Only a link-local one has a node and a device.
type scope struct {
	ip           netip.Addr
	node, device string
}

// hold gives an address to a group, unless another has it already. on has its device by node.
func (p *plan) hold(a address, on map[string]string) (by importer.Place, taken bool) {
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
