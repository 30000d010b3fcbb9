package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/support/netquery"
)

// This file probes a virtual IP through its IPVS director from a real server, which has the same address on lo. The kernel sends
// the SYN, but discards the reply because its source is a local address. So the reply is read with a packet socket.

// Knock sends a TCP probe to test whether a new connection reaches a server. An error means that no probe was possible.
func Knock(ctx context.Context, address netip.Addr, port uint16) (Answer, error) {
	if !address.Is4() {
		return Answer{}, errors.New("it is an IPv6 address")
	}
	own, err := localAddressNear(address)
	if err != nil {
		return Answer{}, err
	}
	nic, err := listenOn(own.Device)
	if err != nil {
		return Answer{}, err
	}
	defer nic.Close()
	probe := synProbe{server: netip.AddrPortFrom(address, port)}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return Answer{}, err
	}
	defer unix.Close(socket)
	if probe.client, err = connect(socket, own, probe.server); err != nil {
		return Answer{}, err
	}
	defer closeAtDirector(probe.client, probe.server)
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = nic.SetReadDeadline(time.Now()) })()
	return probe.await(nic), nil
}

// IsOnNIC reports whether this machine has the address on a device that answers ARP, unlike a real server's lo or dummy device.
func IsOnNIC(address netip.Addr) bool {
	announces := func(l netlink.Link) bool { return l.Attrs().RawFlags&(unix.IFF_LOOPBACK|unix.IFF_NOARP) == 0 }
	_, found, _ := netquery.FindWithLink(address, announces) // on an error, found is false
	return found
}

// localAddressNear returns this machine's own address in the network of a virtual IP.
func localAddressNear(address netip.Addr) (netquery.Address, error) {
	around, err := netquery.AllWithSubnetOf(address)
	if err != nil {
		return netquery.Address{}, err
	}
	var found []netquery.Address
	for _, a := range around {
		switch {
		case a.Device == loopbackDevice:
		case a.IP == address:
			return a, errors.New("it is on a NIC there")
		case a.Prefix().Contains(address):
			found = append(found, a)
		}
	}
	if found == nil {
		return netquery.Address{}, errors.New("no NIC is in its network")
	}
	return found[0], nil
}

// loopbackDevice is the index of lo in every network namespace.
const loopbackDevice = 1

// listenOn receives the IPv4 packets that arrive at a device.
func listenOn(device int) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open a packet socket: %w", err)
	}
	nic := os.NewFile(uintptr(fd), "packet socket")
	ipv4 := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_IP))
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: ipv4, Ifindex: device}); err != nil {
		nic.Close()
		return nil, err
	}
	return nic, nil
}

// connect begins the handshake. Binding to the NIC keeps the packet from being delivered locally.
func connect(socket int, own netquery.Address, server netip.AddrPort) (client netip.AddrPort, err error) {
	err = errors.Join(bindToDevice(socket, own.Device), unix.Bind(socket, &unix.SockaddrInet4{Addr: own.IP.As4()}))
	if err != nil {
		return client, err
	}
	err = unix.Connect(socket, &unix.SockaddrInet4{Addr: server.Addr().As4(), Port: int(server.Port())})
	if err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return client, err
	}
	local, err := unix.Getsockname(socket)
	if err != nil {
		return client, err
	}
	return netip.AddrPortFrom(own.IP, uint16(local.(*unix.SockaddrInet4).Port)), nil
}

func bindToDevice(socket, index int) error {
	device, err := netlink.LinkByIndex(index)
	if err != nil {
		return err
	}
	return unix.BindToDevice(socket, device.Attrs().Name)
}

// synProbe has the two ends of the connection.
type synProbe struct{ client, server netip.AddrPort }

// await reads the reply from the NIC. If the probe's own SYN comes back, the director has chosen this machine as the server.
func (k synProbe) await(nic *os.File) Answer {
	a := Answer{Port: k.server.Port()}
	packet := make([]byte, 128)
	for {
		n, err := nic.Read(packet)
		if err != nil {
			a.Refusal = "no answer"
			return a
		}
		s := parseSegment(packet[:n])
		switch fromServer := s.from == k.server && s.to == k.client; {
		case fromServer && s.flags&flagReset != 0:
			a.Refusal = unix.ECONNREFUSED.Error()
			return a
		case fromServer:
			return a
		case s.from == k.client && s.to == k.server:
			if !listens(k.server) {
				a.Refusal = unix.ECONNREFUSED.Error()
			}
			return a
		}
	}
}

// listens reports whether a local port accepts connections. Its protocol is not known, so the server must not see the attempt.
func listens(server netip.AddrPort) bool {
	return Touch(context.Background(), server) == nil
}

const flagFIN, flagSYN, flagReset, flagACK = 0x01, 0x02, 0x04, 0x10

// segment has the addresses and flags of a TCP packet. It is zero for any other packet.
type segment struct {
	from, to netip.AddrPort
	flags    byte
}

// parseSegment reads the headers of RFC 791 and RFC 9293.
func parseSegment(packet []byte) segment {
	const shortestHeader, upToFlags = 20, 14
	if len(packet) < shortestHeader || packet[9] != unix.IPPROTO_TCP {
		return segment{}
	}
	tcp := packet[min(len(packet), 4*int(packet[0]&0x0f)):]
	if len(tcp) < upToFlags {
		return segment{}
	}
	end := func(address, port []byte) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(address)), binary.BigEndian.Uint16(port))
	}
	return segment{end(packet[12:], tcp), end(packet[16:], tcp[2:]), tcp[13]}
}
