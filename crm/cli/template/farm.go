package template

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/service/cluster"
	"systole/crm/service/inspect"
)

// This file has the variables that turn lamp-pair into a farm, and what follows from them. The texts are in farm/.

var farmVariables = []Variable{
	{Name: "webs", Meaning: "the machines that serve visitors behind LVS; with none, the active machine serves alone", Default: "none", kind: nodeSet, asked: never, unsaved: true},
	{Name: "php", Meaning: "the machines that run PHP for nginx; with none, each web machine runs its own", Default: "none", kind: nodeSet, asked: never, unsaved: true},
	{Name: "directors", Meaning: "the machines that can be the LVS director; with none, it is the active machine", Default: "none", kind: nodeSet, asked: never, unsaved: true},
	{Name: "share-address", Meaning: "a free address at which a farm reaches the active machine; \"auto\" is one that no router forwards", Default: "auto",
		kind: addressOrAuto, asked: never, unsaved: true},
	{Name: "machines", Meaning: "the addresses and NICs of a farm's machines, in the network of the virtual IP", Default: "none",
		kind: orNone(listOf(0, "NODE/ADDRESS/NIC", placeKind)), asked: never, unsaved: true, found: "detected: the machines' networks", find: findPlaces},
}

var (
	// nodeSet does not claim its nodes, because a machine can have several roles.
	nodeSet = orNone(kind{"nodes, separated by commas", func(s string) (value, error) {
		v, err := nodes(0, "NODE", ipv4).parse(s)
		return value{text: union(v.text)}, err
	}})
	addressOrAuto = kind{"an IP address, or auto", func(s string) (value, error) {
		if s == "auto" {
			return value{text: s}, nil
		}
		return anyAddress.parse(s)
	}}
	placeKind = kind{"NODE/ADDRESS/NIC", func(s string) (value, error) {
		p := readPlace(s)
		if p.NIC == "" {
			return value{}, fmt.Errorf("%q is not NODE/ADDRESS/NIC, such as c/192.0.2.13/eth0", s)
		}
		address, err1 := anyAddress.parse(p.Address)
		_, err2 := device.parse(p.NIC)
		p.Address = address.text
		return value{text: p.String()}, cmp.Or(cluster.CheckName(p.Node), err1, err2)
	}}
)

// union joins lists of nodes.
func union(lists ...string) string {
	var all []string
	for _, list := range lists {
		all = append(all, items(list)...)
	}
	return strings.Join(sortedSet(all), ",")
}

// instancesOn is never 1, which would mean that a second instance does harm.
func instancesOn(nodes string) int { return max(2, len(items(nodes))) }

// place is where a machine is in the network of the virtual IP.
type place struct{ Node, Address, NIC string }

func readPlace(text string) (p place) {
	p.Node, text, _ = strings.Cut(text, "/")
	p.Address, p.NIC, _ = strings.Cut(text, "/")
	return p
}

func (p place) String() string { return p.Node + "/" + p.Address + "/" + p.NIC }

// places returns those that are known of a list of nodes.
func (v values) places(nodes string) (all []place) {
	for _, text := range items(v["machines"]) {
		if p := readPlace(text); slices.Contains(items(nodes), p.Node) {
			all = append(all, p)
		}
	}
	return all
}

func (v values) isFarm() bool     { return union(v["webs"], v["php"], v["directors"]) != "" }
func (v values) everyone() string { return union(v["nodes"], v["webs"], v["php"], v["directors"]) }

// further are the machines of a farm besides the pair.
func (v values) further() []string {
	if !v.isFarm() {
		return nil
	}
	return without(items(v.everyone()), items(v["nodes"]))
}

// findPlaces keeps what was saved of a machine, unless that machine now says otherwise.
func findPlaces(c Cluster, v values) string {
	if !v.isFarm() {
		return ""
	}
	_, list, _ := strings.Cut(c.lastPrepared().Answers, "\nmachines=")
	list, _, _ = strings.Cut(list, "\n")
	var found []string
	for _, node := range items(v.everyone()) {
		m, _ := c.machine(node)
		m.Nets = slices.DeleteFunc(slices.Clone(m.Nets), c.isVirtual)
		saved := values{"machines": list}.places(node)
		switch own := netOf(m, v["address"]); {
		case saved != nil && (m.Nets == nil || saved[0].fits(m)):
			found = append(found, saved[0].String())
		case own.Device != "":
			found = append(found, place{node, own.Address.Addr().String(), own.Device}.String())
		}
	}
	return strings.Join(found, ",")
}

func (c Cluster) isVirtual(n inspect.Net) bool {
	for _, address := range c.VirtualIPs {
		if address == n.Address.Addr().String() {
			return true
		}
	}
	return false
}

