package vip

import (
	"net/netip"
	"testing"

	"systole/agents/internal/nstest"
)

func TestSilentGateways(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	wire := nstest.NewWire(t)
	for _, c := range []struct {
		change string
		silent bool
	}{
		{"route add 198.51.100.0/24 via 192.0.2.99", false},
		{"route add default via 192.0.2.99", true},
		{"route add default via 192.0.2.2 metric 5", false},
		{"route del default metric 5\nroute replace default dev " + wire.Near, false},
	} {
		nstest.IP(t, c.change)
		if got := new(Gateways).AreSilent(t.Context(), netip.MustParseAddr("192.0.2.100")); got != c.silent {
			t.Errorf("after %q: silent is %t", c.change, got)
		}
	}
}
