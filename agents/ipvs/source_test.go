package ipvs

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/agents/ipvs/config"
	"systole/agents/ipvs/director"
	"systole/agents/support/check"
	"systole/agents/support/check/probe"
)

// The virtual IP shares a longer prefix with the server than the director's own address does, so the kernel prefers it.
func TestChecksAvoidTheVirtualIP(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	add := func(device, prefix string) {
		link, _ := netlink.LinkByName(device)
		a, _ := netlink.ParseAddr(prefix)
		a.Flags = unix.IFA_F_NODAD
		if err := netlink.AddrAdd(link, a); err != nil {
			t.Error(err)
		}
	}
	var server net.Listener
	w.Do(t, func() {
		add("lo", "2001:db8::3/128")
		server, _ = net.Listen("tcp", "[::]:80")
	})
	defer server.Close()
	cfg, err := config.Parse("virtual tcp [2001:db8::3]:80; real [2001:db8::2]:80", config.Defaults{})
	if err != nil {
		t.Fatal(err)
	}
	var s sources
	s.configure(cfg)
	c := director.Checks(cfg.Virtuals[0].Reals[0])[0]
	ours, _ := s.prober(c)
	plain, _ := probe.New(c)
	ask := func(p probe.Prober, within time.Duration) check.Result {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return p(ctx)
	}
	if got := ask(ours, 10*time.Second); !got.OK || s.choose(c).IsValid() {
		t.Errorf("without the address: %+v, from %v", got, s.choose(c))
	}
	add(w.Near, "2001:db8::3/64")
	if got := ask(ours, 10*time.Second); !got.OK || s.choose(c) != netip.MustParseAddr("2001:db8::1") {
		t.Errorf("with the address: %+v, from %v", got, s.choose(c))
	}
	if ask(plain, 200*time.Millisecond).OK {
		t.Error("the kernel's choice works too, so this test shows nothing")
	}
}
