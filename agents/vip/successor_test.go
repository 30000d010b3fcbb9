package vip

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"systole/agents/internal/frame"
	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestWaitingVisitorIsPassedOn(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	far, successor := r.w.FarSocket(t), net.HardwareAddr{2, 0, 0, 0, 0, 9}
	for _, c := range []struct {
		address  string
		occasion resources.Occasion
	}{{"192.0.2.10", resources.Planned}, {"2001:db8::10", resources.Planned}, {"192.0.2.11", resources.Urgent}} {
		ip, s := netip.MustParseAddr(c.address), newSite(r, c.address, "0")
		s.address = net.JoinHostPort(c.address, "80")
		s.dial(time.Second) // the visitor learns the MAC address
		s.occasion.Store(int32(c.occasion))
		s.stop(time.Minute)()
		s.dial(50 * time.Millisecond)
		isPlanned := c.occasion == resources.Planned
		if r.a.cfg.Waiting.HasVisitors() != isPlanned {
			t.Errorf("%v: a visitor waits: %t", c, !isPlanned)
		}
		announcement := frame.Unsolicited(successor, ip, false).Marshal()
		if ip.Is4() {
			announcement = frame.Gratuitous(frame.Request, successor, ip).Marshal()
		}
		if err := far.Send(announcement); err != nil {
			t.Fatal(err)
		}
		if got := comesFor(far, successor); got != isPlanned {
			t.Errorf("%v: the visitor was passed on: %t", c, got)
		}
		r.run(resources.ActionStop, resources.OK, s.params...) // ends the wait for the port
	}
}

// A farm's machine that shuts down has removed its route to the share's address, so it cannot try that port.
func TestPortThatCannotBeReachedHoldsUpNoShutdown(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	far, successor := r.w.FarSocket(t), net.HardwareAddr{2, 0, 0, 0, 0, 9}
	ip := netip.MustParseAddr("198.51.100.7")
	p, err := config{ip: netip.MustParseAddr("192.0.2.10")}.chooseDevice()
	if err != nil {
		t.Fatal(err)
	}
	waiting := r.a.cfg.Waiting.claim(ip, p)
	defer r.a.cfg.Waiting.release(waiting)
	if err := far.Send(synTo(p.hw(), ip)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if waiting.passOn(ctx, p, successor); ctx.Err() != nil {
		t.Error("the port was tried until the end")
	}
	if !comesFor(far, successor) {
		t.Error("the visitor was not passed on")
	}
}

// synTo returns a frame with which the far end connects to port 80.
func synTo(mac net.HardwareAddr, ip netip.Addr) []byte {
	b := make([]byte, layout4.tcpAt+20)
	copy(b, mac)
	copy(b[layout4.addressAt-4:], append([]byte{192, 0, 2, 2}, ip.AsSlice()...))
	b[etherTypeAt], b[layout4.protocolAt] = 0x08, syscall.IPPROTO_TCP
	b[layout4.tcpAt+portAt+1], b[layout4.tcpAt+flagsAt] = 80, flagSYN
	return b
}

// comesFor reports whether a frame with a connection from the far end's own IP address comes for a MAC address.
func comesFor(far *nstest.Socket, to net.HardwareAddr) bool {
	visitor4, visitor6 := netip.MustParseAddr("192.0.2.2").AsSlice(), netip.MustParseAddr("2001:db8::2").AsSlice()
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); {
		b, _ := far.Receive(100)
		if bytes.HasPrefix(b, to) && (bytes.Contains(b, visitor4) || bytes.Contains(b, visitor6)) {
			return true
		}
	}
	return false
}

func TestVisitorsAreNotSentToAClosedPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := netip.MustParseAddrPort(l.Addr().String())
	l.Close()
	var sent atomic.Int32
	closedFor, cancel := context.WithTimeout(t.Context(), quiet)
	defer cancel()
	if whenAccepting(closedFor, port, func() { sent.Add(1) }); sent.Load() != 0 {
		t.Error("visitors were sent to be refused")
	}
	if l, err = net.Listen("tcp", port.String()); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if whenAccepting(t.Context(), port, func() { sent.Add(1) }); sent.Load() == 0 {
		t.Error("visitors were not sent to an open port")
	}
}
