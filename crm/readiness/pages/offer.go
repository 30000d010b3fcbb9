package pages

import (
	"net/netip"
	"slices"

	"systole/crm/readiness"
)

// This file describes what the servers behind an address offer, according to their configuration. crm/service/standby/usage reads it.

// Offer is what a machine's servers offer to clients.
type Offer struct {
	Sites        []Site
	Certificates []readiness.Validity
	// LimitsRate is true if a server is configured to answer 503 to clients that exceed a rate, as with nginx's limit_req.
	LimitsRate bool
}

// Site is a server block of nginx, a virtual host of Apache, or a host rule or default backend of HAProxy.
// It is stored in the [History].
type Site struct {
	// Name is its first plain host name; "" if it has none. Aliases are its other plain names.
	Name    string
	Aliases []string `json:",omitempty"`
	Listens []Listen
	// Roots are its document roots.
	Roots []string
	// IsPattern is true if it has no Name because its names are wildcards, expressions or a lookup. It cannot be requested.
	IsPattern bool `json:",omitempty"`
	// FromCertificate is true if only a certificate has its Name, so that the default site may be the one that answers.
	FromCertificate bool `json:",omitempty"`
}

// Listen is where a site takes clients. Addr is the zero value for all addresses.
type Listen struct {
	Addr netip.Addr
	Port uint16
	TLS  bool
}

func (l Listen) covers(address netip.Addr, port uint16) bool {
	return l.Port == port && (!l.Addr.IsValid() || l.Addr == address)
}

func (s Site) hasName(name string) bool { return s.Name == name || slices.Contains(s.Aliases, name) }

// isAt reports whether the site takes clients at a port of an address.
func (s Site) isAt(address netip.Addr, port uint16) bool {
	return slices.ContainsFunc(s.Listens, func(l Listen) bool { return l.covers(address, port) })
}

// DiffersByAddress reports whether a port leads to other sites at one address than at another. That is so if a site names one of
// them, as in <VirtualHost 192.0.2.10:80>.
func DiffersByAddress(sites []Site, one, other netip.Addr, port uint16) bool {
	return slices.ContainsFunc(sites, func(s Site) bool { return s.isAt(one, port) != s.isAt(other, port) })
}
