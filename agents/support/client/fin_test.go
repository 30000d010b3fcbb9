package client

import (
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"systole/agents/internal/nstest"
)

// The far kernel answers only a segment whose checksum is right.
func TestSYNAndFINLeaveARealServer(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire, vip := nstest.NewWire(t), netip.MustParseAddrPort("192.0.2.100:80")
	nstest.IP(t, "link set lo up\naddress add 192.0.2.100/32 dev lo")
	os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_announce", []byte("2"), 0)
	var far net.PacketConn
	var err error
	wire.Do(t, func() {
		nstest.IP(t, "address add 192.0.2.100/24 dev "+wire.Far)
		far, err = net.ListenPacket("ip4:6", vip.Addr().String())
	})
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	own, err := localAddressNear(vip.Addr())
	if err != nil {
		t.Fatal(err)
	}
	nic, err := listenOn(own.Device)
	if err != nil {
		t.Fatal(err)
	}
	defer nic.Close()
	client, err := OpenAndClose(vip)
	if err != nil {
		t.Fatal(err)
	}
	deadline, packet := time.Now().Add(time.Minute), make([]byte, 128)
	far.SetDeadline(deadline)
	nic.SetDeadline(deadline)
	for _, want := range []byte{flagSYN, flagFIN | flagACK} {
		if _, _, err := far.ReadFrom(packet); err != nil || packet[13] != want {
			t.Fatalf("got the flags %#x, want %#x: %v", packet[13], want, err)
		}
	}
	if n, err := nic.Read(packet); err != nil || parseSegment(packet[:n]).to != client {
		t.Errorf("got %+v, want an answer to %v: %v", parseSegment(packet[:n]), client, err)
	}
}
