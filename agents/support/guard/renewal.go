package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// This file renews the "live" sets, which hold the virtual IPs that may answer, by an nftables transaction. It is the fallback
// for renewal by packets (frames.go). It runs many times a second, so it uses a raw socket with one request and one reply.

// set names an nftables set.
type set struct {
	table, name string
}

// liveSets groups addresses by the live set that they belong in.
func liveSets(addrs map[Address]bool) map[set][]netip.Addr {
	out := map[set][]netip.Addr{}
	for a := range addrs {
		_, live := sets(table(a.Device), a.Addr.Is4())
		s := set{live.Table.Name, live.Name}
		out[s] = append(out[s], a.Addr)
	}
	return out
}

// maxElements is how many elements fit in a message: an attribute's length has 16 bits, and each takes 44 bytes.
const maxElements = 1000

// renewal returns the batch that empties the live sets, and refills them with elements that expire after remaining. If remaining
// is less than minLive, the sets stay empty.
func renewal(live map[set][]netip.Addr, remaining time.Duration) ([]byte, error) {
	var changes []netlink.Message
	add := func(kind netlink.HeaderType, flags netlink.HeaderFlags, s set, addrs []netip.Addr) error {
		body := netlink.NewAttributeEncoder()
		body.ByteOrder = binary.BigEndian
		body.String(unix.NFTA_SET_ELEM_LIST_TABLE, s.table)
		body.String(unix.NFTA_SET_ELEM_LIST_SET, s.name)
		if len(addrs) > 0 {
			body.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(list *netlink.AttributeEncoder) error {
				for _, a := range addrs {
					list.Nested(unix.NFTA_LIST_ELEM, func(e *netlink.AttributeEncoder) error {
						encodeKey(e, a)
						e.Uint64(unix.NFTA_SET_ELEM_TIMEOUT, uint64(remaining.Milliseconds()))
						return nil
					})
				}
				return nil
			})
		}
		b, err := body.Encode()
		changes = append(changes, message(unix.NFNL_SUBSYS_NFTABLES<<8|kind, flags, byte(nftables.TableFamilyNetdev), 0, b))
		return err
	}
	for s, addrs := range live {
		if err := add(unix.NFT_MSG_DELSETELEM, 0, s, nil); err != nil {
			return nil, err
		}
		if remaining < minLive {
			continue
		}
		for some := range slices.Chunk(addrs, maxElements) {
			if err := add(unix.NFT_MSG_NEWSETELEM, netlink.Create, s, some); err != nil {
				return nil, err
			}
		}
	}
	return batchOf(changes)
}

// batchOf makes one transaction of the changes. Only the last one is acknowledged.
func batchOf(changes []netlink.Message) ([]byte, error) {
	changes[len(changes)-1].Header.Flags |= netlink.Acknowledge
	batch := slices.Concat(
		[]netlink.Message{message(unix.NFNL_MSG_BATCH_BEGIN, 0, 0, unix.NFNL_SUBSYS_NFTABLES, nil)}, changes,
		[]netlink.Message{message(unix.NFNL_MSG_BATCH_END, 0, 0, unix.NFNL_SUBSYS_NFTABLES, nil)})
	var out []byte
	for _, m := range batch {
		b, err := m.MarshalBinary()
		if err != nil {
			return nil, err
		}
		out = append(out, b...)
	}
	return out, nil
}

// message builds an nfnetlink message, whose body follows a struct nfgenmsg.
func message(kind netlink.HeaderType, flags netlink.HeaderFlags, family byte, resource uint16, body []byte) netlink.Message {
	head := binary.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, resource)
	return netlink.Message{
		Header: netlink.Header{Type: kind, Flags: flags | netlink.Request, Length: uint32(unix.NLMSG_HDRLEN + len(head) + len(body))},
		Data:   append(head, body...),
	}
}

// netfilter is a socket for batches that the kernel carries out while they are sent.
type netfilter struct {
	fd  int
	buf [512]byte // for one reply; the longest describes one element
}

func openNetfilter() (*netfilter, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("cannot open netlink: %w", err)
	}
	// NETLINK_CAP_ACK keeps replies from echoing the request, which could fill the socket.
	err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_CAP_ACK, 1),
		unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}))
	if err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("cannot set up netlink: %w", err)
	}
	return &netfilter{fd: fd}, nil
}

func (f *netfilter) close() error { return unix.Close(f.fd) }

// do sends a batch, reads all replies, and returns the first error. The replies are queued when the write returns.
func (f *netfilter) do(batch []byte) error {
	if _, err := unix.Write(f.fd, batch); err != nil { // it may wait for the commit lock, so Go's scheduler must know
		return fmt.Errorf("cannot send to nf_tables: %w", err)
	}
	var failed error
	answered := false
	for {
		answer, errno := f.receive()
		switch {
		case errno == unix.EAGAIN && answered:
			return failed
		case errno == unix.EINTR:
			continue
		case errno != 0:
			return fmt.Errorf("cannot read the reply from nf_tables: %w", errno)
		}
		answered = true
		if err := replyError(answer); err != nil && failed == nil {
			failed = fmt.Errorf("nf_tables rejected the request: %w", err)
		}
	}
}

// receive returns the next answer, which is valid until the next call. It never waits.
func (f *netfilter) receive() ([]byte, syscall.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(f.fd),
		uintptr(unsafe.Pointer(&f.buf)), uintptr(len(f.buf)), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return nil, errno
	}
	return f.buf[:n], 0
}

// replyError returns the error in a reply, or nil for an acknowledgement.
func replyError(answer []byte) error {
	if len(answer) < unix.NLMSG_HDRLEN+4 || binary.NativeEndian.Uint16(answer[4:]) != unix.NLMSG_ERROR {
		return fmt.Errorf("nf_tables sent %d bytes that are not a valid reply: %w", len(answer), unix.EPROTO)
	}
	if code := int32(binary.NativeEndian.Uint32(answer[unix.NLMSG_HDRLEN:])); code != 0 {
		return syscall.Errno(-code)
	}
	return nil
}