func (p place) fits(m inspect.Machine) bool {
	return slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Device == p.NIC && n.Address.Addr().String() == p.Address })
}

func isIPv6(address string) bool { return strings.Contains(address, ":") }

func checkFarm(v values) error {
	switch {
	case !v.isFarm() && (v["share_address"] != "auto" || v["machines"] != "none"):
		return errors.New("share-address and machines apply only to a farm; add webs=NODE,NODE, or leave them out")
	case !v.isFarm():
		return nil
	case v["app_layout"] != ownApp:
		return errors.New("a farm cannot run the distribution's WordPress; specify app=upstream, which also converts a running site with --update")
	case v["php"] != "none" && v["web"] != "nginx":
		return errors.New("php= needs web=nginx, because Apache runs PHP itself; list those machines in webs= instead")
	case len(items(v["directors"])) == 1:
		return errors.New("directors: the site would fail with its only director; specify at least two machines, or none")
	case v["share_address"] != "auto" && isIPv6(v["share_address"]) != isIPv6(v["address"]):
		return errors.New("share-address must be in the same address family (IPv4 or IPv6) as the virtual IP")
	}
	return checkPlaces(v)
}

func checkPlaces(v values) error {
	taken := []string{v["address"], v["share_address"]}
	if host(v["share_address"]) == v["storage_server"] {
		return errors.New("share-address is the address of the NFS server; specify a free one")
	}
	for _, node := range items(v.everyone()) {
		at := v.places(node)
		switch {
		case len(at) != 1 || isIPv6(at[0].Address) != isIPv6(v["address"]):
			return fmt.Errorf("no address of %s is known in the network of %s; join it to the cluster and start it, or list all of %s once in machines=NODE/ADDRESS/NIC,…",
				node, v["address"], v.everyone())
		case slices.Contains(taken, at[0].Address):
			return fmt.Errorf("%s is the address of %s, and is also used for something else; correct machines=, address= or share-address=", at[0].Address, node)
		}
		taken = append(taken, at[0].Address)
	}
	return nil
}

// freshOptions let each machine see at once a file that another has made, and a change after a second.
const freshOptions = "actimeo=1,lookupcache=positive"

// farmValues adds what the texts in farm/ need.
func farmValues(v values) values {
	if !v.isFarm() {
		return v.with("farm", "")
	}
	v = v.with("farm", "yes").with("fresh", freshOptions)
	v["everyone"] = v.everyone()
	v["web_nodes"] = cmp.Or(union(v["webs"]), v["nodes"])
	if v["web"] == "nginx" {
		v["php_nodes"] = cmp.Or(union(v["php"]), v["web_nodes"])
	}
	v["mounters"] = union(v["web_nodes"], v["php_nodes"])
	v["php_clients"] = union(v["web_nodes"], v["nodes"])
	v["route_nodes"] = union(v["mounters"], v["directors"])
	v["real_nodes"] = v["web_nodes"]
	if v["directors"] != "none" { // either machine of the pair may be the fallback
		v["real_nodes"] = union(v["web_nodes"], v["nodes"])
	}
	v["usual_nic"] = v.places(v["nodes_1"])[0].NIC
	v["vip_nic"] = v["interface"]
	if slices.ContainsFunc(v.places(v["directors"]), func(p place) bool { return p.NIC != v["interface"] }) {
		v["vip_nic"] = "auto"
	}
	if v["storage_kind"] == "nfs" {
		v["mount_options"] += "," + freshOptions
	}
	return farmAddresses(v)
}

// farmAddresses derives its numbers from the virtual IP, so that two farms in one network differ.
func farmAddresses(v values) values {
	sum := sha256.Sum256([]byte(v["address"]))
	v["sync_id"] = fmt.Sprint(2 + sum[0]%250)
	share := netip.AddrFrom4([4]byte{169, 254, 32 + sum[1]%128, 1 + sum[2]%254}) // clouds use the ranges above and below
	v["loopback"] = "127.0.0.1"
	if isIPv6(v["address"]) {
		share = netip.AddrFrom16([16]byte{0xfd, sum[1], sum[2], sum[3], sum[4], sum[5], 15: 1})
		v["loopback"] = "::1"
	}
	v["share"] = share.String()
	v["share_bits"] = fmt.Sprint(share.BitLen())
	if v["share_address"] != "auto" {
		v["share"] = v["share_address"]
	}
	v["fallback"] = v["share"]
	if v["directors"] == "none" {
		v["fallback"] = v["loopback"]
	}
	return v
}

// IsFarm says that several machines serve the site.
func (l Lamp) IsFarm() bool { return l.values.isFarm() }

// Share is the step that new files need in a farm.
func (l Lamp) Share() Step {
	return Step{What: "prepare the files for the farm", Action: l.values.shareAction()}
}
