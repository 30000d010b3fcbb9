package route

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file has the helpers for parsing and comparing the parameters of Route and IPsrcaddr.

// tables and protocols map iproute2's standard names (rt_tables, rt_protos) to the kernel's numbers.
var (
	tables    = map[string]int{"": unix.RT_TABLE_MAIN, "main": unix.RT_TABLE_MAIN, "local": unix.RT_TABLE_LOCAL, "default": unix.RT_TABLE_DEFAULT}
	protocols = map[string]int{"kernel": unix.RTPROT_KERNEL, "boot": unix.RTPROT_BOOT, "static": unix.RTPROT_STATIC, "dhcp": unix.RTPROT_DHCP, "ra": unix.RTPROT_RA}
)

// number parses a number, or returns the number of one of the names.
func number(names map[string]int, s string) (int, error) {
	if n, ok := names[s]; ok {
		return n, nil
	}
	n, err := strconv.ParseUint(s, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%q is neither a number nor a known name", s)
	}
	return int(n), nil
}

// tableNumber is like number for a routing table, and also knows the names in /etc/iproute2.
func tableNumber(name string) (int, error) {
	n, err := number(tables, name)
	if err == nil {
		return n, nil
	}
	files, _ := filepath.Glob("/etc/iproute2/rt_tables.d/*.conf")
	for _, file := range append(files, "/etc/iproute2/rt_tables") {
		text, _ := os.ReadFile(file) // each is optional
		if n, ok := parseTables(string(text))[name]; ok {
			return n, nil
		}
	}
	return 0, err
}

func parseTables(text string) map[string]int {
	numbers := map[string]int{}
	for line := range strings.Lines(text) {
		var n int
		var name string
		if _, err := fmt.Sscan(line, &n, &name); err == nil && n > 0 {
			numbers[name] = n
		}
	}
	return numbers
}

// anywhere returns the destination of a default route.
func anywhere(v6 bool) netip.Prefix {
	if v6 {
		return netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
}

// network reads a network, or a host without a prefix length.
func network(s string) (netip.Prefix, error) {
	if p, err := netip.ParsePrefix(s); err == nil {
		return p.Masked(), nil
	}
	a, err := netip.ParseAddr(s)
	if err != nil || a.Zone() != "" {
		return netip.Prefix{}, fmt.Errorf("%q is not a valid network", s)
	}
	return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), nil
}

// prefixLength reads "24" or "255.255.255.0".
func prefixLength(s string, most int) (int, error) {
	if ip := net.ParseIP(s).To4(); ip != nil && most == 32 {
		if ones, size := net.IPMask(ip).Size(); size != 0 {
			return ones, nil
		}
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > most {
		return 0, fmt.Errorf("%q is not a valid prefix length; the maximum is %d", s, most)
	}
	return n, nil
}

// ipNet converts a prefix for the netlink library.
func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// sameIP compares an address of a route with a configured one.
func sameIP(have, want netip.Addr) bool {
	if want.IsUnspecified() { // the kernel omits an address of 0.0.0.0 or ::
		return !have.IsValid()
	}
	return have == want
}

// words joins pairs of a label and a value for a message, and skips those without a value.
func words(pairs ...string) string {
	var b []string
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			b = append(b, strings.TrimSpace(pairs[i]+" "+pairs[i+1]))
		}
	}
	return strings.Join(b, " ")
}
