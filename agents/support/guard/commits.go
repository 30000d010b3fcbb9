package guard

import (
	"encoding/binary"
	"errors"
	"sync"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// This file notices when another program changes the nftables ruleset, so that the guard can check its own tables at once.

// watchCommits signals every nf_tables transaction except our renewals, until stop is called.
func (n *nft) watchCommits(committed chan<- struct{}) (stop func(), err error) {
	renewer, err := unix.Getsockname(n.raw.fd)
	if err != nil {
		return nil, err
	}
	filter, err := commitsExcept(renewer.(*unix.SockaddrNetlink).Pid)
	if err != nil {
		return nil, err
	}
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(conn.SetBPF(filter), conn.JoinGroup(unix.NFNLGRP_NFTABLES)); err != nil {
		conn.Close()
		return nil, err
	}
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			if _, err := conn.Receive(); err != nil && !errors.Is(err, unix.ENOBUFS) {
				return
			}
			select {
			case committed <- struct{}{}:
			default:
			}
		}
	})
	return func() {
		conn.Close()
		reader.Wait()
	}, nil
}

// commitsExcept returns a socket filter that passes only the end of other sockets' transactions, and not our renewals.
func commitsExcept(port uint32) ([]bpf.RawInstruction, error) {
	const typeOffset, portOffset = 4, 12 // in struct nlmsghdr, which is in host order; a filter reads in network order
	newGeneration := binary.NativeEndian.AppendUint16(nil, unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWGEN)
	sender := binary.NativeEndian.AppendUint32(nil, port)
	return bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: typeOffset, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(binary.BigEndian.Uint16(newGeneration)), SkipTrue: 3},
		bpf.LoadAbsolute{Off: portOffset, Size: 4},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: binary.BigEndian.Uint32(sender), SkipTrue: 1},
		bpf.RetConstant{Val: 1 << 16},
		bpf.RetConstant{Val: 0},
	})
}
