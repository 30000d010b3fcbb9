package client

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
)

func TestServerNeverSeesATouch(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr).AddrPort()
	if err := Touch(t.Context(), at); err != nil {
		t.Errorf("an open port: %v", err)
	}
	_ = l.SetDeadline(time.Now().Add(400 * time.Millisecond))
	if conn, err := l.Accept(); err == nil {
		conn.Close()
		t.Error("the server has got a connection")
	}
	l.Close()
	if err := Touch(t.Context(), at); err == nil || err.Error() != "connection refused" {
		t.Errorf("a closed port: %v", err)
	}
}

func TestQueryNamesTheSender(t *testing.T) {
	listen := func(at netip.AddrPort) *net.UDPConn {
		conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(at))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	server := listen(netip.MustParseAddrPort("127.0.0.2:0"))
	at := server.LocalAddr().(*net.UDPAddr).AddrPort()
	other := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.3"), at.Port())
	for want, answering := range map[netip.Addr]*net.UDPConn{at.Addr(): server, other.Addr(): listen(other)} {
		go func() {
			packet := make([]byte, dns.MinMsgSize)
			n, from, _ := server.ReadFromUDPAddrPort(packet)
			var query dns.Msg
			_ = query.Unpack(packet[:n])
			refusal, _ := new(dns.Msg).SetRcode(&query, dns.RcodeRefused).Pack()
			_, _ = answering.WriteToUDPAddrPort(refusal, from)
		}()
		if got, err := Query(t.Context(), at); got != want {
			t.Errorf("got %v (%v), want %v", got, err, want)
		}
	}
	if got, err := Query(t.Context(), at); err == nil {
		t.Errorf("a frozen server answers from %v", got)
	}
}
