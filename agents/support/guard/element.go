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

// This file reads one element of an nftables set, to verify a renewal. The kernel answers without the commit lock.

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
	start := unsafe.Pointer(unsafe.SliceData(query))
	if _, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(f.fd), uintptr(start), uintptr(len(query))); errno != 0 {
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

const elementAnswer = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWSETELEM

func parseElement(answer []byte) (e element, err error) {
	const head = unix.NLMSG_HDRLEN + 4 // the netlink header and struct nfgenmsg
	if len(answer) < head || binary.NativeEndian.Uint16(answer[4:]) != elementAnswer {
		if err := replyError(answer); !errors.Is(err, unix.ENOENT) {
			return e, errors.Join(errors.New("cannot read an element of a live set"), err)
		}
		return e, nil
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
