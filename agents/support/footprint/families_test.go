package footprint

import (
	"net"
	"net/netip"
	"slices"
	"testing"
)

func TestListenerForIPv6Only(t *testing.T) {
	for network, takesIPv4 := range map[string]bool{"tcp6": false, "tcp": true} {
		l, err := net.Listen(network, "[::]:0")
		if err != nil {
			t.Skip("needs IPv6:", err)
		}
		defer l.Close()
		client := netip.AddrPortFrom(netip.MustParseAddr("192.0.2.10"), uint16(l.Addr().(*net.TCPAddr).Port))
		tcp, _ := Bound()
		if got := slices.ContainsFunc(tcp, func(l Listener) bool { return l.Blocks(client) }); got != takesIPv4 {
			t.Errorf("%s takes IPv4 clients: %v", network, got)
		}
	}
}
