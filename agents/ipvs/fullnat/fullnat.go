// Package fullnat is the second half of forward=fullnat. IPVS gives a packet the
// address of a real server as its destination; the firewall rules of this
// package give it an address of the director as its source, so that the reply
// comes back whatever gateway the server has. See ../DESIGN.md.
//
// Each resource has rules of its own, in an nftables table or in iptables chains
// that are named after it. Other rules are never changed.
package fullnat

import (
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"

	"systole/agents/ipvs/table"
)

// Rule translates the source of what one service sends to one server.
type Rule struct {
	Service table.Key
	Server  netip.AddrPort
	// Local are the source addresses, which new connections get in turn. Without
	// any, it is the address of the device that the packet leaves by.
	Local []netip.Addr
}

// Name returns the start of the firewall comment that identifies the rules for a service and a server.
func Name(service string, server netip.AddrPort) string { return service + " to " + server.String() }

// Backend is the kernel interface that holds the rules.
type Backend string

// The backends.
const (
	Nftables Backend = "nftables"
	Iptables Backend = "iptables"
)

// Firewall identifies one resource's rules for one address family.
type Firewall struct {
	Resource string
	Family   table.Family
	Backend  Backend
}

// Choose finds the backend that can translate sources on this machine. It leaves no rule behind.
func Choose(resource string, family table.Family) (Backend, error) {
	nftErr := tryNftables(Firewall{resource, family, Nftables})
	if nftErr == nil {
		return Nftables, nil
	}
	_, iptErr := readIptables(Firewall{resource, family, Iptables})
	if iptErr == nil {
		return Iptables, nil
	}
	return "", fmt.Errorf("forward=fullnat needs %s NAT support, but neither nftables (%w) nor iptables (%w) provides it: install the iptables package, or boot a kernel with nftables", family, nftErr, iptErr)
}

// Write replaces the rules in one step: a packet meets the old ones or the new
// ones, and established connections keep their source. Without rules, the table or chains are removed.
func (f Firewall) Write(rules []Rule) (err error) {
	switch f.Backend {
	case Nftables:
		err = writeNftables(f, toSteps(rules))
	case Iptables:
		err = writeIptables(f, toSteps(rules))
	default:
		err = errors.ErrUnsupported
	}
	if err != nil {
		return fmt.Errorf("cannot write the fullnat rules to %s: %w", f.Backend, err)
	}
	return nil
}

// Read returns the comments of the rules that are in force, sorted.
func (f Firewall) Read() (names []string, err error) {
	switch f.Backend {
	case Nftables:
		names, err = readNftables(f)
	case Iptables:
		names, err = readIptables(f)
	default:
		err = errors.ErrUnsupported
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the fullnat rules from %s: %w", f.Backend, err)
	}
	slices.Sort(names)
	return names, nil
}

// Names returns what [Firewall.Read] returns after these rules were written.
func Names(rules []Rule) (names []string) {
	for _, s := range toSteps(rules) {
		names = append(names, s.comment())
	}
	slices.Sort(names)
	return names
}

// step is one firewall rule. With every=3, it translates every third connection that reaches it.
type step struct {
	service table.Key
	server  netip.AddrPort
	source  netip.Addr // the zero value means the address of the outgoing device
	every   int
}

// comment identifies the rule, with a checksum of its source, so that a stale one is noticed. nft reads at most 128
// characters.
func (s step) comment() string {
	return fmt.Sprintf("%s pool %08x", Name(s.service.String(), s.server), crc32.ChecksumIEEE(s.source.AsSlice()))
}

// Has reports whether the comments from [Firewall.Read] include a rule for a service and a server.
func Has(comments []string, service string, server netip.AddrPort) bool {
	name := Name(service, server)
	return slices.ContainsFunc(comments, func(comment string) bool { return strings.HasPrefix(comment+" ", name+" ") })
}

// toSteps spreads each rule over its local addresses: with three, the steps take 1 in 3, 1 in 2, and the rest. Each
// server counts separately, or two servers under round robin would each see only one of two addresses.
func toSteps(rules []Rule) (steps []step) {
	for _, r := range rules {
		if len(r.Local) == 0 {
			steps = append(steps, step{r.Service, r.Server, netip.Addr{}, 1})
		}
		for i, a := range r.Local {
			steps = append(steps, step{r.Service, r.Server, a, len(r.Local) - i})
		}
	}
	return steps
}
