package vrrp

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/resources"
)

// This file describes and checks the parameters. It never looks at the machine, and never repeats the password.

// Metadata describes the agent.
var Metadata = resources.Metadata{
	Name: "vrrp", Version: "1.0", API: "1.0",
	Short: "Shares addresses with VRRP routers",
	Long: "Makes the cluster one VRRP router beside keepalived or a hardware router. Run it as a clone, ordered before the group with the addresses, which are resources of ocf:systole:IPaddr2. " +
		"The node that has them advertises, also while its daemon restarts. " +
		"A node attribute says whether the cluster may have them: location web-by-vrrp web rule -inf: not_defined vrrp or vrrp ne ready. " +
		"Its other values are listening (for three intervals after the start), backup (another master goes first), mismatch (another master has other settings) and fault (no link); the log has the details. " +
		"When a master of higher priority appears, the addresses are removed at once, and their monitors report that. Give the addresses a failure-timeout, because a start that VRRP refuses counts as a failure. The virtual MAC address is not used.",
	Parameters: []resources.Parameter{
		{Name: "addresses", Type: resources.ParamString, Required: true, Unique: true, Short: "Addresses in the advertisements",
			Long: "IPv4 or IPv6 addresses without prefix length, separated by blanks: the same as the other routers advertise."},
		{Name: "excluded", Type: resources.ParamString, Short: "Addresses that move along",
			Long: "Addresses of either family that the master has too, but does not advertise."},
		{Name: "nic", Type: resources.ParamString, Required: true, Short: "Network device", Long: "The device on which advertisements are sent and received."},
		{Name: "router_id", Type: resources.ParamInteger, Required: true, Short: "Virtual router id", Long: "From 1 to 255."},
		{Name: "priority", Type: resources.ParamInteger, Default: "100", Short: "Priority of the cluster",
			Long: "From 1 to 254, the same on all nodes. No other router should have it: its advertisements would be taken for those of a node."},
		{Name: "preempt", Type: resources.ParamBoolean, Default: "true", Short: "Take over from a lower priority", Long: "If false, the cluster stays back while any other router is master."},
		{Name: "version", Type: resources.ParamInteger, Default: "3", Short: "Version of VRRP", Long: "2 (RFC 3768) or 3 (RFC 9568). IPv6 needs 3."},
		{Name: "interval", Type: resources.ParamTime, Default: "1s", Short: "Time between advertisements",
			Long: "In version 2 whole seconds up to 255, in version 3 a multiple of 10ms up to 40.95s."},
		{Name: "password", Type: resources.ParamString, Private: true, Short: "Simple password",
			Long: "Version 2 only. The first 8 bytes count, and are sent as plain text. Keep it out of the configuration with crm resource secret set."},
		{Name: "peers", Type: resources.ParamString, Short: "Where advertisements go",
			Long: "The addresses of the other routers and of all nodes, separated by blanks, or a multicast group. Left out, it is 224.0.0.18 or ff02::12."},
		{Name: "source", Type: resources.ParamString, Short: "Source address of advertisements", Long: "Left out, it is the device's oldest address; for IPv6 multicast a link-local one."},
		{Name: "pseudo_header", Type: resources.ParamBoolean, Default: "true", Short: "Kind of checksum for IPv4 in version 3",
			Long: "True covers the IP pseudo-header, as keepalived expects by default. False does not, as RFC 9568 says and many routers expect."},
		{Name: "attribute", Type: resources.ParamString, Default: "vrrp", Unique: true, Short: "Node attribute for the state", Long: "Each virtual router needs its own."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "5s", Interval: "1s", Depth: "0"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// config is one virtual router as configured.
type config struct {
	advert                 // what it sends
	all       []netip.Addr // advertised and excluded
	nic       string
	peers     []netip.Addr // never empty
	source    netip.Addr   // invalid: one of the device
	preempt   bool
	attribute string
}

// Check returns what is wrong with the parameters of a resource.
func Check(params map[string]string) error {
	_, err := read(params)
	return err
}

func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	var errs []error
	require := func(ok bool, name, format string, args ...any) {
		if !ok {
			errs = append(errs, Metadata.Wrong(name, format, args...))
		}
	}
	list := func(name string) (ips []netip.Addr) {
		for _, word := range strings.Fields(v.String(name)) {
			ip, err := netip.ParseAddr(word)
			require(err == nil && ip.Zone() == "", name, "%q is not an IP address", word)
			if err == nil && !slices.Contains(ips, ip.Unmap()) {
				ips = append(ips, ip.Unmap())
			}
		}
		return ips
	}
	number := func(name string, most int) uint8 {
		require(v.Int(name) >= 1 && v.Int(name) <= most, name, "%d is not a number from 1 to %d", v.Int(name), most)
		return uint8(v.Int(name))
	}
	c := config{
		advert: advert{version: uint8(v.Int("version")), routerID: number("router_id", 255), priority: number("priority", 254), interval: v.Duration("interval").Round(time.Microsecond), addresses: list("addresses")},
		nic:    v.String("nic"), peers: list("peers"), preempt: v.Bool("preempt"), attribute: v.String("attribute"),
	}
	c.all = slices.Concat(c.addresses, list("excluded"))
	require(v.Int("version") == 2 || v.Int("version") == 3, "version", "%d is neither 2 nor 3", v.Int("version"))
	require(len(c.nic) < unix.IFNAMSIZ && !strings.ContainsAny(c.nic, "/ :"), "nic", "%q is not the name of a device", c.nic)
	if len(c.addresses) == 0 || len(c.addresses) > 255 {
		return c, errors.Join(append(errs, Metadata.Wrong("addresses", "name from 1 to 255 addresses"))...)
	}

	v6 := c.addresses[0].Is6()
	alike := func(ips []netip.Addr) bool {
		return !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return ip.Is6() != v6 })
	}
	source := list("source")
	require(alike(c.addresses), "addresses", "IPv4 and IPv6 are mixed: name those of one family as excluded")
	require(alike(c.peers), "peers", "they must be of the same family as the addresses")
	require(alike(source) && len(source) <= 1, "source", "name one address, of the same family as the addresses")
	if len(source) > 0 {
		c.source = source[0]
	}
	if len(c.peers) == 0 {
		c.peers = []netip.Addr{netip.MustParseAddr(map[bool]string{false: "224.0.0.18", true: "ff02::12"}[v6])}
	}

	step, most := centisecond, 0xfff*centisecond
	if c.version == 2 {
		step, most = time.Second, 255*time.Second
	}
	require(c.interval >= step && c.interval <= most && c.interval%step == 0, "interval", "version %d needs a multiple of %v, up to %gs", c.version, step, most.Seconds())
	require(c.version == 3 || !v6, "version", "IPv6 needs version 3")
	require(v.Bool("pseudo_header") || !v6, "pseudo_header", "the checksum for IPv6 always has it")
	c.pseudo = c.version == 3 && v.Bool("pseudo_header")
	if password := v.String("password"); password != "" {
		require(c.version == 2, "password", "version 3 has no passwords: remove it, or set version=2")
		c.auth = authPassword
		copy(c.password[:], password)
	}
	return c, errors.Join(errs...)
}
