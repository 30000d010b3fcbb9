package gate

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/daemon"
	"systole/agents/internal/proc"
)

// This file makes other processes' listening sockets ignore new clients, by attaching a socket filter (socket(7),
// SO_ATTACH_FILTER).

// networkHeader is SKF_NET_OFF (linux/filter.h). Without it, an offset is in the TCP header.
const networkHeader = 1<<32 - 0x100000

// noNewClients is a BPF program that drops the SYN of a new connection, unless it is for loopback: 127.0.0.0/8, or an IPv6
// address that begins with 32 zero bits. Jt and Jf are how many instructions to skip if the test is true or false.
var noNewClients = []unix.SockFilter{
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 13}, // the flags
	{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: syn | ack},
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: syn, Jf: 7},
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: networkHeader},
	{Code: unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K, K: 6 << 4, Jt: 2},     // the version
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: networkHeader + 16}, // IPv4's destination
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 127, Jt: 3, Jf: 2},
	{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: networkHeader + 24}, // IPv6's destination
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 0, Jt: 1},
	{Code: unix.BPF_RET | unix.BPF_K, K: 0},         // drop
	{Code: unix.BPF_RET | unix.BPF_K, K: 1<<32 - 1}, // keep all of it
}

const syn, ack = 0x02, 0x10

func ignoreNewClients(socket int) error {
	program := unix.SockFprog{Len: uint16(len(noNewClients)), Filter: &noNewClients[0]}
	return unix.SetsockoptSockFprog(socket, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
}

func admitNewClients(socket int) error {
	err := unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
	if hadNone := errors.Is(err, unix.ENOENT); hadNone {
		return nil
	}
	return err
}

// errNoAccess means that the kernel or a security module forbids pidfd_getfd(2). No filter was attached then.
var errNoAccess = errors.New("the gate has no access to the server's socket")

const allDescriptors = -1

// eachListener calls change with a copy of each socket that listens on one of the ports.
func eachListener(ports []uint16, change func(socket int) error) error {
	sockets := daemon.TCPSockets()
	maps.DeleteFunc(sockets, func(_ string, at netip.AddrPort) bool { return !slices.Contains(ports, at.Port()) })
	failed := map[string]error{}
	for _, holder := range proc.SocketOwners(slices.Collect(maps.Keys(sockets))) {
		for _, fd := range proc.Descriptors(holder.PID, allDescriptors) {
			if len(sockets) == 0 {
				return nil
			}
			name, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", holder.PID, fd)) // it may have been closed
			if _, wanted := sockets[name]; !wanted {
				continue
			}
			failed[name] = withCopy(holder.PID, fd, name, change)
			if failed[name] == nil { // otherwise, try another process that has the same socket
				delete(sockets, name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sockets)) {
		if failed[name] != nil {
			return fmt.Errorf("port %d: %w", sockets[name].Port(), failed[name])
		}
	}
	return nil
}

// withCopy duplicates another process's socket with pidfd_getfd(2), and calls change with the copy.
func withCopy(pid, fd int, name string, change func(socket int) error) error {
	holder, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return accessError(err)
	}
	defer unix.Close(holder)
	socket, err := unix.PidfdGetfd(holder, fd, 0)
	if err != nil {
		return accessError(err)
	}
	defer unix.Close(socket)
	if got, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", socket)); got != name {
		return errors.New("the server has just closed the socket")
	}
	return change(socket)
}

func accessError(err error) error {
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: %w", errNoAccess, err)
	}
	return err
}
