package vip

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestAClaimedAddressWaitsForItsFormerOwner(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	const ip = "192.0.2.2" // the far end has it
	w := nstest.NewWire(t)
	var refusal error
	var released []bool // whether the address was here then
	a := New(Config{Claim: func(context.Context, netip.Addr) (func(), error) {
		if refusal != nil {
			return nil, refusal
		}
		return func() { released = append(released, present(w.Near, ip)) }, nil
	}})
	defer a.Close()
	start := func(within time.Duration) resources.Result {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return a.Execute(ctx, resources.Op{Action: resources.ActionStart, Params: map[string]string{"ip": ip, "nic": w.Near, "duplicate_check": "off"}})
	}

	if res := start(50 * time.Millisecond); res.Code == resources.OK || len(released) != 1 || present(w.Near, ip) {
		t.Fatalf("while the other station answers: %+v, released %v", res, released)
	}
	w.Do(t, func() {
		link, _ := netlink.LinkByName(w.Far)
		addr, _ := netlink.ParseAddr(ip + "/24")
		if err := netlink.AddrDel(link, addr); err != nil {
			t.Error(err)
		}
	})
	refusal = errors.New("another master goes first")
	if res := start(time.Minute); !strings.Contains(res.Reason, refusal.Error()) || present(w.Near, ip) {
		t.Fatalf("after a refusal: %+v", res)
	}
	refusal = nil
	if res := start(time.Minute); res.Code != resources.OK || len(released) != 2 || !released[1] {
		t.Errorf("the claim must last until the address is here: %+v, released %v", res, released)
	}
}
