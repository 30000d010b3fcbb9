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

// This file describes and validates the parameters. It never accesses the machine, and no error quotes the password.

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "vrrp", Version: "1.0", API: "1.0",
	Short: "Shares virtual IPs with VRRP routers",
	Long: "Makes the whole cluster act as a single VRRP router alongside keepalived or a hardware router. Configure the resource as a clone, and order it before the group that contains the virtual IPs. The virtual IPs must be ocf:systole:IPaddr2 resources. " +
		"The node that holds the addresses sends the advertisements, even while systoled is restarting. " +
		"When VRRP allows the cluster to hold the addresses, the agent sets a node attribute (named vrrp by default) to \"ready\". To keep the group stopped until then, use the attribute in a location rule, such as \"location web-by-vrrp web rule -inf: not_defined vrrp or vrrp ne ready\". " +
		"The other values of the attribute are \"listening\" (for three advertisement intervals after the start), \"backup\" (another master takes precedence), \"mismatch\" (another master has different settings) and \"fault\" (no link); see the log for details. " +
		"When a master with a higher priority appears, the addresses are removed immediately and their monitors fail. An IPaddr2 resource also fails to start unless VRRP allows the cluster to hold the address. Set failure-timeout on the group (for example, meta failure-timeout=30s), so that these failures expire and the cluster tries again. The virtual MAC address is not used.",
	Parameters: []resources.Parameter{
		{Name: "addresses", Type: resources.ParamString, Required: true, Unique: true, Short: "Addresses to advertise",
			Long: "Space-separated IPv4 or IPv6 addresses without a prefix length. They must match the addresses that the other routers advertise."},
		{Name: "excluded", Type: resources.ParamString, Short: "Addresses that fail over but are not advertised",
			Long: "Additional IPv4 or IPv6 addresses that the master holds but leaves out of its advertisements."},
		{Name: "nic", Type: resources.ParamString, Required: true, Short: "Network interface", Long: "The interface on which advertisements are sent and received."},
		{Name: "router_id", Type: resources.ParamInteger, Required: true, Short: "Virtual router ID", Long: "From 1 to 255."},
		{Name: "priority", Type: resources.ParamInteger, Default: "100", Short: "VRRP priority of the cluster",
			Long: "A number from 1 to 254, which must be the same on all nodes. Do not give this priority to a router outside the cluster, because that router would be mistaken for a cluster node."},
		{Name: "preempt", Type: resources.ParamBoolean, Default: "true", Short: "Take over from a master with a lower priority", Long: "If false, the cluster stays in the backup state as long as any other router is master."},
		{Name: "version", Type: resources.ParamInteger, Default: "3", Short: "VRRP version", Long: "2 (RFC 3768) or 3 (RFC 9568). IPv6 requires version 3."},
		{Name: "interval", Type: resources.ParamTime, Default: "1s", Short: "Time between advertisements",
			Long: "With VRRP version 2, the interval must be a whole number of seconds, up to 255s. With version 3, it must be a multiple of 10ms, up to 40.95s."},
		{Name: "password", Type: resources.ParamString, Private: true, Short: "Password for simple authentication",
			Long: "A password requires VRRP version 2. Only the first 8 bytes of the password are used, and they are sent in plain text. Use \"crm resource secret set\" to keep the password out of the configuration."},
		{Name: "peers", Type: resources.ParamString, Short: "Destinations of advertisements",
			Long: "Either a multicast group, or the space-separated addresses of the other routers and of all cluster nodes. The default is 224.0.0.18 or ff02::12."},
		{Name: "source", Type: resources.ParamString, Short: "Source address of advertisements", Long: "The default is the oldest address on the interface. For IPv6 multicast, the default is a link-local address."},
		{Name: "pseudo_header", Type: resources.ParamBoolean, Default: "true", Short: "Include the IPv4 pseudo-header in version 3 checksums",
			Long: "By default, keepalived expects the checksum to include the pseudo-header. Many other routers follow RFC 9568 and omit the pseudo-header; to work with them, set this parameter to false."},
		{Name: "attribute", Type: resources.ParamString, Default: "vrrp", Unique: true, Short: "Node attribute that holds the VRRP state", Long: "Each virtual router needs its own attribute."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "5s", Interval: "1s", Depth: "0"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// config holds the parameters of one virtual router.
type config struct {
	advert                 // the advertisement that this router sends
	all       []netip.Addr // advertised and excluded
	nic       string
	peers     []netip.Addr // never empty
	source    netip.Addr   // the zero value chooses an address of the device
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
	require(len(c.nic) < unix.IFNAMSIZ && !strings.ContainsAny(c.nic, "/ :"), "nic", "%q is not a valid interface name", c.nic)
	if len(c.addresses) == 0 || len(c.addresses) > 255 {
		return c, errors.Join(append(errs, Metadata.Wrong("addresses", "specify between 1 and 255 addresses"))...)
	}

	v6 := c.addresses[0].Is6()
	sameFamily := func(ips []netip.Addr) bool {
		return !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return ip.Is6() != v6 })
	}
	source := list("source")
	require(sameFamily(c.addresses), "addresses", "IPv4 and IPv6 cannot be mixed; move the addresses of one family to the \"excluded\" parameter")
	require(sameFamily(c.peers), "peers", "must be in the same family (IPv4 or IPv6) as the advertised addresses")
	require(sameFamily(source) && len(source) <= 1, "source", "must be a single address in the same family (IPv4 or IPv6) as the advertised addresses")
	if len(source) > 0 {
		c.source = source[0]
	}
	if len(c.peers) == 0 {
		group := "224.0.0.18"
		if v6 {
			group = "ff02::12"
		}
		c.peers = []netip.Addr{netip.MustParseAddr(group)}
	}

	step, most := centisecond, 0xfff*centisecond
	if c.version == 2 {
		step, most = time.Second, 255*time.Second
	}
	require(c.interval >= step && c.interval <= most && c.interval%step == 0, "interval", "with VRRP version %d, the interval must be a multiple of %v and at most %gs", c.version, step, most.Seconds())
	require(c.version == 3 || !v6, "version", "IPv6 needs version 3")
	require(v.Bool("pseudo_header") || !v6, "pseudo_header", "cannot be false for IPv6, where the checksum always includes the pseudo-header")
	c.pseudo = c.version == 3 && v.Bool("pseudo_header")
	if password := v.String("password"); password != "" {
		require(c.version == 2, "password", "version 3 does not support passwords; remove the password or set version=2")
		c.auth = authPassword
		copy(c.password[:], password)
	}
	return c, errors.Join(errs...)
}
