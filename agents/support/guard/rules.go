package guard

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"
	"golang.org/x/sys/unix"
)

// This file builds the nftables rules that silence a virtual IP once the node's lease (its time-limited permission to
// run resources) has expired. The kernel does that by itself, so it works even if the daemon hangs.
//
// The rules use two sets for each IP version: "guarded" has all protected addresses, and "live" has those whose lease
// is still valid. An element of "live" times out unless it is renewed.

// Offsets of the addresses from the network header (RFC 826, 791, 8200, 4861).
const (
	arpSender = 14 // 8 bytes of header, 6 of the sender's Ethernet address
	ip4Source = 12
	ip4Dest   = 16
	ip6Next   = 6
	ip6Source = 8
	ip6Dest   = 24
	ndType    = 40 // of a neighbour discovery message
	ndTarget  = 48
	typeNA    = 136 // no offset, but the ICMPv6 type of a neighbour advertisement
)

// The chains of a device's table.
const (
	chainOut     = "out"
	chainIn      = "in"
	chainTargets = "targets"
)

// The IP versions, as the last argument of [sets].
const ipv4, ipv6 = true, false

// dropRule drops the packets of one protocol whose address at an offset is guarded, but not live.
type dropRule struct {
	ethertype uint16
	offset    uint32
	isIPv4    bool
}

var (
	outgoingRules = [...]dropRule{
		{unix.ETH_P_ARP, arpSender, ipv4},
		{unix.ETH_P_IP, ip4Source, ipv4},
		{unix.ETH_P_IPV6, ip6Source, ipv6},
	}
	incomingRules = [...]dropRule{
		{unix.ETH_P_IP, ip4Dest, ipv4},
		{unix.ETH_P_IPV6, ip6Dest, ipv6},
	}
)

// The numbers of rules in a complete chainOut and chainIn.
const (
	rulesOut = 1 + len(outgoingRules) // the first jumps to chainTargets
	rulesIn  = len(incomingRules)
)

func (r dropRule) expressions(t *nftables.Table) []expr.Any {
	length := uint32(net.IPv6len)
	if r.isIPv4 {
		length = net.IPv4len
	}
	return slices.Concat(protocol(r.ethertype), []expr.Any{load(r.offset, length)}, dropUnlessLive(sets(t, r.isIPv4)))
}

// addChains queues a device's rules.
// They drop every packet from, to or advertising an address that is guarded but not live.
func (n *nft) addChains(t *nftables.Table, device string) {
	accept := nftables.ChainPolicyAccept
	out := n.resetChain(&nftables.Chain{
		Name: chainOut, Table: t, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookEgress,
		Priority: nftables.ChainPriorityFilter, Policy: &accept, Device: device,
	})
	in := n.resetChain(&nftables.Chain{
		Name: chainIn, Table: t, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookIngress,
		Priority: nftables.ChainPriorityFilter, Policy: &accept, Device: device,
	})
	isAdvert := slices.Concat(protocol(unix.ETH_P_IPV6), equals(ip6Next, unix.IPPROTO_ICMPV6), equals(ndType, typeNA))
	n.conn.AddChain(targets(t))
	// The first rule's comment records who has written the table.
	n.addRule(out, n.writerID.String(), append(isAdvert, &expr.Verdict{Kind: expr.VerdictJump, Chain: chainTargets}))
	for _, r := range outgoingRules {
		n.addRule(out, "", r.expressions(t))
	}
	for _, r := range incomingRules {
		n.addRule(in, "", r.expressions(t))
	}
}

// targets returns the chain for neighbour advertisements,
// whose source may be another address than the one that they advertise.
func targets(t *nftables.Table) *nftables.Chain { return &nftables.Chain{Name: chainTargets, Table: t} }

// addTarget queues the rule that drops the neighbour advertisements for one IPv6 address.
//
// A single rule could look up any advertised target in the sets. But "nft -f" rejects a set lookup on that field, so a
// saved firewall would no longer load. Each address therefore has its own rule, with a workaround: it loads the source
// address, a field whose type nft accepts, and replaces the value with the constant ip before the lookup.
func (n *nft) addTarget(t *nftables.Table, ip netip.Addr) {
	const length = net.IPv6len
	match := []expr.Any{
		load(ndTarget, length),
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: ip.AsSlice()},
		load(ip6Source, length),
		// (source & 0) ^ ip is ip.
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: length, Mask: make([]byte, length), Xor: ip.AsSlice()},
	}
	n.addRule(targets(t), ip.String(), slices.Concat(protocol(unix.ETH_P_IPV6), match, dropUnlessLive(sets(t, ipv6))))
}

func (n *nft) addRule(c *nftables.Chain, comment string, exprs []expr.Any) {
	rule := &nftables.Rule{Table: c.Table, Chain: c, Exprs: exprs}
	if comment != "" {
		rule.UserData = userdata.AppendString(nil, userdata.TypeComment, comment)
	}
	n.conn.AddRule(rule)
}

// load reads bytes from the network header into register 1.
func load(offset, length uint32) expr.Any {
	return &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length}
}

// dropUnlessLive drops the packet if the address in register 1 is guarded, but not live.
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

// resetChain creates the chain, or empties the one that exists.
func (n *nft) resetChain(c *nftables.Chain) *nftables.Chain {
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
