package lamp

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/service/cluster"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// This file derives the values of a farm: the two machines with the storage (the pair), plus web, PHP or LVS director machines.
// The active machine of the pair serves its files (by NFS) and its database to the others, at the "share address". The text
// template texts/farm.tmpl calls most of the exported methods.

// NodeSet has the machines of a role, sorted. A machine can have several roles.
type NodeSet []string

func union(sets ...NodeSet) (all NodeSet) {
	for _, set := range sets {
		all = template.Union(all, set)
	}
	return all
}

func (s NodeSet) String() string { return strings.Join(s, ",") }

// Instances returns clone-max for the set. It is at least 2, because 1 would mean that the resource must never run twice.
func (s NodeSet) Instances() int { return max(2, len(s)) }

var (
	nodeList = form.List("nodes", form.Node)
	nodeSet  = form.Or("none", form.Kind[NodeSet]{
		What: nodeList.What, Format: NodeSet.String,
		Parse: func(s string) (NodeSet, error) {
			nodes, err := nodeList.Parse(s)
			return union(nodes), err
		},
	})
)

// NodeAddress is a machine's own address and NIC in the subnet of the virtual IP.
type NodeAddress struct {
	Node    string
	Address netip.Addr
	NIC     string
}

func (p NodeAddress) String() string { return p.Node + "/" + p.Address.String() + "/" + p.NIC }

var nodeAddressList = form.List("NODE/ADDRESS/NIC", form.Kind[NodeAddress]{Parse: parseNodeAddress, Format: NodeAddress.String})

func parseNodeAddress(s string) (NodeAddress, error) {
	node, rest, _ := strings.Cut(s, "/")
	text, nic, _ := strings.Cut(rest, "/")
	if nic == "" {
		return NodeAddress{}, fmt.Errorf("%q is not NODE/ADDRESS/NIC, such as c/192.0.2.13/eth0", s)
	}
	address, wrongAddress := form.Address.Parse(text)
	_, wrongNIC := form.Device.Parse(nic)
	return NodeAddress{node, address, nic}, cmp.Or(cluster.CheckName(node), wrongAddress, wrongNIC)
}

func (p NodeAddress) isOn(m inspect.Machine) bool {
	isThere := func(n inspect.Net) bool { return n.Device == p.NIC && n.Address.Addr() == p.Address }
	return slices.ContainsFunc(m.Nets, isThere)
}

func addressesOf(nodes NodeSet, all []NodeAddress) []NodeAddress {
	return slices.DeleteFunc(slices.Clone(all), func(p NodeAddress) bool { return !slices.Contains(nodes, p.Node) })
}

// Places returns the entries of machines= (own address and NIC) for the given nodes.
func (v *Values) Places(nodes NodeSet) []NodeAddress { return addressesOf(nodes, v.Machines) }

// findAddresses detects the variable machines. It keeps a saved address unless the machine reports that it is gone.
func (v *Values) findAddresses(c template.Cluster) string {
	known, _ := nodeAddressList.Parse(c.ValuesOf(catalog.Lamp)[machinesVariable]) // empty if not a farm
	virtual := slices.Collect(maps.Values(c.VirtualIPs))
	isVirtual := func(n inspect.Net) bool { return slices.Contains(virtual, n.Address.Addr()) }
	var found []NodeAddress
	for _, node := range v.farmNodes() {
		m := c.Machine(node)
		m.Nets = slices.DeleteFunc(slices.Clone(m.Nets), isVirtual)
		saved := addressesOf(NodeSet{node}, known)
		switch own := template.NetOf(m, v.Address); {
		case len(saved) > 0 && (m.Nets == nil || saved[0].isOn(m)): // Nets is nil for an unreachable machine
			found = append(found, saved[0])
		case own.Device != "":
			found = append(found, NodeAddress{node, own.Address.Addr(), own.Device})
		}
	}
	return nodeAddressList.Format(found)
}

// IsFarm reports whether several machines serve the site.
func (v *Values) IsFarm() bool { return union(v.Webs, v.PHP, v.Directors) != nil }

// PairNodes are the machines with the storage.
func (v *Values) PairNodes() NodeSet { return union(v.Nodes.List()) }

// farmNodes returns all machines of a farm, or nil if the site is only a pair.
func (v *Values) farmNodes() NodeSet {
	if !v.IsFarm() {
		return nil
	}
	return union(v.PairNodes(), v.Webs, v.PHP, v.Directors)
}

func (v *Values) extraNodes() []string { return template.Without(v.farmNodes(), v.PairNodes()) }

// WebNodes returns the machines that run the web server: webs=, or else the pair.
func (v *Values) WebNodes() NodeSet {
	if v.Webs == nil {
		return v.PairNodes()
	}
	return v.Webs
}

// PHPNodes returns the machines that run php-fpm: php=, or else the web machines. Apache needs none.
func (v *Values) PHPNodes() NodeSet {
	switch {
	case v.Web != Nginx:
		return nil
	case v.PHP == nil:
		return v.WebNodes()
	}
	return v.PHP
}

// Mounters returns the machines that get the files and the database from the active machine.
func (v *Values) Mounters() NodeSet { return union(v.WebNodes(), v.PHPNodes()) }

