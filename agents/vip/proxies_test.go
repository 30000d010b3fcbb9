package vip

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"systole/agents/internal/frame"
	"systole/agents/internal/nstest"
	"systole/resources"
)

// answerAs plays a switch that answers probes in a host's name, until stop is called.
func answerAs(t *testing.T, w *nstest.Wire, mac net.HardwareAddr, unicastToo bool) (stop func()) {
	s := w.FarSocket(t)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			b, _ := s.Receive(10)
			if b == nil || (b[0]&1 == 0 && !unicastToo) {
				continue
			}
			if a, err := frame.ParseARP(b); err == nil && a.IsProbe() {
				_ = s.Send(frame.ARP{Dest: a.Source, Source: mac, Op: frame.Reply, SenderHW: mac, Sender: a.Target, TargetHW: a.Source, Target: a.Sender}.Marshal())
			}
			if n, err := frame.ParseNeighbour(b); err == nil && n.IsProbe() {
				_ = s.Send(frame.Unsolicited(mac, n.Target, false).Marshal())
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

func TestAHostIsDistinguishedFromTheNetwork(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	for ip, alive := range map[string]bool{"192.0.2.2": true, "2001:db8::2": true, "192.0.2.9": false, "2001:db8::9": false} {
		for _, unicastToo := range []bool{false, true} {
			stop := answerAs(t, w, w.FarHW, unicastToo)
			want := []Station{{w.FarHW.String(), !alive}}
			var got []Station
			var err error
			for try := 0; try < 5 && !slices.Equal(got, want); try++ { // on a busy machine the switch may be late
				got, err = Stations(t.Context(), map[string]string{"ip": ip}, true)
			}
			if stop(); !slices.Equal(got, want) {
				t.Errorf("%s, unicast %v: got %v, %v; want %v", ip, unicastToo, got, err, want)
			}
		}
	}
}

// A pair's survey and a start ask for the same address at once, and each receives the answers to the other's probes.
func TestAHostIsNoProxyWhileOthersAskForItsAddress(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	want := []Station{{MAC: w.FarHW.String()}}
	for _, ip := range []string{"192.0.2.2", "2001:db8::2"} {
		params := map[string]string{"ip": ip}
		far := w.FarSocket(t)
		ctx, cancel := context.WithCancel(t.Context())
		var other sync.WaitGroup
		other.Go(func() { // it asks just when no answer should come
			for ctx.Err() == nil {
				if b, _ := far.Receive(10); bytes.HasPrefix(b, decoy) {
					for range verifyProbes {
						other.Go(func() {
							if _, err := Stations(t.Context(), params, false); err != nil {
								t.Error(err)
							}
						})
					}
					if _, err := Claimed(t.Context(), params); err != nil {
						t.Error(err)
					}
					return
				}
			}
		})
		got, err := Stations(t.Context(), params, true)
		cancel()
		other.Wait()
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", ip, got, err, want)
		}
	}
}

func TestAStartIgnoresProxies(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	defer answerAs(t, w, net.HardwareAddr{2, 0, 0, 0, 0, 7}, false)()
	var networks Networks
	a := New(Config{IsProxy: networks.IsProxy})
	defer a.Close()
	starts := func(ip string) bool {
		return a.Execute(t.Context(), resources.Op{Action: resources.ActionStart, Params: map[string]string{"ip": ip}}).Code == resources.OK
	}
	for _, ip := range []string{"192.0.2.2", "2001:db8::2"} {
		if free := netip.MustParseAddr(ip).Next().String(); !starts(free) {
			t.Errorf("the switch has kept %s from starting", free)
		}
		if starts(ip) {
			t.Errorf("%s has started although a host has it", ip)
		}
		networks.SetProxies(map[string][]string{ip: {w.FarHW.String()}})
		if !starts(ip) {
			t.Errorf("a known proxy has kept %s from starting", ip)
		}
	}
}

func TestAttachments(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	if err := netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP("192.0.2.2")}); err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]bool{"192.0.2.2": true, "2001:db8::2": true, "192.0.2.3": false} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if err := Resolve(ctx, w.Near, host); (err == nil) != want {
			t.Errorf("resolving %s: %v", host, err)
		}
		cancel()
	}
	var networks Networks
	all := []map[string]string{nil, {"ip": "192.0.2.9"}, {"ip": "2001:db8::9"}}
	for _, params := range all {
		got := networks.Of(params, []string{"198.51.100.1", "2001:db8::2"})
		if got.Down || !slices.Equal(got.Neighbours, []string{"2001:db8::2", "192.0.2.2"}) {
			t.Errorf("%v: %+v", params, got)
		}
	}
	switchOff := func(name string) {
		if err := netlink.LinkSetDown(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name}}); err != nil {
			t.Error(err)
		}
	}
	for i, fault := range []func(){func() { w.Do(t, func() { switchOff(w.Far) }) }, func() { switchOff(w.Near) }} {
		fault()
		for _, params := range all {
			if _, err := Stations(t.Context(), params, true); err == nil || !networks.Of(params, nil).Down {
				t.Errorf("fault %d is not noticed for %v", i, params)
			}
		}
	}
}
