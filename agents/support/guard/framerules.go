package guard

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"math"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// This file defines the renewal frames, and the nftables rules that act on them. A frame is a packet that the daemon
// sends to lo; a rule there sets the timeout of an address's element in the live set. Unlike a transaction, that never
// waits for the commit lock. A frame counts only while its ticket, an element that lasts one jiffy, exists. So a daemon
// that is paused after reading the lease cannot extend it. See DESIGN.md.

// A frame has the layout of an IP header, because nft can read a rule back only if its keys are address fields:
// the source is the ticket, and the destination is the guarded address. Our own fields follow.
const (
	frameVersion = 0 // this byte is 0, which the IP stack never sends
	frameSecret  = 48
	frameOpcode  = 60
	frameStep    = 62 // an index of timeouts
	frameLength  = 64
)

// opcode is the operation that a frame requests.
type opcode byte

const (
	opTicket  opcode = iota + 1 // issue the ticket
	opSilence                   // delete the element
	opRenew                     // set the element's timeout
	opReplace                   // delete the element, and then renew it
)

// secret authenticates a frame to the rules.
type secret [8]byte

func newSecret() (s secret) {
	rand.Read(s[:])
	return s
}

// family is what differs between the frames and rules for IPv4 and IPv6.
type family struct {
	suffix               string
	ethertype            uint16
	source, dest, length uint32
}

var (
	family4 = family{"4", unix.ETH_P_IP, ip4Source, ip4Dest, 4}
	family6 = family{"6", unix.ETH_P_IPV6, ip6Source, ip6Dest, 16}
)

func (f family) tickets() string { return "tickets" + f.suffix }

// lane identifies one live set, by its device and address family.
type lane struct {
	device string
	family family
}

func laneOf(a Address) lane {
	if a.Addr.Is4() {
		return lane{a.Device, family4}
	}
	return lane{a.Device, family6}
}

func (l lane) live() *nftables.Set {
	_, live := sets(table(l.device), l.family == family4)
	return live
}

// request is the contents of one frame.
type request struct {
	op     opcode
	ticket uint32
	addr   netip.Addr
	step   int
}

func (r request) frame(f family, key secret) (b [frameLength]byte) {
	binary.BigEndian.PutUint32(b[f.source:], r.ticket)
	copy(b[f.dest:], r.addr.AsSlice())
	copy(b[frameSecret:], key[:])
	b[frameOpcode] = byte(r.op)
	b[frameStep] = byte(r.step)
	return b
}

const (
	finestStep = 4 * time.Millisecond
	// longestStepped is the largest timeout for a finite lease. A longer lease is renewed in several parts.
	longestStepped = 2 * time.Minute
	// longest is the timeout for a lease without end.
	longest = 364 * 24 * time.Hour
)

// timeouts lists the timeouts that a frame can select, in ascending order. Each has a rule of its own.
var timeouts = func() (all []time.Duration) {
	for t := minLive; t < longestStepped; t += max(finestStep, (t / 8).Truncate(finestStep)) {
		all = append(all, t)
	}
	return append(all, longestStepped, longest)
}()

// stepWithin returns the index of the longest timeout that does not exceed the remaining time, if there is one.
func stepWithin(remaining time.Duration) (step int, ok bool) {
	above, _ := slices.BinarySearch(timeouts, remaining+1)
	return above - 1, above > 0
}

// dynsetDelete is NFT_DYNSET_OP_DELETE of linux/netfilter/nf_tables.h.
const dynsetDelete = 2

// frameRules returns the transaction that writes the chains of a lane, whatever was in them before.
func frameRules(l lane, key secret, jiffy time.Duration) ([]byte, error) {
	f, live := l.family, l.live()
	entry, lease, tickets := "renew"+f.suffix, "lease"+f.suffix, f.tickets()
	b := changes{table: live.Table.Name}
	b.addDynamicSet(tickets, live.KeyType)
	b.emptyChain(lease, nil)
	b.emptyChain(entry, firstOnLoopback)
	b.addRule(entry, equals(frameVersion, 0), protocol(f.ethertype), sentBy(os.Geteuid()), contains(key),
		[]expr.Any{&expr.Verdict{Kind: expr.VerdictGoto, Chain: lease}})

	rule := func(parts ...[]expr.Any) { b.addRule(lease, protocol(f.ethertype), slices.Concat(parts...)) }
	opIs := func(o opcode) []expr.Any { return equals(frameOpcode, byte(o)) }
	change := func(set string, offset, operation uint32, timeout time.Duration) []expr.Any {
		dynset := &expr.Dynset{SrcRegKey: 1, SetName: set, Operation: operation, Timeout: timeout}
		return []expr.Any{load(offset, f.length), dynset}
	}
	drop := []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}
	remove := change(live.Name, f.dest, dynsetDelete, 0)
	create := change(live.Name, f.dest, unix.NFT_DYNSET_OP_ADD, longest)
	oneJiffy := (jiffy + time.Millisecond - 1).Truncate(time.Millisecond) // the kernel rounds down
	lacksTicket := []expr.Any{load(f.source, f.length), &expr.Lookup{SourceRegister: 1, SetName: tickets, Invert: true}}

	// The rules run in this order. Each frame ends in a drop, which tells the sender that the rules exist.
	rule(opIs(opTicket), change(tickets, f.source, unix.NFT_DYNSET_OP_ADD, oneJiffy), drop)
	rule(opIs(opSilence), remove, drop)
	rule(lacksTicket, drop) // the sender was paused, so its timeout is out of date
	rule(opIs(opReplace), remove)
	for step, timeout := range timeouts { // a rule's timeout is a constant, so each timeout needs a rule
		rule(equals(frameStep, byte(step)), create, change(live.Name, f.dest, unix.NFT_DYNSET_OP_UPDATE, timeout), drop)
	}
	b.addRule(lease, drop)
	if b.err != nil {
		return nil, b.err
	}
	return batchOf(b.messages)
}

