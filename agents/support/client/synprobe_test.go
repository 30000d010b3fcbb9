package client

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"systole/agents/internal/nstest"
)

// The first thread must never enter the far namespace, because /proc/self follows it.
func init() { runtime.LockOSThread() }

func TestKnockGoesThroughTheDirector(t *testing.T) {
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("needs nft")
	}
	if !nstest.Isolated(t) {
		return
	}
	wire, vip := nstest.NewWire(t), netip.MustParseAddr("192.0.2.100")
	onDirector := func(command ...string) {
		wire.Do(t, func() {
			if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	listen := func(address string) {
		l, err := net.Listen("tcp4", address)
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { l.Close() })
	}
	nstest.IP(t, "link set lo up\naddress add 192.0.2.100/32 dev lo")
	os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_ignore", []byte("1"), 0)
	os.WriteFile("/proc/sys/net/ipv4/conf/all/arp_announce", []byte("2"), 0)
	for _, port := range []string{":80", ":81", ":82", ":83"} {
		listen(port) // a request that stayed on this machine would always succeed
	}
	onDirector("ip", "address", "add", "192.0.2.100/24", "dev", wire.Far)
	wire.Do(t, func() { listen(":80"); listen(":82") })
	onDirector("nft", "add table ip f; add chain ip f in { type filter hook input priority 0; }; "+
		"add rule ip f in ip daddr 192.0.2.100 tcp dport 82 drop")
	for port, refusal := range map[uint16]string{80: "", 81: "connection refused", 82: "no answer"} {
		if got, err := Knock(t.Context(), vip, port); err != nil || got.Refusal != refusal {
			t.Errorf("port %d: %+v, %v", port, got, err)
		}
	}

	// As with direct routing, the director sends the packet back unchanged.
	onDirector("nft", "add table netdev d; add chain netdev d in { type filter hook ingress device far0 priority 0; }; "+
		"add rule netdev d in tcp dport { 83, 84 } fwd ip to 192.0.2.1 device far0")
	for port, refusal := range map[uint16]string{83: "", 84: "connection refused"} {
		if got, err := Knock(t.Context(), vip, port); err != nil || got.Refusal != refusal {
			t.Errorf("port %d, sent back: %+v, %v", port, got, err)
		}
	}
	if got, err := Knock(t.Context(), netip.MustParseAddr("192.0.2.1"), 80); err == nil {
		t.Errorf("an address on the NIC: %+v", got)
	}
}

func FuzzParseSegment(f *testing.F) {
	f.Add(append([]byte{0x45, 9: 6, 19: 1}, make([]byte, 20)...))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if s := parseSegment(packet); s.from.IsValid() != s.to.IsValid() {
			t.Errorf("%+v", s)
		}
	})
}
