package client

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"systole/agents/internal/halfopen"
)

// This file has the probes that may be repeated indefinitely, because they leave no trace in a server's log.

var errNoAnswer = errors.New("no answer")

// Touch reports whether a TCP port accepts connections. It resets the connection in place of the handshake's last packet, so
// the server neither logs it nor counts a failed login.
func Touch(ctx context.Context, at netip.AddrPort) error {
	_, err := touch(ctx, at)
	return err
}

// TouchForwarded is [Touch] for a port that IPVS forwards. With CAP_NET_RAW, it leaves no active connection on the director.
func TouchForwarded(ctx context.Context, at netip.AddrPort) error {
	client, err := touch(ctx, at)
	if err == nil {
		closeAtDirector(client, at)
	}
	return err
}

func touch(ctx context.Context, at netip.AddrPort) (client netip.AddrPort, _ error) {
	dialer := net.Dialer{Timeout: connectTimeout, KeepAlive: -1, Control: halfopen.Control}
	conn, err := dialer.DialContext(ctx, "tcp", at.String())
	if err != nil {
		return client, withoutAddresses(err)
	}
	return conn.LocalAddr().(*net.TCPAddr).AddrPort(), conn.Close()
}

// withoutAddresses drops the addresses, which the caller knows.
func withoutAddresses(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	return errNoAnswer
}

// queries is how many times a datagram is sent, because one may be lost.
const queries = 3

// Query asks a DNS server over UDP, and returns the address from which the answer has come. A refusal is an answer too.
// The query asks for no recursion, so it is answered also while the server's upstream is down.
func Query(ctx context.Context, at netip.AddrPort) (sender netip.Addr, _ error) {
	query := new(dns.Msg).SetQuestion(".", dns.TypeSOA)
	query.RecursionDesired = false
	packet, err := query.Pack()
	if err != nil {
		return sender, err
	}
	return Exchange(ctx, at, packet, func(packet []byte) bool {
		var reply dns.Msg
		_ = reply.Unpack(packet) // the header is enough
		return reply.Response && reply.Id == query.Id
	})
}

// Exchange sends a datagram, and returns the address from which its answer has come.
func Exchange(ctx context.Context, at netip.AddrPort, question []byte, isAnswer func([]byte) bool) (netip.Addr, error) {
	conn, err := net.ListenUDP("udp", nil) // a connected socket would discard the answer of another sender
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for range queries {
		if _, err := conn.WriteToUDPAddrPort(question, at); err != nil {
			return netip.Addr{}, withoutAddresses(err)
		}
		if sender := awaitAnswer(conn, at.Port(), isAnswer); sender.IsValid() {
			return sender, nil
		}
	}
	return netip.Addr{}, errNoAnswer
}

func awaitAnswer(conn *net.UDPConn, port uint16, isAnswer func([]byte) bool) (sender netip.Addr) {
	_ = conn.SetReadDeadline(time.Now().Add(connectTimeout / queries)) // if this fails, the read fails too
	for packet := make([]byte, dns.DefaultMsgSize); ; {
		n, from, err := conn.ReadFromUDPAddrPort(packet)
		if err != nil {
			return sender
		}
		if from.Port() == port && isAnswer(packet[:n]) {
			return from.Addr().Unmap().WithZone("")
		}
	}
}
