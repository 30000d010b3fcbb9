package drain

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
	"systole/agents/support/netquery"
)

// This file drops new connections with an nftables table. It encodes the messages itself, because google/nftables
// cannot give a table an owner, which makes the kernel delete it when this process exits.

const (
	tableOwner = 2 // NFT_TABLE_F_OWNER
	// afterIPVS is a priority in the input hook at which IPVS (99) has taken the packets that it forwards.
	afterIPVS = 150
	// closeAfter delays closing the socket until the kernel has freed the table. An earlier close would wait for that while
	// holding a kernel lock, and so block the lease renewals of the nftables guard for virtual IPs.
	closeAfter = time.Second
	// replyTimeout should never expire: the kernel has replied by the time the request returns.
	replyTimeout = time.Second
)

// TCP's flags.
const syn, rst, ack = 0x02, 0x04, 0x10

// filter drops the TCP segments that come to an address or leave from it, except on lo, if flags&mask is value.
type filter struct {
	hook        uint32
	mask, value byte
}

var (
	// newConnections is "ip daddr ADDR iif != lo tcp flags & (syn|ack) == syn drop".
	newConnections = filter{unix.NF_INET_LOCAL_IN, syn | ack, syn}
	// strayResets is "ip saddr ADDR oif != lo tcp flags & (rst|ack) == rst drop". Such a reset answers a segment of
	// a connection that this machine does not have.
	strayResets = filter{unix.NF_INET_LOCAL_OUT, rst | ack, rst}
)

func (linux) hold(addr netip.Addr) (release func(), err error) {
	return install("drain", addr, newConnections)
}

// Handover is for a real server that has been the director, and still gets the packets of all clients. Until release
// is called, it serves its open connections, but accepts no new ones and does not reset those of other real servers.
func Handover(addr netip.Addr) (release func(), err error) {
	return install("handover", addr, newConnections, strayResets)
}

// install puts filters into a table that lasts until release is called, or the process exits.
func install(purpose string, addr netip.Addr, filters ...filter) (release func(), err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("hold back new connections (needs nftables and Linux 5.12): %w", err)
		}
	}()
	table := fmt.Appendf(nil, "systole-%s-%x\x00", purpose, addr.AsSlice())
	changes := []netlink.Message{
		change(unix.NFT_MSG_NEWTABLE, nlsock.Attribute(unix.NFTA_TABLE_NAME, table), number(unix.NFTA_TABLE_FLAGS, tableOwner)),
	}
	for _, f := range filters {
		rule, err := f.rule(addr)
		if err != nil {
			return nil, err
		}
		chain := fmt.Appendf(nil, "hold%d\x00", f.hook)
		hook := nested(unix.NFTA_CHAIN_HOOK, number(unix.NFTA_HOOK_HOOKNUM, f.hook), number(unix.NFTA_HOOK_PRIORITY, afterIPVS))
		changes = append(changes,
			change(unix.NFT_MSG_NEWCHAIN, nlsock.Attribute(unix.NFTA_CHAIN_TABLE, table), nlsock.Attribute(unix.NFTA_CHAIN_NAME, chain), hook),
			change(unix.NFT_MSG_NEWRULE, nlsock.Attribute(unix.NFTA_RULE_TABLE, table), nlsock.Attribute(unix.NFTA_RULE_CHAIN, chain), rule))
	}
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	if err := commit(conn, changes...); err != nil {
		conn.Close()
		return nil, err
	}
	return func() {
		if commit(conn, change(unix.NFT_MSG_DELTABLE, nlsock.Attribute(unix.NFTA_TABLE_NAME, table))) != nil {
			conn.Close() // which deletes the table too
			return
		}
		time.AfterFunc(closeAfter, func() { conn.Close() })
	}, nil
}

// rule returns the filter's expressions.
func (f filter) rule(addr netip.Addr) ([]byte, error) {
	const loopbackIndex, flagsOffset = 1, 13
	local := &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 16, Len: 4}
	if addr.Is6() {
		local.Offset, local.Len = 24, 16
	}
	device := expr.MetaKeyIIF
	if f.hook == unix.NF_INET_LOCAL_OUT {
		local.Offset -= local.Len // the source precedes the destination
		device = expr.MetaKeyOIF
	}
	is := func(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }
	var list []byte
	for _, e := range []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, is(byte(netquery.FamilyOf(addr))),
		local, is(addr.AsSlice()...),
		&expr.Meta{Key: device, Register: 1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, loopbackIndex)},
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, is(unix.IPPROTO_TCP),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{f.mask}, Xor: []byte{0}}, is(f.value),
		&expr.Verdict{Kind: expr.VerdictDrop},
	} {
		data, err := expr.Marshal(unix.NFPROTO_INET, e)
		if err != nil {
			return nil, err
		}
		list = append(list, nested(unix.NFTA_LIST_ELEM, data)...)
	}
	return nested(unix.NFTA_RULE_EXPRESSIONS, list), nil
}

// commit makes changes in one transaction.
func commit(conn *netlink.Conn, changes ...netlink.Message) error {
	batchMarker := func(kind netlink.HeaderType) []netlink.Message {
		return []netlink.Message{{Header: netlink.Header{Type: kind, Flags: netlink.Request}, Data: []byte{0, 0, 0, unix.NFNL_SUBSYS_NFTABLES}}}
	}
	if _, err := conn.SendMessages(slices.Concat(batchMarker(unix.NFNL_MSG_BATCH_BEGIN), changes, batchMarker(unix.NFNL_MSG_BATCH_END))); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(replyTimeout)); err != nil {
		return err
	}
	for range changes {
		if _, err := conn.Receive(); err != nil {
			return err
		}
	}
	return nil
}

func change(kind netlink.HeaderType, attributes ...[]byte) netlink.Message {
	return netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind, Flags: netlink.Request | netlink.Acknowledge | netlink.Create},
		Data:   append([]byte{unix.NFPROTO_INET, unix.NFNETLINK_V0, 0, 0}, slices.Concat(attributes...)...),
	}
}

func number(kind uint16, n uint32) []byte {
	return nlsock.Attribute(kind, binary.BigEndian.AppendUint32(nil, n))
}

func nested(kind uint16, attributes ...[]byte) []byte {
	return nlsock.Attribute(unix.NLA_F_NESTED|kind, slices.Concat(attributes...))
}
