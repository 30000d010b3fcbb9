package realserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/frame"
)

// This file tests that the kernel does not answer ARP for a virtual IP on lo. A host cannot probe itself over its own
// NIC, so the test creates a temporary veth pair, and sends requests from one end to the other. That end has
// arp_ignore=0, so the test covers conf/all, the minimum for every device.
//
// Silence proves nothing by itself, so the last request is for a control address, for which the kernel must answer.
// That answer shows that the pair works and, since frames keep their order, that all earlier requests were handled.
const (
	askedDevice  = "systole-arp0"
	askingDevice = "systole-arp1"
	// pairWait is how long the pair may take until frames pass.
	pairWait = time.Second
	// answerWait is how long one answer may take.
	answerWait = 50 * time.Millisecond
)

// control is the control address, which askedDevice really has: the dummy address of RFC 7600.
var control = netip.AddrFrom4([4]byte{192, 0, 0, 8})

// errNoProbe means that the test is not possible on this kernel. Its settings are checked anyway.
var errNoProbe = errors.New("cannot test whether the kernel answers ARP requests")

// testARP returns an IPv4 address for which the kernel answers ARP requests, or the zero value if there is none.
func testARP(ctx context.Context, dir string, vips []netip.Addr) (netip.Addr, error) {
	answered, err := askKernel(ctx, dir, vips)
	if err != nil {
		err = fmt.Errorf("%w: %w", errNoProbe, err)
	}
	return answered, err
}

// askKernel runs the test under a lock, because the names of the veth pair are fixed.
func askKernel(ctx context.Context, dir string, vips []netip.Addr) (answered netip.Addr, err error) {
	lock, err := lockFile(ctx, filepath.Join(dir, "systole-realserver.arp.lock"))
	if err != nil {
		return answered, err
	}
	defer lock.Close()
	hw, fd, err := probePair()
	if err != nil {
		return answered, err
	}
	defer removePair()
	defer unix.Close(fd)
	// ask sends an ARP request for each address, and returns the first address for which an answer comes.
	ask := func(vips ...netip.Addr) (netip.Addr, error) {
		for _, vip := range vips {
			if err := unix.Send(fd, frame.Probe(hw, vip).Marshal(), 0); err != nil {
				return netip.Addr{}, err
			}
		}
		return firstAnswer(fd, vips, time.Now().Add(answerWait))
	}
	for end := time.Now().Add(pairWait); answered != control; {
		if answered, err = ask(control); err != nil {
			return netip.Addr{}, err
		}
		if answered != control && (time.Now().After(end) || ctx.Err() != nil) {
			return netip.Addr{}, errors.New("no frames pass between the virtual test interfaces")
		}
	}
	vips = slices.DeleteFunc(slices.Clone(vips), netip.Addr.Is6)
	answered, err = ask(append(vips, control)...)
	switch {
	case err != nil || answered == control:
		return netip.Addr{}, err
	case !answered.IsValid():
		return netip.Addr{}, errors.New("the kernel did not answer ARP requests, even for the test interface's own address")
	}
	return answered, nil
}

// probePair creates the veth pair and a packet socket on askingDevice. It replaces a pair that a killed process has left.
func probePair() (hw net.HardwareAddr, fd int, err error) {
	removePair()
	err = netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: askedDevice}, PeerName: askingDevice})
	if err != nil {
		return nil, -1, fmt.Errorf("cannot create a veth pair: %w", err)
	}
	defer func() {
		if err != nil {
			removePair()
		}
	}()
	_ = writeSysctls(map[string]string{"net/ipv6/conf/" + askedDevice + "/disable_ipv6": "1", "net/ipv6/conf/" + askingDevice + "/disable_ipv6": "1"}) // a kernel without IPv6 has neither
	if err := writeSysctls(map[string]string{"net/ipv4/conf/" + askedDevice + "/arp_ignore": "0"}); err != nil {
		return nil, -1, err
	}
	asked, err := up(askedDevice)
	if err != nil {
		return nil, -1, err
	}
	asking, err := up(askingDevice)
	if err != nil {
		return nil, -1, err
	}
	given := &netlink.Addr{IPNet: &net.IPNet{IP: control.AsSlice(), Mask: net.CIDRMask(32, 32)}, Scope: unix.RT_SCOPE_LINK, Broadcast: net.IPv4zero.To4()}
	if err := netlink.AddrAdd(asked, given); err != nil {
		return nil, -1, fmt.Errorf("cannot add %v to %s: %w", control, askedDevice, err)
	}
	const arp = unix.ETH_P_ARP<<8&0xff00 | unix.ETH_P_ARP>>8 // in network order
	if fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0); err != nil {
		return nil, -1, fmt.Errorf("cannot open a raw socket: %w", err)
	}
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: arp, Ifindex: asking.Attrs().Index}); err != nil {
		unix.Close(fd)
		return nil, -1, fmt.Errorf("cannot open a raw socket on %s: %w", askingDevice, err)
	}
	return asking.Attrs().HardwareAddr, fd, nil
}

func up(device string) (netlink.Link, error) {
	link, err := netlink.LinkByName(device)
	if err == nil {
		err = netlink.LinkSetUp(link)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot set %s up: %w", device, err)
	}
	return link, nil
}

// removePair deletes the veth pair; deleting one end removes both.
func removePair() {
	if link, err := netlink.LinkByName(askedDevice); err == nil && link.Type() == "veth" {
		_ = netlink.LinkDel(link) // the next probe tries again
	}
}

// firstAnswer returns the first of the addresses for which an ARP reply arrives, or the zero value at the deadline.
func firstAnswer(fd int, vips []netip.Addr, deadline time.Time) (netip.Addr, error) {
	buf := make([]byte, 256)
	for {
		n, err := unix.Read(fd, buf)
		if err == nil {
			if a, err := frame.ParseARP(buf[:n]); err == nil && a.Op == frame.Reply && slices.Contains(vips, a.Sender) {
				return a.Sender, nil
			}
			continue
		}
		if !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, syscall.EINTR) {
			return netip.Addr{}, err
		}
		left := time.Until(deadline)
		if left <= 0 {
			return netip.Addr{}, nil
		}
		_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(left/time.Millisecond)+1)
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return netip.Addr{}, err
		}
	}
}