// PHPClients returns the machines that may connect to php-fpm.
func (v *Values) PHPClients() NodeSet { return union(v.WebNodes(), v.PairNodes()) }

// RouteNodes returns the machines that need a route to [Values.Share].
func (v *Values) RouteNodes() NodeSet { return union(v.Mounters(), v.Directors) }

// UsualNIC returns the first machine's NIC. The configuration has a rule for each machine with another one.
func (v *Values) UsualNIC() string { return v.Places(NodeSet{v.Nodes.First})[0].NIC }

// DirectorNIC returns the NIC for the virtual IP, or "" if the directors differ and each must detect its own.
func (v *Values) DirectorNIC() string {
	if slices.ContainsFunc(v.Places(v.Directors), func(p NodeAddress) bool { return p.NIC != v.NIC }) {
		return ""
	}
	return v.NIC
}

// FreshOptions returns NFS mount options with which new files are visible at once, and changes after a second.
func (v *Values) FreshOptions() string { return "actimeo=1,lookupcache=positive" }

// seed hashes the virtual IP. The sync ID and share address derive from it, so that farms in one network differ.
func (v *Values) seed() [sha256.Size]byte { return sha256.Sum256([]byte(v.Address.String())) }

// SyncID returns the ID of the IPVS sync daemons, which separates this farm's messages from those of others.
func (v *Values) SyncID() uint8 { return 2 + v.seed()[0]%250 }

// Share returns the address at which the farm reaches the active machine: share-address=, or a derived private one.
func (v *Values) Share() netip.Addr {
	switch seed := v.seed(); {
	case v.ShareAddress.IsValid():
		return v.ShareAddress
	case v.Address.Is6():
		return netip.AddrFrom16([16]byte{0xfd, seed[1], seed[2], seed[3], seed[4], seed[5], 15: 1})
	default: // clouds use the rest of 169.254.0.0/16
		return netip.AddrFrom4([4]byte{169, 254, firstShareSubnet + seed[1]%shareSubnets, 1 + seed[2]%254})
	}
}

// shareAddress also accepts the link-local addresses that [Values.Share] derives, because a farm keeps its own when
// the virtual IP changes.
var shareAddress = form.Kind[netip.Addr]{
	What: form.Address.What, Format: form.Address.Format,
	Parse: func(s string) (netip.Addr, error) {
		if a, err := netip.ParseAddr(s); err == nil && a.Is4() && a.IsLinkLocalUnicast() {
			if subnet := a.As4()[2]; subnet >= firstShareSubnet && subnet < firstShareSubnet+shareSubnets {
				return a, nil
			}
		}
		return form.Address.Parse(s)
	},
}

// The third byte of a derived IPv4 address is one of these.
const firstShareSubnet, shareSubnets = 32, 128

// Loopback returns the loopback address in the family of the virtual IP.
func (v *Values) Loopback() netip.Addr {
	if v.Address.Is6() {
		return netip.IPv6Loopback()
	}
	return netip.AddrFrom4([4]byte{127, 0, 0, 1})
}

// Fallback returns the address at which the director reaches the active machine's web server.
func (v *Values) Fallback() netip.Addr {
	if v.Directors == nil {
		return v.Loopback()
	}
	return v.Share()
}

func (v *Values) checkFarm() error {
	switch {
	case !v.IsFarm() && (v.ShareAddress.IsValid() || v.Machines != nil):
		return errors.New("share-address and machines apply only to a farm; add webs=NODE,NODE, or leave them out")
	case !v.IsFarm():
		return nil
	case !v.HasOwnFiles():
		return errors.New("a farm cannot run the distribution's WordPress; " +
			"specify app=upstream, which also converts a running site")
	case v.PHP != nil && v.Web != Nginx:
		return errors.New("php= needs web=nginx, because Apache runs PHP itself; list those machines in webs= instead")
	case len(v.Directors) == 1:
		return errors.New("directors: the site would fail with its only director; " +
			"specify at least two machines, or none")
	case v.Share().Is6() != v.Address.Is6():
		return errors.New("share-address must be in the same address family (IPv4 or IPv6) as the virtual IP")
	case v.ShareAddress.IsValid() && form.AsHost(v.ShareAddress) == v.Storage.Server:
		return errors.New("share-address is the address of the NFS server; specify a free one")
	}
	return v.checkAddresses()
}

func (v *Values) checkAddresses() error {
	taken := []netip.Addr{v.Address, v.ShareAddress}
	for _, node := range v.farmNodes() {
		at := v.Places(NodeSet{node})
		switch {
		case len(at) != 1 || at[0].Address.Is6() != v.Address.Is6():
			return fmt.Errorf("no address of %s is known in the network of %s; join it to the cluster and start it, "+
				"or list all of %s once in machines=NODE/ADDRESS/NIC,…", node, v.Address, v.farmNodes())
		case slices.Contains(taken, at[0].Address):
			return fmt.Errorf("%s is the address of %s, and is also used for something else; "+
				"correct machines=, address= or share-address=", at[0].Address, node)
		}
		taken = append(taken, at[0].Address)
	}
	return nil
}
