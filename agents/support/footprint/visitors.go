package footprint

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// This file detects, with a packet filter, whether an address serves other hosts. No packet's content is read.

// Ports are the ports on which a server listens.
type Ports struct {
	TCP, UDP []uint16
}

// AnswersOthers watches an address of this machine for a while. It reports whether one of some ports has accepted a
// connection from another host, or has sent a datagram to one.
func AnswersOthers(ctx context.Context, address netip.Addr, ports Ports, span time.Duration) (bool, error) {
	const synAck = 0x12
	return seesPackets(ctx, address, answersFrom(address, ports, synAck), 1, span)
}

// IsCrowded watches a TCP port of this machine for up to a second. It reports whether the server sends several answers to other
// hosts in that time, on new connections or on old ones. An unspecified address stands for all of its family.
func IsCrowded(ctx context.Context, at netip.AddrPort) (bool, error) {
	const push, several = 0x08, 4
	return seesPackets(ctx, at.Addr(), answersFrom(at.Addr(), Ports{TCP: []uint16{at.Port()}}, push), several, time.Second)
}

// seesPackets reports whether count packets pass a filter within span.
func seesPackets(ctx context.Context, address netip.Addr, filter []bpf.Instruction, count int, span time.Duration) (bool, error) {
	packets, err := capture(filter)
	if err != nil {
		return false, fmt.Errorf("watch %s: %w", address, err)
	}
	defer packets.Close()
	defer context.AfterFunc(ctx, func() { packets.Close() })()
	_ = packets.SetReadDeadline(time.Now().Add(span)) // if this fails, the read fails too
	for ; count > 0 && err == nil; count-- {
		_, err = packets.Read(make([]byte, 1))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return false, nil
	}
	return err == nil, err
}

// capture returns the packets of all devices that pass a filter, from their network header on.
func capture(filter []bpf.Instruction) (*os.File, error) {
	assembled, err := bpf.Assemble(filter)
	if err != nil {
		return nil, err
	}
	var code []unix.SockFilter
	for _, i := range assembled {
		code = append(code, unix.SockFilter{Code: i.Op, Jt: i.Jt, Jf: i.Jf, K: i.K})
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	if err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program); err == nil {
		all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all}) // packets arrive only from here on
	}
	if err != nil {
		return nil, errors.Join(err, unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), "packets"), nil
}

// The verdicts of a filter.
var accept, drop = bpf.RetConstant{Val: 1}, bpf.RetConstant{Val: 0}

// answersFrom returns the filter for the datagrams, and the TCP segments with some flags, that leave some ports of an address.
func answersFrom(address netip.Addr, ports Ports, flags uint32) []bpf.Instruction {
	const flagsAt = 13
	etherType, protocolAt, sourceAt := uint32(unix.ETH_P_IP), uint32(9), uint32(12)
	var skipHeader bpf.Instruction = bpf.LoadMemShift{}
	if address.Is6() {
		etherType, protocolAt, sourceAt = unix.ETH_P_IPV6, 6, 8
		skipHeader = bpf.LoadConstant{Dst: bpf.RegX, Val: 40}
	}
	filter := slices.Concat(
		require(bpf.JumpEqual, unix.PACKET_OUTGOING, bpf.LoadExtension{Num: bpf.ExtType}),
		require(bpf.JumpNotEqual, unix.ARPHRD_LOOPBACK, bpf.LoadExtension{Num: bpf.ExtLinkLayerType}),
		require(bpf.JumpEqual, etherType, bpf.LoadExtension{Num: bpf.ExtProto}))
	for word := range slices.Chunk(address.AsSlice(), 4) {
		if !address.IsUnspecified() {
			load := bpf.LoadAbsolute{Off: sourceAt, Size: 4}
			filter = append(filter, require(bpf.JumpEqual, binary.BigEndian.Uint32(word), load)...)
		}
		sourceAt += 4
	}
	protocol := bpf.LoadAbsolute{Off: protocolAt, Size: 1}
	datagrams := acceptFrom(ports.UDP)
	return slices.Concat(filter,
		[]bpf.Instruction{
			skipHeader, protocol,
			bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_UDP, SkipTrue: 1}, bpf.Jump{Skip: uint32(len(datagrams))},
		},
		datagrams,
		require(bpf.JumpEqual, unix.IPPROTO_TCP, protocol),
		require(bpf.JumpEqual, flags,
			bpf.LoadIndirect{Off: flagsAt, Size: 1}, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: flags}),
		acceptFrom(ports.TCP))
}

// require returns instructions that run load, compare the result with value, and drop the packet unless condition holds.
func require(condition bpf.JumpTest, value uint32, load ...bpf.Instruction) []bpf.Instruction {
	return append(load, bpf.JumpIf{Cond: condition, Val: value, SkipTrue: 1}, drop)
}

// acceptFrom returns instructions that accept a packet if its source port is in the list, and drop it otherwise.
func acceptFrom(ports []uint16) []bpf.Instruction {
	filter := []bpf.Instruction{bpf.LoadIndirect{Size: 2}}
	for _, port := range ports {
		filter = append(filter, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(port), SkipTrue: 1}, accept)
	}
	return append(filter, drop)
}
