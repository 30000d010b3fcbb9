package importer

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// ports maps the service names that director configurations use to their numbers, as /etc/services has them.
var ports = map[string]uint16{
	"ftp": 21, "ssh": 22, "telnet": 23, "smtp": 25, "domain": 53, "dns": 53, "tftp": 69, "http": 80, "www": 80, "pop3": 110, "nntp": 119, "ntp": 123,
	"imap2": 143, "imap": 143, "snmp": 161, "ldap": 389, "https": 443, "submissions": 465, "submission": 587, "ldaps": 636, "ftps": 990,
	"imaps": 993, "pop3s": 995, "ms-sql-s": 1433, "oracle": 1521, "radius": 1812, "nfs": 2049, "squid": 3128, "mysql": 3306, "rdp": 3389,
	"ms-wbt-server": 3389, "postgresql": 5432, "sip": 5060, "http-alt": 8080, "webcache": 8080,
}

// Port parses a port number or a well-known service name.
func Port(s string) (uint16, error) {
	if n, ok := ports[s]; ok {
		return n, nil
	}
	n, err := strconv.ParseUint(s, 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%q is neither a port nor a well-known service name: use the port number", s)
	}
	return uint16(n), nil
}

// Resolver resolves a host name, as the old program did when it started.
type Resolver func(host string) (netip.Addr, error)

// addr parses an IP address, with or without brackets, or resolves a host name.
func (r *Report) addr(at Place, s string) (netip.Addr, error) {
	a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
	switch {
	case err == nil && a.Zone() == "":
		return a.Unmap(), nil
	case s == "" || r.Names == nil || strings.ContainsAny(s, "[]:%"):
		return netip.Addr{}, fmt.Errorf("%q is not an address: use an IP address", s)
	}
	if a, err = r.Names(s); err != nil {
		return a, fmt.Errorf("%q is not an address, and the name cannot be resolved here: use an IP address", s)
	}
	r.Changed(at, "%s currently resolves to %s; that address is used instead of the name, because the cluster does not resolve names", s, a)
	return a.Unmap(), nil
}

// AddrPort parses ADDRESS[:PORT], with an IPv6 address in brackets. A host name is resolved, which is noted at the line at.
func (r *Report) AddrPort(at Place, s string) (ap netip.AddrPort, hasPort bool, err error) {
	host, port := s, ""
	isBareIPv6 := !strings.HasPrefix(s, "[") && strings.Count(s, ":") > 1
	if i := strings.LastIndexByte(s, ':'); i >= 0 && !strings.HasSuffix(s, "]") && !isBareIPv6 {
		host, port, hasPort = s[:i], s[i+1:], true
	}
	a, err := r.addr(at, host)
	if err != nil {
		return ap, hasPort, err
	}
	var n uint16
	if hasPort {
		n, err = Port(port)
	}
	return netip.AddrPortFrom(a, n), hasPort, err
}

// PrefixLength parses a prefix length such as 24, or a netmask such as 255.255.255.0, for the address family of addr.
func PrefixLength(s string, addr netip.Addr) (int, error) {
	if n, err := strconv.Atoi(s); err == nil && n >= 0 && n <= addr.BitLen() {
		return n, nil
	}
	if mask, err := netip.ParseAddr(s); err == nil && addr.Is4() && mask.Is4() {
		b := mask.As4()
		if ones, size := net.IPMask(b[:]).Size(); size != 0 {
			return ones, nil
		}
	}
	return 0, fmt.Errorf("%q is neither a prefix length nor a netmask", s)
}
