package guard

import (
	"encoding/binary"
	"errors"
	"syscall"
	"testing"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"github.com/mdlayher/netlink/nltest"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
)

// Linux 5.10 and 5.15 have the netdev family and no egress hook: the self-test must say so, or
// no address could start there.
func TestKernelWithoutEgress(t *testing.T) {
	if !nstest.Isolated(t) { // what is open after a refusal talks to the kernel
		return
	}
	for _, egress := range []bool{true, false} {
		conn, err := nftables.New(nftables.AsLasting(), nftables.WithTestDial(kernel(egress)))
		if err != nil {
			t.Fatal(err)
		}
		n := &nft{conn: conn, addrs: map[Address]bool{}}
		err = n.measure()
		if egress && err != nil || !egress && !errors.Is(err, syscall.EOPNOTSUPP) {
			t.Errorf("egress hook %t: %v", egress, err)
		}
		n.conn.CloseLasting()
	}
}

// kernel acknowledges everything, except for chains at a hook it does not have. Its sets are empty.
func kernel(egress bool) nltest.Func {
	return func(asked []netlink.Message) (answers []netlink.Message, err error) {
		for _, m := range asked {
			switch {
			case !egress && m.Header.Type == unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWCHAIN && hook(m) == unix.NF_NETDEV_EGRESS:
				return nltest.Error(int(syscall.EOPNOTSUPP), []netlink.Message{m})
			case m.Header.Flags&netlink.Dump == netlink.Dump:
				answers = append(answers, netlink.Message{Header: netlink.Header{Type: netlink.Done, Flags: netlink.Multi, Sequence: m.Header.Sequence, PID: m.Header.PID}, Data: make([]byte, 4)})
			case m.Header.Flags&netlink.Acknowledge != 0:
				answers = append(answers, netlink.Message{Header: netlink.Header{Type: netlink.Error, Sequence: m.Header.Sequence, PID: m.Header.PID}, Data: make([]byte, 4)})
			}
		}
		return answers, nil
	}
}

// hook is the number of the hook that a new chain is to hang at.
func hook(m netlink.Message) (number uint32) {
	const head = 4 // struct nfgenmsg
	chain, err := netlink.NewAttributeDecoder(m.Data[head:])
	if err != nil {
		return 0
	}
	chain.ByteOrder = binary.BigEndian
	for chain.Next() {
		if chain.Type() == unix.NFTA_CHAIN_HOOK {
			chain.Nested(func(h *netlink.AttributeDecoder) error {
				for h.Next() {
					if h.Type() == unix.NFTA_HOOK_HOOKNUM {
						number = h.Uint32()
					}
				}
				return nil
			})
		}
	}
	return number
}
