// Package ethernet gives a two-node cluster access to its networks below IP: it sends and receives the broadcasts (beacons) by
// which the machines find each other without a cluster link, and says which cable a device depends on. It changes nothing.
package ethernet

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// etherType is the first EtherType that IEEE 802 reserves for local use, in the byte order of a socket address.
var etherType = binary.NativeEndian.Uint16([]byte{0x88, 0xb5})

const macLength = 6

func open(protocol uint16) (int, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, int(protocol))
	if err != nil {
		return 0, fmt.Errorf("cannot open a raw socket: %w", err)
	}
	return fd, nil
}

// Broadcast sends one frame.
func Broadcast(device string, payload []byte) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return fmt.Errorf("cannot look up device %s: %w", device, err)
	}
	if len(link.Attrs().HardwareAddr) != macLength {
		return fmt.Errorf("%s is not an Ethernet device", device)
	}
	fd, err := open(0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	everybody := [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	to := unix.SockaddrLinklayer{Protocol: etherType, Ifindex: link.Attrs().Index, Halen: macLength, Addr: everybody}
	return unix.Sendto(fd, payload, 0, &to)
}

// Listen calls take with each frame of our EtherType from any device, until ctx ends. The payload may have been padded, and is
// valid only during the call.
func Listen(ctx context.Context, take func(mac string, payload []byte)) error {
	fd, err := open(etherType)
	if err != nil {
		return err
	}
	socket := os.NewFile(uintptr(fd), "raw socket")
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	conn, err := socket.SyscallConn()
	buf := make([]byte, 1500)
	for err == nil {
		var n int
		var from unix.Sockaddr
		var failure error
		err = conn.Read(func(fd uintptr) bool {
			n, from, failure = unix.Recvfrom(int(fd), buf, 0)
			return failure != unix.EAGAIN
		})
		if err == nil {
			err = failure
		}
		if sender, ok := from.(*unix.SockaddrLinklayer); ok && err == nil {
			take(net.HardwareAddr(sender.Addr[:macLength]).String(), buf[:n])
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}
