package realserver

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/agents/internal/links"
)

// mode is how the director forwards to this node.
type mode string

const (
	direct mode = "dr"
	tunnel mode = "tun"
	nat    mode = "nat"
)

// config is one resource as configured.
type config struct {
	mode    mode
	vips    []netip.Addr
	nic     string // "" is by mode and family
	gateway netip.Addr
	ports   []uint16
	drain   time.Duration
	backend string
}

// read checks the parameters. Of the machine, it looks up only the main name of the device.
func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	c := config{mode: mode(v.String("mode")), nic: links.MainName(v.String("nic")), drain: v.Duration("drain_timeout")}
	c.backend = v.String("backend")
	var errs []error
	problem := func(name, format string, args ...any) {
		errs = append(errs, Metadata.Wrong(name, format, args...))
	}
	if !slices.Contains([]mode{direct, tunnel, nat}, c.mode) {
		problem("mode", "%q is not valid: use dr, tun or nat", c.mode)
	}
	for _, s := range words(v.String("vip")) {
		ip, err := netip.ParseAddr(s)
		switch ip = ip.Unmap(); {
		case err != nil || ip.Zone() != "":
			problem("vip", "%q is not a plain IP address; specify the address without a prefix length", s)
		case ip.IsUnspecified() || ip.IsLoopback() || ip.IsMulticast():
			problem("vip", "%v cannot be a virtual address", ip)
		case !slices.Contains(c.vips, ip):
			c.vips = append(c.vips, ip)
		}
	}
	if len(c.vips) == 0 && c.mode != nat && v.String("vip") == "" {
		problem("vip", "required with mode=%s; set it to the virtual addresses", c.mode)
	}
	if !links.ValidName(c.nic) {
		problem("nic", "%q is not a valid device name", c.nic)
	}
	if s := v.String("gateway"); s != "" {
		if c.gateway, err = netip.ParseAddr(s); err != nil {
			problem("gateway", "%q is not an IP address", s)
		} else if c.mode != nat {
			problem("gateway", "this parameter applies only to mode=nat, where replies pass through the director: remove the parameter, or set mode=nat")
		}
		c.gateway = c.gateway.Unmap()
	}
	for _, s := range words(v.String("ports")) {
		n, err := strconv.ParseUint(s, 10, 16)
		if err != nil || n == 0 {
			problem("ports", "%q is not a port number", s)
			continue
		}
		c.ports = append(c.ports, uint16(n))
	}
	return c, errors.Join(errs...)
}

func words(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' || r == '\n' })
}

// device is where a virtual address belongs when this node is only a real server.
func (c config) device(vip netip.Addr) string {
	switch {
	case c.nic != "":
		return c.nic
	case c.mode == tunnel && vip.Is4():
		return "tunl0"
	case c.mode == tunnel:
		return "ip6tnl0"
	}
	return loopback
}

// local are the addresses this node must hold: none behind masquerading.
func (c config) local() []netip.Addr {
	if c.mode == nat {
		return nil
	}
	return c.vips
}

// sysctlRule is one kernel setting (below /proc/sys) and the values that will do. The
// first is written when the present one is none of them.
type sysctlRule struct {
	key      string
	accepted []string
}

// sysctlRules are the settings of the mode. towards is the device to the gateway.
//
// The kernel takes the larger of all and the device for arp_ignore, arp_announce
// and rp_filter (Documentation/networking/ip-sysctl.rst), so all decides what
// no device may undercut.
func (c config) sysctlRules(towards string) []sysctlRule {
	var ns []sysctlRule
	add := func(family, setting string, devices []string, accepted ...string) {
		for _, d := range devices {
			ns = append(ns, sysctlRule{"net/" + family + "/conf/" + d + "/" + setting, accepted})
		}
	}
	for _, vip := range c.local() {
		if d := c.device(vip); vip.Is4() {
			add("ipv4", "arp_ignore", []string{"all", d}, arpIgnoreValues...)
			add("ipv4", "arp_announce", []string{"all", d}, "2")
			if c.mode == tunnel {
				// The reply's way is not back through the tunnel: a strict filter drops the
				// request. 2 on the device also beats a 1 of all.
				add("ipv4", "rp_filter", []string{d}, "2")
			}
		}
	}
	if c.gateway.Is4() && towards != "" {
		// On one network the director tells its senders of the shorter way; replies on it are lost.
		add("ipv4", "accept_redirects", []string{"all", towards}, "0")
	}
	if c.gateway.Is6() && towards != "" {
		add("ipv6", "accept_redirects", []string{towards}, "0")
	}
	slices.SortFunc(ns, func(a, b sysctlRule) int { return strings.Compare(a.key, b.key) })
	return slices.CompactFunc(ns, func(a, b sysctlRule) bool { return a.key == b.key })
}

// arpIgnoreValues are the values of arp_ignore by which a device does not answer for an
// address that another one holds; 3 and above 8 do not keep quiet for one of lo.
var arpIgnoreValues = []string{"1", "2", "8"}
