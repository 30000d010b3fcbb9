package examples

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/service/cluster"
	"systole/crm/setup/template/form"
)

// This file has the parsers for the examples' variables.

type kind = form.Kind[value]

type value struct {
	text string // in canonical form
	// parts are derived texts that patterns can refer to, such as the bits of a network.
	parts map[string]string
	// nodes has the fields of each node of a list: its name, its address, its BMC.
	nodes [][]string
	// addresses has the address itself, or the first address of each node.
	addresses []netip.Addr
	// claims are the nodes and addresses that no other variable may have.
	claims  []string
	network netip.Prefix
}

func kindOf(what string, parse func(string) (value, error)) kind {
	return kind{
		What: what, Parse: parse,
		Format: func(v value) string { return v.text },
		Claims: func(v value) []string { return v.claims },
	}
}

// plain adapts a parser whose value is needed only as text.
func plain[T any](k form.Kind[T]) kind {
	return kindOf(k.What, func(s string) (value, error) {
		v, err := k.Parse(s)
		return value{text: k.Format(v)}, err
	})
}

var (
	ipv4 = address(form.IPv4)
	ipv6 = address(form.IPv6)
	// network4 has the parts base, bits (24) and mask (255.255.255.0).
	network4 = kindOf("an IPv4 network, ADDRESS/BITS", parseNetwork)

	port      = plain(form.Port)
	count     = plain(form.Count)
	scheduler = plain(form.Scheduler)
	file      = plain(form.File)
	device    = plain(form.Device)
	user      = plain(form.User)
	mail      = plain(form.Mail)

	size    = plain(form.Matching[string]("a size with its unit", `^[1-9][0-9]{0,5}[KMG]$`, "512M"))
	webPath = plain(form.Matching[string]("a URL path", `^/[A-Za-z0-9._~/+-]*$`, "/health"))
	webSite = plain(form.Matching[string]("a URL without a trailing slash",
		`^https?://[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?(:[1-9][0-9]{0,4})?(/[A-Za-z0-9._~+-]+)*$`,
		"https://www.example.org"))
)

// title has the part quoted, which is the text as one word of a crm script.
var title = kindOf(form.Line.What, func(s string) (value, error) {
	text, err := form.Line.Parse(s)
	return value{text: text, parts: map[string]string{"quoted": form.Quoted(text)}}, err
})

// address adapts a parser of IP addresses. The value has the part next, which is the following address.
func address(k form.Kind[netip.Addr]) kind {
	return kindOf(k.What, func(s string) (value, error) {
		a, err := k.Parse(s)
		parts := map[string]string{"next": a.Next().String()}
		return value{text: a.String(), parts: parts, addresses: []netip.Addr{a}, claims: []string{a.String()}}, err
	})
}

func parseNetwork(s string) (value, error) {
	p, err := netip.ParsePrefix(s)
	switch {
	case err != nil || !p.Addr().Is4():
		return value{}, fmt.Errorf("%q is not an IPv4 network; expected a value such as 192.0.2.0/24", s)
	case p != p.Masked():
		return value{}, fmt.Errorf("%s is a host address, not a network: the network is %s", p, p.Masked())
	case p.Bits() < 8 || p.Bits() > 30:
		return value{}, fmt.Errorf("a /%d network cannot be used for a site: use a prefix length from /8 to /30", p.Bits())
	}
	mask := net.IP(net.CIDRMask(p.Bits(), 32))
	parts := map[string]string{"base": p.Addr().String(), "bits": strconv.Itoa(p.Bits()), "mask": mask.String()}
	return value{text: p.String(), network: p, parts: parts}, nil
}

// nodes parses a list of length machines, or of any length for 0. shape is NODE, NODE/ADDRESS or NODE/ADDRESS/BMC.
func nodes(length int, shape string, address kind) kind {
	plural := "nodes"
	if shape != "NODE" {
		plural += ", each " + shape
	}
	node := kindOf(shape, func(s string) (value, error) { return parseNode(s, shape, address) })
	list := form.ListOf(length, plural, node)
	return kindOf(list.What, func(s string) (value, error) {
		each, err := list.Parse(s)
		all := value{text: list.Format(each), claims: list.Claims(each)}
		for _, v := range each {
			all.nodes = append(all.nodes, v.nodes...)
			all.addresses = append(all.addresses, v.addresses...)
		}
		return all, err
	})
}

func parseNode(s, shape string, address kind) (value, error) {
	fields := strings.Split(s, "/")
	if len(fields) != strings.Count(shape, "/")+1 {
		return value{}, fmt.Errorf("%q is not %s", s, shape)
	}
	if err := cluster.CheckName(fields[0]); err != nil {
		return value{}, err
	}
	v := value{text: s}
	for i := 1; i < len(fields); i++ {
		a, err := address.Parse(fields[i])
		if err != nil {
			return value{}, fmt.Errorf("%s: %w", fields[0], err)
		}
		fields[i] = a.text
		if i == 1 {
			v.addresses = a.addresses
		}
	}
	v.nodes, v.claims = [][]string{fields}, slices.Clone(fields)
	return v, nil
}

// inNetwork returns a kind like k that also refuses addresses outside a subnet. network is the value of the variable called
// name. If that value is invalid, nothing is refused here, because it is reported by itself.
func inNetwork(k kind, name string, network *value) kind {
	return kindOf(k.What, func(s string) (value, error) {
		v, err := k.Parse(s)
		n := network.network
		if err != nil || !n.IsValid() {
			return v, err
		}
		var wrong []error
		for _, a := range v.addresses {
			switch {
			case !n.Contains(a):
				wrong = append(wrong, fmt.Errorf("%s is not in the network %s (set by the variable %s)", a, n, name))
			case a == n.Addr() || !n.Contains(a.Next()):
				const reserved = "%s is the first or last address of %s, and cannot be assigned to a machine"
				wrong = append(wrong, fmt.Errorf(reserved, a, n))
			}
		}
		return v, errors.Join(wrong...)
	})
}