// sentBy matches what comes from a socket of this user.
func sentBy(uid int) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeySKUID, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, uint32(uid))},
	}
}

func contains(key secret) []expr.Any {
	return []expr.Any{load(frameSecret, uint32(len(key))), &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: key[:]}}
}

// firstPriority puts our chain before every chain that an administrator is likely to have.
const firstPriority int32 = math.MinInt32 + 1

func firstOnLoopback(hook *netlink.AttributeEncoder) error {
	hook.Uint32(unix.NFTA_HOOK_HOOKNUM, unix.NF_NETDEV_EGRESS)
	hook.Int32(unix.NFTA_HOOK_PRIORITY, firstPriority)
	hook.String(unix.NFTA_HOOK_DEV, anyDevice)
	return nil
}

// changes collects a transaction on one table. google/nftables would request so many replies that the socket overflows.
type changes struct {
	table    string
	messages []netlink.Message
	err      error
}

func (c *changes) add(kind netlink.HeaderType, flags netlink.HeaderFlags, fill func(*netlink.AttributeEncoder)) {
	body := netlink.NewAttributeEncoder()
	body.ByteOrder = binary.BigEndian
	body.String(unix.NFTA_RULE_TABLE, c.table) // the table attribute has the same number for sets, chains and rules
	fill(body)
	b, err := body.Encode()
	c.err = errors.Join(c.err, err)
	c.messages = append(c.messages, message(unix.NFNL_SUBSYS_NFTABLES<<8|kind, flags, unix.NFPROTO_NETDEV, 0, b))
}

func (c *changes) addDynamicSet(name string, key nftables.SetDatatype) {
	c.add(unix.NFT_MSG_NEWSET, netlink.Create, func(set *netlink.AttributeEncoder) {
		set.String(unix.NFTA_SET_NAME, name)
		set.Uint32(unix.NFTA_SET_FLAGS, unix.NFT_SET_TIMEOUT|unix.NFT_SET_EVAL)
		set.Uint32(unix.NFTA_SET_KEY_TYPE, key.GetNFTMagic())
		set.Uint32(unix.NFTA_SET_KEY_LEN, key.Bytes)
		set.Uint32(unix.NFTA_SET_ID, 1)
	})
}

// emptyChain makes the chain, or empties the one that is there. The hook is nil for a regular chain.
func (c *changes) emptyChain(name string, hook func(*netlink.AttributeEncoder) error) {
	c.add(unix.NFT_MSG_NEWCHAIN, netlink.Create, func(chain *netlink.AttributeEncoder) {
		chain.String(unix.NFTA_CHAIN_NAME, name)
		if hook != nil {
			chain.Nested(unix.NFTA_CHAIN_HOOK, hook)
			chain.String(unix.NFTA_CHAIN_TYPE, string(nftables.ChainTypeFilter))
			chain.Uint32(unix.NFTA_CHAIN_POLICY, uint32(nftables.ChainPolicyAccept))
		}
	})
	c.add(unix.NFT_MSG_DELRULE, 0, func(rules *netlink.AttributeEncoder) { rules.String(unix.NFTA_RULE_CHAIN, name) })
}

func (c *changes) addRule(chain string, parts ...[]expr.Any) {
	c.add(unix.NFT_MSG_NEWRULE, netlink.Create|netlink.Append, func(rule *netlink.AttributeEncoder) {
		rule.String(unix.NFTA_RULE_CHAIN, chain)
		rule.Nested(unix.NFTA_RULE_EXPRESSIONS, func(list *netlink.AttributeEncoder) error {
			for _, e := range slices.Concat(parts...) {
				list.Do(netlink.Nested|unix.NFTA_LIST_ELEM, func() ([]byte, error) { return expr.Marshal(unix.NFPROTO_NETDEV, e) })
			}
			return nil
		})
	})
}
