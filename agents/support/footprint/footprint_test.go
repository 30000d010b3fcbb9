package footprint

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"testing"

	"systole/agents/internal/daemon"
)

func TestListenerBlocks(t *testing.T) {
	socket, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	own := netip.MustParseAddrPort(socket.Addr().String())
	all := Listeners()
	i := slices.IndexFunc(all, func(l Listener) bool { return l.Addr == own })
	if i < 0 {
		t.Fatalf("%v is not among %v", own, all)
	}
	for host, want := range map[string]bool{"127.0.0.1": true, "0.0.0.0": true, "::": true, "127.0.0.2": false, "::1": false} {
		ip := netip.MustParseAddr(host)
		if all[i].Blocks(netip.AddrPortFrom(ip, own.Port())) != want || all[i].Blocks(netip.AddrPortFrom(ip, 1)) {
			t.Errorf("%s: want %v on the same port, and false on another", host, want)
		}
	}
}

func TestASocketThatChangesHandsIsFoundAgain(t *testing.T) {
	socket, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	sockets := daemon.TCPSockets()
	maps.DeleteFunc(sockets, func(_ string, addr netip.AddrPort) bool { return addr.String() != socket.Addr().String() })
	if got := tcpHolders.of(sockets); !slices.Contains(got, os.Getpid()) {
		t.Fatalf("this process is not among %v", got)
	}
	file, err := socket.File()
	if err != nil {
		t.Fatal(err)
	}
	heir := exec.CommandContext(t.Context(), "sleep", "60")
	heir.ExtraFiles = []*os.File{file}
	if err := errors.Join(heir.Start(), file.Close(), socket.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { heir.Wait() })
	if got := tcpHolders.of(sockets); !slices.Equal(got, []int{heir.Process.Pid}) {
		t.Errorf("got %v, want only %d", got, heir.Process.Pid)
	}
}

func TestLoadsNothing(t *testing.T) {
	for command, want := range map[string]bool{
		"": false, "insmod /bin/sh ": false, "insmod /none/drbd.ko ": true, "install /bin/true ": true, "install /sbin/modprobe -i nfsd": false,
	} {
		if loadsNothing(command) != want {
			t.Errorf("%q: want %v", command, want)
		}
	}
}
