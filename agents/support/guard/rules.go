package guard

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// This file builds the nftables rules that silence a virtual IP once the node's lease has expired. They use two sets: "guarded"
// has all protected addresses, and "live" has those whose lease is still valid.

// Offsets of the addresses from the network header (RFC 826, 791, 8200, 4861).
const (
	arpSender = 14 // 8 bytes of header, 6 of the sender's Ethernet address
	ip4Source = 12
	ip4Dest   = 16
	ip6Next   = 6
	ip6Source = 8
	ip6Dest   = 24
	ndType    = 40
	ndTarget  = 48
	typeNA    = 136
)

// The chains, and the number of rules that addChains puts into the first two.
const (
	chainOut     = "out"
	chainIn      = "in"
	chainTargets = "targets"
	rulesOut     = 4
	rulesIn      = 2
)

// addChains queues a device's rules. They drop every packet from, to or advertising an address that is guarded but not live.
func (n *nft) addChains(t *nftables.Table, device string) {
	g4, l4 := sets(t, true)
	g6, l6 := sets(t, false)
	accept := nftables.ChainPolicyAccept
	out := n.chain(&nftables.Chain{
		Name: chainOut, Table: t, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookEgress,
		Priority: nftables.ChainPriorityFilter, Policy: &accept, Device: device,
	})
	in := n.chain(&nftables.Chain{
		Name: chainIn, Table: t, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookIngress,
		Priority: nftables.ChainPriorityFilter, Policy: &accept, Device: device,
	})
	isAdvert := slices.Concat(protocol(unix.ETH_P_IPV6), equals(ip6Next, unix.IPPROTO_ICMPV6), equals(ndType, typeNA))
	n.conn.AddChain(targets(t))
	n.addRule(out, n.writerID.String(), append(isAdvert, &expr.Verdict{Kind: expr.VerdictJump, Chain: chainTargets}))
	for _, r := range []struct {
		chain         *nftables.Chain
		match         []expr.Any
		offset        uint32
		guarded, live *nftables.Set
	}{
		{out, protocol(unix.ETH_P_ARP), arpSender, g4, l4},
		{out, protocol(unix.ETH_P_IP), ip4Source, g4, l4},
		{out, protocol(unix.ETH_P_IPV6), ip6Source, g6, l6},
		{in, protocol(unix.ETH_P_IP), ip4Dest, g4, l4},
		{in, protocol(unix.ETH_P_IPV6), ip6Dest, g6, l6},
	} {
		length := uint32(16)
		if r.guarded == g4 {
			length = 4
		}
		n.addRule(r.chain, "", slices.Concat(r.match, []expr.Any{load(r.offset, length)}, dropUnlessLive(r.guarded, r.live)))
	}
}

// targets returns the chain for neighbour advertisements, whose source may be another address than the one that they advertise.
func targets(t *nftables.Table) *nftables.Chain { return &nftables.Chain{Name: chainTargets, Table: t} }

// addTarget queues the rule that drops the neighbour advertisements for one IPv6 address. A single rule could look up any target,
// but the nft program takes that field for a number, and could not load the rule from a saved firewall. So each address has a
// rule, which makes the lookup key by loading the source address (a field that nft knows) and overwriting it with ip.
func (n *nft) addTarget(t *nftables.Table, ip netip.Addr) {
	const length = 16
	match := []expr.Any{
		load(ndTarget, length),
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: ip.AsSlice()},
		load(ip6Source, length),
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: length, Mask: make([]byte, length), Xor: ip.AsSlice()},
	}
	n.addRule(targets(t), ip.String(), slices.Concat(protocol(unix.ETH_P_IPV6), match, dropUnlessLive(sets(t, false))))
}

func (n *nft) addRule(c *nftables.Chain, comment string, exprs []expr.Any) {
	rule := &nftables.Rule{Table: c.Table, Chain: c, Exprs: exprs}
	if comment != "" {
		rule.UserData = userdata.AppendString(nil, userdata.TypeComment, comment)
	}
	n.conn.AddRule(rule)
}

func load(offset, length uint32) expr.Any {
	return &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length}
}

func dropUnlessLive(guarded, live *nftables.Set) []expr.Any {
	return []expr.Any{
		&expr.Lookup{SourceRegister: 1, SetName: guarded.Name, SetID: guarded.ID},
		&expr.Lookup{SourceRegister: 1, SetName: live.Name, SetID: live.ID, Invert: true},
		&expr.Verdict{Kind: expr.VerdictDrop},
	}
}

// comments returns the comment of each rule of a chain. A chain that cannot be read has no rules.
func (n *nft) comments(t *nftables.Table, chain string) (all []string) {
	rules, _ := n.conn.GetRules(t, &nftables.Chain{Name: chain})
	for _, r := range rules {
		comment, _ := userdata.GetString(r.UserData, userdata.TypeComment)
		all = append(all, comment)
	}
	return all
}

// chain makes the chain, or empties the one that is there.
func (n *nft) chain(c *nftables.Chain) *nftables.Chain {
	n.conn.AddChain(c)
	n.conn.FlushChain(c)
	return c
}

// protocol matches the link layer's protocol number.
func protocol(ethertype uint16) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPROTOCOL, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.BigEndian.AppendUint16(nil, ethertype)},
	}
}

// equals matches one byte at an offset of the network header.
func equals(offset uint32, value byte) []expr.Any {
	return []expr.Any{
		load(offset, 1),
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{value}},
	}
}
