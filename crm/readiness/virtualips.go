package readiness

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file finds the running virtual IPs, and the resources that clients reach through each.

// ClientPorts is the meta attribute that lists the ports of a virtual IP.
const ClientPorts = "client-ports"

// ParsePorts reads a value of [ClientPorts]. The result is nil for an empty text, and empty for "none".
func ParsePorts(text string) (ports []uint16, _ error) {
	if strings.TrimSpace(text) == "none" {
		return []uint16{}, nil
	}
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		port, err := strconv.ParseUint(word, 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("%q is not a TCP port; give numbers from 1 to 65535, or only \"none\"", word)
		}
		ports = append(ports, uint16(port))
	}
	return ports, nil
}

// VirtualIP is a virtual IP that runs on one node.
type VirtualIP struct {
	Resource, Node string
	Address        netip.Addr
	// Ports is nil unless the configuration lists them.
	Ports []uint16
	// Pages is nil unless the configuration names them. An entry without a host is a path on every site.
	Pages []url.URL
	// ExceptedSites are the host names whose pages are not to be requested.
	ExceptedSites []string
	// Behind has the IDs of the primitives that are tied to the address by a group, order or colocation, in either direction.
	Behind []string
	// Partial is true if the address or a primitive behind it is not running normally. A port may then be closed on purpose.
	Partial bool
}

// SkipReason returns why the address is not probed as a client; "" if it is.
func (vip VirtualIP) SkipReason() string {
	switch {
	case vip.Ports != nil && len(vip.Ports) == 0:
		return vip.Resource + " has " + ClientPorts + "=none"
	case vip.Partial:
		return "a resource behind " + vip.Address.String() + " is not running, or is unmanaged"
	}
	return ""
}

// VirtualIPs returns the virtual IPs that are managed, not cloned, and running on exactly one node.
func (c *Cluster) VirtualIPs() []VirtualIP {
	if c.virtualIPs != nil {
		return c.virtualIPs
	}
	c.virtualIPs = []VirtualIP{}
	var addresses []catalog.Address
	for _, v := range catalog.Read(c.s) {
		addresses = append(addresses, v.Addresses(c.ev)...)
	}
	slices.SortFunc(addresses, func(a, b catalog.Address) int { return cmp.Compare(a.Resource.Index, b.Resource.Index) })
	for _, a := range addresses {
		if r := a.Resource; isAddress(agentOf(r)) && r.Managed && len(r.Active) == 1 && !c.cloned(r) {
			c.virtualIPs = append(c.virtualIPs, c.virtualIP(r, a.IP))
		}
	}
	return c.virtualIPs
}

func (c *Cluster) virtualIP(r *status.Resource, address netip.Addr) VirtualIP {
	vip := VirtualIP{Resource: r.BaseID, Node: c.s.NameOf(r.Active[0]), Address: address}
	vip.Ports, _ = ParsePorts(r.Meta[ClientPorts]) // an invalid value was reported when it was configured
	vip.Pages, vip.ExceptedSites, _ = ParsePages(r.Meta[ClientPage])
	vip.Partial = isChanging(r)
	works := map[string]bool{} // by primitive: whether at least one instance is managed and runs normally
	for i := range c.s.Resources {
		other := &c.s.Resources[i]
		if other.Kind == model.Primitive && c.related(r.BaseID, other.BaseID) {
			works[other.BaseID] = works[other.BaseID] || other.Managed && other.IsActive() && !isChanging(other)
		}
	}
	for id, working := range works {
		vip.Behind = append(vip.Behind, id)
		vip.Partial = vip.Partial || !working
	}
	slices.Sort(vip.Behind)
	return vip
}

func isChanging(r *status.Resource) bool {
	return r.Failed || r.PendingTask == "start" || r.PendingTask == "stop"
}

func (c *Cluster) related(a, b string) bool { return c.prerequisites(a)[b] || c.prerequisites(b)[a] }

func (c *Cluster) cloned(r *status.Resource) bool {
	return c.s.Resources[c.s.Top(r.Index)].Clone != nil
}
