package footprint

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/internal/daemon"
	"systole/agents/internal/proc"
)

// This file finds where the processes in a unit's control group listen.

// UnitSockets describes the listening sockets of a systemd unit.
type UnitSockets struct {
	// Listens has the TCP addresses of the main process, then of its descendants, then of the rest; each by port.
	Listens []netip.AddrPort
	// FollowsAddresses is true if the kernel notifies a listening process of each new address of the machine.
	FollowsAddresses bool
}

// SocketsOfUnit returns the sockets of a unit, given its full name and its main process (0 if systemd knows none).
func SocketsOfUnit(unit string, main int) (s UnitSockets) {
	units, _ := proc.Systemd()
	listening := daemon.TCPSockets()
	table, _ := os.ReadFile("/proc/net/netlink") // without it, no process is known to follow
	subscribed := parseAddressSubscribers(string(table))
	held := map[int][]netip.AddrPort{}
	for _, pid := range append(units.Members(unit), main) {
		if held[pid] != nil {
			continue
		}
		getsAddressEvents := false
		for _, file := range proc.Files(pid) {
			getsAddressEvents = getsAddressEvents || subscribed[file]
			if at, listens := listening[file]; listens && (pid == main || at.Port() < daemon.FirstEphemeral) {
				held[pid] = append(held[pid], at)
			}
		}
		s.FollowsAddresses = s.FollowsAddresses || getsAddressEvents && held[pid] != nil
	}
	s.Listens = mainFirst(held, main, proc.ParentOf)
	return s
}

// mainFirst lists the addresses in the order of [UnitSockets.Listens]. If main is 0, the process with most sockets is used.
func mainFirst(held map[int][]netip.AddrPort, main int, parentOf func(pid int) int) (all []netip.AddrPort) {
	pids := slices.Sorted(maps.Keys(held))
	if main == 0 && len(pids) > 0 {
		main = slices.MaxFunc(pids, func(a, b int) int { return cmp.Compare(len(held[a]), len(held[b])) })
	}
	var ofDescendants, ofRest []netip.AddrPort
	for _, pid := range pids {
		ancestor := pid
		for ancestor > 1 && ancestor != main {
			ancestor = parentOf(ancestor)
		}
		if ancestor == main {
			ofDescendants = append(ofDescendants, held[pid]...)
		} else {
			ofRest = append(ofRest, held[pid]...)
		}
	}
	byPort := func(a, b netip.AddrPort) int { return cmp.Or(cmp.Compare(a.Port(), b.Port()), a.Compare(b)) }
	for _, rank := range [][]netip.AddrPort{held[main], ofDescendants, ofRest} {
		for _, at := range slices.SortedFunc(slices.Values(rank), byPort) {
			if !slices.Contains(all, at) {
				all = append(all, at)
			}
		}
	}
	return all
}

// parseAddressSubscribers finds the sockets in /proc/net/netlink that are notified of addresses (rtnetlink(7)).
func parseAddressSubscribers(table string) map[string]bool {
	const protocol, groups, inode = 1, 3, 9
	sockets := map[string]bool{}
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) <= inode || fields[protocol] != strconv.Itoa(unix.NETLINK_ROUTE) {
			continue
		}
		mask, err := strconv.ParseUint(fields[groups], 16, 32)
		if err == nil && mask&(unix.RTMGRP_IPV4_IFADDR|unix.RTMGRP_IPV6_IFADDR) != 0 {
			sockets["socket:["+fields[inode]+"]"] = true
		}
	}
	return sockets
}
