package service

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/setup/template"
)

// This file checks clients=, the hosts that may mount a service's NFS exports, in an update. Only the owner can say who
// they are, so an update never narrows the list by itself: a client that is switched off today would be locked out.

// ClientsNote is a comment in the configuration of a service with exports. Releases up to 1.4.0 filled in the whole
// subnet if clients= was missing, and saved it like a given value. So only a saved configuration with this comment
// proves that the owner has chosen.
func (*Values) ClientsNote() string { return "# The owner has named the clients." }

// mayHaveGuessedClients reports whether a site exports to its own subnet, and an earlier release may have chosen that.
func mayHaveGuessedClients(site template.Site) bool {
	v := site.Values.(*Values)
	if len(v.Clients) != 1 || strings.Contains(site.Rendered.Configuration, v.ClientsNote()) {
		return false
	}
	network, err := netip.ParsePrefix(v.Clients[0])
	return err == nil && network.Contains(v.Address)
}

// checkClients refuses to keep a subnet that the owner may never have named, and warns if a new list leaves out a client that has
// the export mounted.
func (p planner) checkClients(u template.Update) (warnings []string) {
	if p.v.Exports == nil {
		return nil
	}
	connected := p.Cluster.Machine(p.Cluster.Here).NFSClients
	if u.Given[clientsVariable] == "" {
		if mayHaveGuessedClients(u.From) {
			p.Refuse("every host in %s may mount %s, and an earlier release may have chosen that network for you; "+
				"specify clients= with the hosts that need access (connected now: %s), or clients=%[1]s to keep it",
				p.v.Clients[0], commaList(p.v.Exports), addressList(connected))
		}
		return nil
	}
	if unlisted := unlistedAddresses(connected, p.v.Clients); len(unlisted) > 0 {
		return []string{fmt.Sprintf("these connected clients lose access, unless clients= has them by name: %s",
			addressList(unlisted))}
	}
	return nil
}

// unlistedAddresses returns the addresses that no address, network or * in clients covers. Host names are not resolved.
func unlistedAddresses(addresses []netip.Addr, clients []string) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(address netip.Addr) bool {
		return slices.ContainsFunc(clients, func(client string) bool {
			host, _ := netip.ParseAddr(client) // the zero values of both match nothing
			network, _ := netip.ParsePrefix(client)
			return client == "*" || host == address || network.Contains(address)
		})
	})
}

// addressList formats addresses as a value for clients=.
func addressList(addresses []netip.Addr) string {
	if len(addresses) == 0 {
		return "none"
	}
	var texts []string
	for _, address := range addresses {
		texts = append(texts, address.String())
	}
	return strings.Join(texts, ",")
}
