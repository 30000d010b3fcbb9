package links

import (
	"encoding/binary"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// onlyRoutesTo returns a BPF filter for netlink that drops route messages about other prefixes than to, and passes the rest.
func onlyRoutesTo(to netip.Prefix) []unix.SockFilter {
	const (
		typeAt, lengthAt = 4, unix.NLMSG_HDRLEN + 1 // nlmsg_type and rtm_dst_len
		attributesAt     = unix.NLMSG_HDRLEN + unix.SizeofRtMsg
		findAttribute    = 1<<32 - 0x1000 + 12 // SKF_AD_OFF + SKF_AD_NLATTR: finds the type X from the offset A
		ifEqual          = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	)
	pass, drop := unix.SockFilter{Code: unix.BPF_RET, K: math.MaxUint32}, unix.SockFilter{Code: unix.BPF_RET}
	asLoaded := func(kind uint16) uint32 { // a filter reads in network byte order
		return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, kind)))
	}
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, K: typeAt},
		{Code: ifEqual, K: asLoaded(unix.RTM_NEWROUTE), Jt: 2},
		{Code: ifEqual, K: asLoaded(unix.RTM_DELROUTE), Jt: 1},
		pass,
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: lengthAt},
		{Code: ifEqual, K: uint32(to.Bits()), Jt: 1},
		drop,
	}
	if to.Bits() == 0 { // a default route has no RTA_DST
		return append(program, pass)
	}
	program = append(program,
		unix.SockFilter{Code: unix.BPF_LD | unix.BPF_IMM, K: attributesAt},
		unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_IMM, K: unix.RTA_DST},
		unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: findAttribute},
		unix.SockFilter{Code: unix.BPF_MISC | unix.BPF_TAX})
	at := uint32(unix.NLA_HDRLEN)
	for word := range slices.Chunk(to.Addr().AsSlice(), 4) {
		program = append(program,
			unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_IND, K: at},
			unix.SockFilter{Code: ifEqual, K: binary.BigEndian.Uint32(word), Jt: 1},
			drop)
		at += 4
	}
	return append(program, pass)
}
