package vip

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/resources"
)

// config holds the parameters of an IPaddr2 resource. Most comments name the parameter.
type config struct {
	ip            netip.Addr
	nic           string // "" chooses the device by route
	bits          int    // prefix length; -1 takes it from the route
	broadcast     string // "", "+", "-" or an address
	label         string
	lvs           bool // lvs_support: keep the address on lo while it is stopped
	checkLink     bool
	linkUp        bool
	flush         bool
	count         int           // arp_count: announcements after a start
	interval      time.Duration // arp_interval: the time between those
	monitorCount  int           // arp_count_refresh: announcements in each monitor
	refresh       time.Duration // announce_refresh: the time between later announcements
	drainTimeout  time.Duration
	background    bool   // arp_bg: a start does not wait for the announcements
	duplicate     string // duplicate_check: "refuse", "warn" or "off"
	nodad         bool
	noprefixroute bool
	preferred     int // preferred_lft in seconds; -1 is forever
	provider      provider
}

// read parses and validates the parameters. It does not access the machine.
func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	c := config{
		nic: v.String("nic"), bits: -1, broadcast: v.String("broadcast"), label: v.String("iflabel"),
		lvs: v.Bool("lvs_support"), count: v.Int("arp_count"), monitorCount: v.Int("arp_count_refresh"),
		interval: time.Duration(v.Int("arp_interval")) * time.Millisecond, refresh: v.Duration("announce_refresh"),
		background: v.Bool("arp_bg"), duplicate: v.String("duplicate_check"),
		nodad: v.Bool("nodad"), noprefixroute: v.Bool("noprefixroute"), preferred: -1, checkLink: v.Bool("link_check"),
		linkUp: v.Bool("link_up"), flush: v.Bool("flush_routes"), drainTimeout: v.Duration("drain_timeout"),
	}
	var errs []error
	problem := func(name, format string, args ...any) {
		errs = append(errs, Metadata.Wrong(name, format, args...))
	}
	if c.ip, err = netip.ParseAddr(v.String("ip")); err != nil || c.ip.Zone() != "" {
		problem("ip", "%q is not an IP address", v.String("ip"))
	}
	c.ip = c.ip.Unmap()
	if device, label, ok := strings.Cut(c.nic, ":"); ok && device != "" { // "eth0:web" also gives the label
		c.nic = device
		c.label = cmp.Or(c.label, label)
	}
	if !links.ValidName(c.nic) {
		problem("nic", "%q is not a valid device name", c.nic)
	}
	if s := v.String("cidr_netmask"); s != "" {
		if c.bits, err = prefixLength(s, c.ip.BitLen()); err != nil {
			problem("cidr_netmask", "%v", err)
		}
	}
	isKeyword := c.broadcast == "" || c.broadcast == "+" || c.broadcast == "-"
	if b, err := netip.ParseAddr(c.broadcast); !isKeyword && (err != nil || !b.Is4()) {
		problem("broadcast", "%q is not an IPv4 address, \"+\" or \"-\"", c.broadcast)
	}
	if c.label != "" && (len(c.nic)+1+len(c.label) >= unix.IFNAMSIZ || strings.ContainsAny(c.label, " \t\n")) {
		problem("iflabel", "%q is not a valid label: it must not contain whitespace, and the device name and label together may have at most %d characters", c.label, unix.IFNAMSIZ-2)
	}
	switch c.duplicate {
	case "refuse", "warn", "off":
	default:
		problem("duplicate_check", "%q is not valid: use refuse, warn or off", c.duplicate)
	}
	if s := v.String("preferred_lft"); s != "forever" {
		if c.preferred, err = strconv.Atoi(s); err != nil || c.preferred < 0 {
			problem("preferred_lft", "%q is neither a number of seconds nor \"forever\"", s)
		}
	}
	if c.ip.Is6() && v.Bool("lvs_ipv6_addrlabel") {
		c.preferred = 0
	}
	for _, name := range unsupportedParams {
		if enabled, err := resources.ParseBool(params[name]); params[name] != "" && (err != nil || enabled) { // "false" is accepted
			problem(name, "not supported by this agent; use ocf:heartbeat:IPaddr2 from the resource-agents package")
		}
	}
	c.provider, err = readProvider(v)
	return c, errors.Join(append(errs, err)...)
}

// prefixLength reads "24" or "255.255.255.0".
func prefixLength(s string, most int) (int, error) {
	if ip := net.ParseIP(s).To4(); ip != nil && most == 32 {
		ones, size := net.IPMask(ip).Size()
		if size == 0 {
			return 0, fmt.Errorf("%q is not a netmask", s)
		}
		return ones, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > most {
		return 0, fmt.Errorf("%q is not a valid prefix length; the maximum is %d", s, most)
	}
	return n, nil
}

// broadcastOf returns the broadcast address of an IPv4 subnet, invalid when it has none.
func broadcastOf(p netip.Prefix) netip.Addr {
	if !p.Addr().Is4() || p.Bits() > 30 {
		return netip.Addr{}
	}
	b := p.Masked().Addr().As4()
	for i := p.Bits(); i < 32; i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	return netip.AddrFrom4(b)
}
