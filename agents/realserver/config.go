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

// config holds the parameters of one resource.
type config struct {
	mode    mode
	vips    []netip.Addr
	nic     string // "" chooses the device by mode and family
	gateway netip.Addr
	ports   []uint16
	drain   time.Duration // the parameter drain_timeout
	backend string        // a resource that the server's requests depend on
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
		ip = ip.Unmap()
		switch {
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

// device returns where a virtual address belongs when this node is only a real server.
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

// local returns the addresses that this node must hold: none in NAT mode.
func (c config) local() []netip.Addr {
	if c.mode == nat {
		return nil
	}
	return c.vips
}

// sysctlRule is a setting below /proc/sys with its accepted values. The first is written if the current one is not accepted.
type sysctlRule struct {
	key      string
	accepted []string
}

// sysctlRules returns the settings that the mode needs. gatewayDevice is the device that leads to the gateway. For
// arp_ignore, arp_announce and rp_filter, the kernel uses the larger of conf/all and the device's own value.
func (c config) sysctlRules(gatewayDevice string) []sysctlRule {
	var rules []sysctlRule
	add := func(family, setting string, devices []string, accepted ...string) {
		for _, d := range devices {
			rules = append(rules, sysctlRule{"net/" + family + "/conf/" + d + "/" + setting, accepted})
		}
	}
	for _, vip := range c.local() {
		if d := c.device(vip); vip.Is4() {
			add("ipv4", "arp_ignore", []string{"all", d}, arpIgnoreValues...)
			add("ipv4", "arp_announce", []string{"all", d}, "2")
			if c.mode == tunnel {
				// Replies do not go back through the tunnel, so strict reverse path filtering (1) would drop the requests.
				add("ipv4", "rp_filter", []string{d}, "2")
			}
		}
	}
	if c.gateway.Is4() && gatewayDevice != "" {
		// On a shared network, the director's redirects would make replies bypass it.
		add("ipv4", "accept_redirects", []string{"all", gatewayDevice}, "0")
	}
	if c.gateway.Is6() && gatewayDevice != "" {
		add("ipv6", "accept_redirects", []string{gatewayDevice}, "0")
	}
	slices.SortFunc(rules, func(a, b sysctlRule) int { return strings.Compare(a.key, b.key) })
	return slices.CompactFunc(rules, func(a, b sysctlRule) bool { return a.key == b.key })
}

// arpIgnoreValues are the values of arp_ignore with which a device does not answer for an address on lo.
var arpIgnoreValues = []string{"1", "2", "8"}
