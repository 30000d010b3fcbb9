package vip

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"systole/agents/internal/nstest"
)

func TestVisitorsOfAnAddressThatStaysAreReturned(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	far, director := r.w.FarSocket(t), net.HardwareAddr{2, 0, 0, 0, 0, 9}
	for _, address := range []string{"192.0.2.10", "2001:db8::10"} {
		ip, s := netip.MustParseAddr(address), newSite(r, address, "0")
		s.address = net.JoinHostPort(address, "80")
		waiting := r.a.cfg.Waiting
		waiting.Collect(ip)
		s.dial(time.Second)
		visitors := waiting.Take(ip)
		if len(visitors) != 1 || waiting.HasVisitors() {
			t.Fatalf("%v: took %d visitors, and more wait: %t", ip, len(visitors), waiting.HasVisitors())
		}
		copy(visitors[0][virtioHeader:], director) // as if another machine had collected it
		if err := Return(ip, visitors); err != nil || !comesFor(far, director) {
			t.Errorf("%v: the visitor was not returned: %v", ip, err)
		}
		if Return(ip.Next(), visitors) == nil || Return(ip, [][]byte{visitors[0][:30]}) == nil {
			t.Errorf("%v: a packet was sent that does not connect to the address", ip)
		}

		waiting.Collect(ip)
		own, _, _ := config{ip: ip}.locate()
		copy(visitors[0][virtioHeader:], own.hw())
		copy(visitors[0][virtioHeader+sourceMACAt:], director)
		for range 3 {
			if err := far.Send(visitors[0][virtioHeader:]); err != nil {
				t.Fatal(err)
			}
		}
		if repeated := waiting.Take(ip); len(repeated) != 1 {
			t.Errorf("%v: a visitor who has tried three times is taken %d times", ip, len(repeated))
		}
	}
}

func FuzzAttemptIn(f *testing.F) {
	ip := netip.MustParseAddr("192.0.2.10")
	f.Add(slices.Concat(make([]byte, virtioHeader), synTo(nil, ip)))
	f.Fuzz(func(t *testing.T, collected []byte) {
		_, opens4 := attemptIn(collected, ip)
		_, opens6 := attemptIn(collected, netip.MustParseAddr("2001:db8::10"))
		if opens4 && opens6 {
			t.Error("one frame connects to two addresses")
		}
	})
}
