package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"
	"unsafe"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// This file reads one address from an nftables set, to verify that the renewal of its timeout has worked. A virtual IP
// may answer only while it is in the set "live"; see rules.go. The kernel answers this query without its commit lock,
// so another program that changes the firewall cannot delay it.

// element is the state of one address in an nftables set. present is false if the set does not contain the address.
type element struct {
	present          bool
	timeout, expires time.Duration // the timeout with which it was created, and the time that is left
}

// element reads an address's element from a set. A missing element is no error.
func (f *netfilter) element(s set, addr netip.Addr) (element, error) {
	c := changes{table: s.table}
	c.add(unix.NFT_MSG_GETSETELEM, 0, func(body *netlink.AttributeEncoder) {
		body.String(unix.NFTA_SET_ELEM_LIST_SET, s.name)
		body.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(list *netlink.AttributeEncoder) error {
			list.Nested(unix.NFTA_LIST_ELEM, func(e *netlink.AttributeEncoder) error {
				encodeKey(e, addr)
				return nil
			})
			return nil
		})
	})
	query, err := c.messages[0].MarshalBinary()
	if err := errors.Join(c.err, err); err != nil {
		return element{}, err
	}
	// The write never blocks, so RawSyscall avoids waking the Go runtime's monitor thread, as unix.Write would.
	start := unsafe.Pointer(unsafe.SliceData(query))
	_, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(f.fd), uintptr(start), uintptr(len(query)))
	if errno != 0 {
		return element{}, fmt.Errorf("cannot send to nf_tables: %w", errno)
	}
	answer, errno := f.receive()
	if errno != 0 {
		return element{}, fmt.Errorf("cannot read the reply from nf_tables: %w", errno)
	}
	return parseElement(answer)
}

func encodeKey(e *netlink.AttributeEncoder, addr netip.Addr) {
	e.Nested(unix.NFTA_SET_ELEM_KEY, func(key *netlink.AttributeEncoder) error {
		key.Bytes(unix.NFTA_DATA_VALUE, addr.AsSlice())
		return nil
	})
}

// elementAnswer is the type of the netlink message that describes an element.
const elementAnswer = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWSETELEM

// parseElement reads the kernel's answer to the query: an element, or an error.
func parseElement(answer []byte) (e element, err error) {
	const (
		typeOffset = 4                     // of nlmsg_type
		head       = unix.NLMSG_HDRLEN + 4 // the netlink header and struct nfgenmsg
	)
	isElement := len(answer) >= head && binary.NativeEndian.Uint16(answer[typeOffset:]) == elementAnswer
	if !isElement {
		err := replyError(answer)
		if errors.Is(err, unix.ENOENT) { // the address is not in the set
			return element{present: false}, nil
		}
		return e, errors.Join(errors.New("cannot read an element of a live set"), err)
	}
	body, err := netlink.NewAttributeDecoder(answer[head:])
	if err != nil {
		return e, err
	}
	body.ByteOrder = binary.BigEndian
	within(body, unix.NFTA_SET_ELEM_LIST_ELEMENTS, func(list *netlink.AttributeDecoder) {
		within(list, unix.NFTA_LIST_ELEM, e.decode)
	})
	return e, body.Err()
}

// within calls decode for each nested attribute of a kind.
func within(outer *netlink.AttributeDecoder, kind uint16, decode func(*netlink.AttributeDecoder)) {
	for outer.Next() {
		if outer.Type() == kind {
			outer.Nested(func(inner *netlink.AttributeDecoder) error {
				decode(inner)
				return nil
			})
		}
	}
}

func (e *element) decode(attributes *netlink.AttributeDecoder) {
	e.present = true
	for attributes.Next() {
		switch attributes.Type() {
		case unix.NFTA_SET_ELEM_TIMEOUT:
			e.timeout = time.Duration(attributes.Uint64()) * time.Millisecond
		case unix.NFTA_SET_ELEM_EXPIRATION:
			e.expires = time.Duration(attributes.Uint64()) * time.Millisecond
		}
	}
}
