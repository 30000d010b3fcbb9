package footprint

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestClientPortComesFirst(t *testing.T) {
	const wrapper, mapper, broker = 10, 11, 12
	at := netip.MustParseAddrPort
	held := map[int][]netip.AddrPort{mapper: {at("[::]:4369")}, broker: {at("0.0.0.0:25672"), at("[::]:5672")}}
	parents := map[int]int{wrapper: 1, mapper: 1, broker: wrapper}
	for _, main := range []int{broker, wrapper, 0} {
		got := fmt.Sprint(mainFirst(held, main, func(pid int) int { return parents[pid] }))
		if got != "[[::]:5672 0.0.0.0:25672 [::]:4369]" {
			t.Errorf("with main process %d: %s", main, got)
		}
	}
}

func TestServerThatFollowsAddresses(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	for groups, want := range map[uint32]bool{unix.RTMGRP_LINK: false, unix.RTMGRP_IPV4_IFADDR: true} {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
		if err == nil {
			err = unix.Bind(fd, &unix.SockaddrNetlink{Groups: groups})
		}
		if err != nil {
			t.Fatal(err)
		}
		got := SocketsOfUnit("absent.service", os.Getpid())
		unix.Close(fd)
		if got.FollowsAddresses != want || !slices.Contains(got.Listens, netip.MustParseAddrPort(server.Addr().String())) {
			t.Errorf("with groups %#x: %+v", groups, got)
		}
	}
}

func FuzzParseAddressSubscribers(f *testing.F) {
	f.Add("0000 0 412 00000111 0 0 0 2 0 2231\n")
	f.Fuzz(func(t *testing.T, table string) {
		if got := parseAddressSubscribers(table); len(got) > strings.Count(table, "\n")+1 {
			t.Errorf("more sockets than lines: %v", got)
		}
	})
}
