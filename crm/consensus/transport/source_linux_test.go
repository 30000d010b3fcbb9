package transport

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// inOwnNetwork runs the test again in a new network namespace, and returns true in that run.
func inOwnNetwork(t *testing.T) bool {
	const mark = "SYSTOLE_TEST_OWN_NETWORK"
	if os.Getenv(mark) != "" {
		return true
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), mark+"=1")
	again.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
	}
	out, err := again.CombinedOutput()
	if errors.Is(err, os.ErrPermission) {
		t.Skip("this machine allows no user namespaces")
	}
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return false
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func parsePrefix(text string) *netlink.Addr {
	a, _ := netlink.ParseAddr(text)
	a.Flags = unix.IFA_F_NODAD
	return a
}

// addNIC makes a device that sends without asking for a neighbour.
func addNIC(t *testing.T, name string, prefixes ...string) netlink.Link {
	nic := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name}, PeerName: name + "-far"}
	far := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: nic.PeerName}}
	must(t, netlink.LinkAdd(nic), netlink.LinkSetARPOff(nic), netlink.LinkSetUp(far), netlink.LinkSetUp(nic))
	for _, p := range prefixes {
		must(t, netlink.AddrAdd(nic, parsePrefix(p)))
	}
	return nic
}

// capturedSource returns the source address of the first packet that send makes for a host.
func capturedSource(t *testing.T, to netip.Addr, send func()) string {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, int(byteOrder(unix.ETH_P_ALL)))
	must(t, err, unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}))
	defer unix.Close(fd)
	send()
	offset, size := 12, 4
	if to.Is6() {
		offset, size = 8, 16
	}
	for header := make([]byte, 40); ; {
		if _, err := unix.Read(fd, header); err != unix.EINTR {
			must(t, err)
		}
		if destination, _ := netip.AddrFromSlice(header[offset+size:][:size]); destination == to {
			source, _ := netip.AddrFromSlice(header[offset:][:size])
			return source.String()
		}
	}
}

func TestPacketsLeaveFromTheLinkAddress(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	// The kernel prefers the virtual IPs, which end in 10.
	first := addNIC(t, "first", "10.1.0.10/24", "10.1.0.1/24", "fd00::1/64", "fd00::10/64")
	addNIC(t, "second", "10.2.0.10/24", "10.2.0.1/24")
	addNIC(t, "translated", "10.5.0.1/24")
	must(t, netlink.RouteAdd(&netlink.Route{LinkIndex: first.Attrs().Index, Dst: parsePrefix("10.3.0.0/24").IPNet}))
	log := slog.New(slog.DiscardHandler)
	s, err := Open(Options{Bind: "[::]:7737", Credentials: newTestCA(t).node("a"), Log: log})
	must(t, err)
	defer s.Close()
	s.SendFrom([]string{"192.0.2.1:7737", "10.1.0.1:7737", "10.2.0.1:7737", "[fd00::1]:7737"})

	expect := func(host, want string) {
		t.Helper()
		to := netip.AddrPortFrom(netip.MustParseAddr(host), 7737)
		got := capturedSource(t, to.Addr(), func() { must(t, s.SendTo(to.String(), ChannelBeat, nil)) })
		if got != want {
			t.Errorf("a datagram for %s leaves from %s, want %s", host, got, want)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		ended := make(chan struct{})
		dial := func() {
			defer close(ended)
			_, _ = s.DialAddr(ctx, to.String(), "b", ProtoRPC) // nobody answers
		}
		got = capturedSource(t, to.Addr(), func() { go dial() })
		cancel()
		<-ended
		if got != want {
			t.Errorf("a stream to %s leaves from %s, want %s", host, got, want)
		}
	}
	expect("10.1.0.2", "10.1.0.1")
	expect("10.2.0.2", "10.2.0.1")
	expect("10.3.0.2", "10.1.0.1") // although 10.2.0.1 is nearer
	expect("10.5.0.2", "10.5.0.1")
	expect("fd00::11", "fd00::1")

	must(t, netlink.AddrDel(first, parsePrefix("10.1.0.1/24")), netlink.AddrDel(first, parsePrefix("fd00::1/64")))
	expect("10.1.0.2", "10.1.0.10")
	expect("fd00::11", "fd00::10")
}
