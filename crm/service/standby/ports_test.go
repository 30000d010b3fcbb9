package standby

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/support/footprint"
	"systole/crm/readiness"
	"systole/resources"
)

// named is "port 80! port 443 port 9100?" for a declared, a likely and a possible port.
func named(ports []readiness.Port) string {
	var names []string
	for _, p := range ports {
		names = append(names, fmt.Sprint(p, []string{"?", "", "!"}[p.Certainty]))
	}
	return strings.Join(names, " ")
}

func TestPortsOfAnAddress(t *testing.T) {
	running := []readiness.ActiveResource{{Resource: "nfs", Agent: resources.AgentID{Class: resources.ClassSystemd, Type: "nfs-server"}}}
	nfs := readiness.VirtualIP{Behind: []string{"nfs"}}
	checked := func(text string, primary bool) map[uint16]readiness.OwnCheck {
		return map[uint16]readiness.OwnCheck{8008: {Text: text, Primary: primary}}
	}
	director := []map[string]string{{"services": "virtual tcp 192.0.2.7:81; real 192.0.2.30:81; virtual udp 192.0.2.7:53; real 192.0.2.30:53; " +
		"virtual tcp 192.0.2.8:82; real 192.0.2.30:82"}}
	for want, a := range map[string]readiness.Address{
		"port 80 port 2049":                       {VirtualIP: nfs, Checks: checked("/primary", true)},
		"port 80 port 2049 port 8008!":            {VirtualIP: nfs, Checks: checked("/primary port=9000", true)},
		"port 80 port 2049 UDP port 8008!":        {VirtualIP: nfs, Checks: checked("dns:example.org", false)},
		"UDP port 53! port 80 port 81! port 2049": {VirtualIP: nfs, Directors: director},
		"UDP port 53! port 80 port 81! port 3306": {Directors: director},
		"port 80 port 3306 port 9100?":            {},
		"port 80!":                                {VirtualIP: readiness.VirtualIP{Ports: []uint16{80, 443}}, AwaitsTLS: true},
		"port 80! port 443!":                      {VirtualIP: readiness.VirtualIP{Ports: []uint16{80, 443}}},
		"port 25! port 3306!":                     {VirtualIP: readiness.VirtualIP{Ports: []uint16{3306, 25}}},
		"":                                        {VirtualIP: readiness.VirtualIP{Ports: []uint16{}}, Checks: checked("tcp", false)},
	} {
		a.Address = netip.MustParseAddr("192.0.2.7")
		var sockets []socket
		for number, program := range map[uint16]string{22: "", 2222: "sshd", 80: "docker-proxy", 2049: "", 3306: "mariadbd", 9100: "exporter", 40001: "rpc.statd"} {
			sockets = append(sockets, socketOf(footprint.Listener{Addr: netip.AddrPortFrom(netip.IPv4Unspecified(), number), Program: program}, a.VirtualIP, running, nil))
		}
		if got := named(choosePorts(a, sockets, virtualServices(a))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestDefaultPortBesideACheckOfAnother(t *testing.T) {
	a := readiness.Address{Checks: map[uint16]readiness.OwnCheck{80: {Text: "tcp port=6379"}}}
	sockets := []socket{{Port: readiness.Port{Number: 6379}, likelihood: behindAddress, atAddress: true}}
	if got, want := named(choosePorts(a, sockets, nil)), "port 6379"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOwnerOutranksBoundAddress(t *testing.T) {
	l := footprint.Listener{Addr: netip.MustParseAddrPort("192.0.2.21:2049"), Program: "nfsd"}
	f := readiness.VirtualIP{Address: l.Addr.Addr(), Behind: []string{"app"}}
	agent := resources.AgentID{Class: resources.ClassSystemd, Type: "nfs-server"}
	for resource, want := range map[string]likelihood{"app": behindAddress, "other": unrelated, "untied": boundToAddress} {
		running := []readiness.ActiveResource{{Resource: resource, Agent: agent}}
		if got := socketOf(l, f, running, []readiness.VirtualIP{f, {Behind: []string{"other"}}}); got.likelihood != want {
			t.Errorf("a socket of %s has likelihood %d, want %d", resource, got.likelihood, want)
		}
	}
}

func TestNeighbourOutsideTheCluster(t *testing.T) {
	open := func(p readiness.Port, o likelihood) socket { return socket{Port: p, likelihood: o, atAddress: true} }
	tcp := func(number uint16, o likelihood) socket { return open(readiness.Port{Number: number}, o) }
	udp := func(number uint16, o likelihood) socket { return open(readiness.Port{Number: number, UDP: true}, o) }
	others := []socket{tcp(53, boundToAddress), udp(53, boundToAddress), udp(123, boundToAddress), tcp(9100, unmanaged)}
	for want, sockets := range map[string][]socket{
		"port 25":             append(others, tcp(25, behindAddress)),
		"UDP port 67":         append(others, udp(67, behindAddress)),
		"port 53 UDP port 53": others,
		"port 6379":           {{Port: readiness.Port{Number: 6379}, likelihood: behindAddress}}, // only on loopback
	} {
		if got := named(choosePorts(readiness.Address{}, sockets, nil)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A unit is active before its server listens. Meanwhile, another program's answer says nothing about it.
func TestStartingUnitHasNoBystandersPort(t *testing.T) {
	a := readiness.Address{VirtualIP: readiness.VirtualIP{Address: netip.MustParseAddr("192.0.2.7"), Behind: []string{"app"}}}
	for age, want := range map[time.Duration]string{time.Second: "port 8080?", time.Minute: "port 3306 port 8080?"} {
		var sockets []socket
		for number, program := range map[uint16]string{3306: "mariadbd", 8080: "docker-proxy"} {
			l := footprint.Listener{Addr: netip.AddrPortFrom(netip.IPv4Unspecified(), number), Program: program}
			sockets = append(sockets, socketOf(l, a.VirtualIP, nil, nil))
		}
		if got := named(clientPorts(a, sockets, age)); got != want {
			t.Errorf("after %v: got %s, want %s", age, got, want)
		}
	}
}

func TestDeadServerKeepsItsPort(t *testing.T) {
	before := []readiness.Port{{Number: 80, Certainty: readiness.Likely, Answered: true}}
	for want, now := range map[string]readiness.Port{
		"port 9100? port 80": {Number: 9100},
		"port 8080":          {Number: 8080, Certainty: readiness.Likely},
	} {
		if got := named(withHistory(before, []readiness.Port{now})); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAdoptedServerTakesItsPortAway(t *testing.T) {
	before := []readiness.Port{{Number: 80, Certainty: readiness.Likely}, {Number: 443, Certainty: readiness.Declared}, {Number: 5672}}
	var ofShop []socket
	for _, p := range before[:2] {
		ofShop = append(ofShop, socket{Port: p, likelihood: unrelated, atAddress: true})
	}
	if got, want := named(notTakenOver(before, ofShop)), "port 443! port 5672?"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// "ufw limit" rejects the sixth connection in 30 s.
func TestProbesStayBelowTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		var sent []time.Time
		last := map[string]time.Time{}
		for range 600 {
			for _, port := range []string{"80", "443", "25", "143", "993", "587"} {
				p.pace(port, func() readiness.Reply {
					sent, last[port] = append(sent, time.Now()), time.Now()
					return readiness.Reply{}
				})
			}
			time.Sleep(time.Second)
		}
		for i := range sent[4:] {
			if span := sent[i+4].Sub(sent[i]); span <= limitWindow {
				t.Fatalf("five probes in %v", span)
			}
		}
		for port, at := range last {
			if len(last) != 6 || time.Since(at) > 2*time.Minute {
				t.Errorf("%d ports were asked, %s last %v ago", len(last), port, time.Since(at))
			}
		}
	})
}

// The firewall counts a probe when it arrives. The rounds fit its 30 s exactly, so a probe that is late must not fall into the next window.
func TestLateProbesStayBelowTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const firewallWindow, firstRejected = 30 * time.Second, 6
		var p pacer
		var arrived []time.Time
		for round := range 60 {
			delay := time.Duration(round%2) * 2 * time.Second
			for _, port := range []string{"80", "443"} {
				p.pace(port, func() readiness.Reply {
					arrived = append(arrived, time.Now().Add(delay))
					return readiness.Reply{}
				})
			}
			time.Sleep(recheckInterval + time.Millisecond)
		}
		for i, last := range arrived[firstRejected-1:] {
			if span := last.Sub(arrived[i]); span <= firewallWindow {
				t.Fatalf("%d probes arrived in %v", firstRejected, span)
			}
		}
	})
}

func TestHTTPSIsNotForgotten(t *testing.T) {
	http := readiness.Port{Number: 80, Certainty: readiness.Declared, Answered: true}
	for number, want := range map[uint16]int{443: 2, 10021: 1} {
		closed := readiness.Port{Number: number, Certainty: readiness.Likely, Answered: true}
		if got := withHistory([]readiness.Port{http, closed}, []readiness.Port{http}); len(got) != want {
			t.Errorf("after port %d has closed: got %v, want %d ports", number, got, want)
		}
	}
}

func TestALateProxyIsAFault(t *testing.T) {
	router, intruder := []string{"02:00:00:00:00:01"}, []string{"02:00:00:00:00:02"}
	for name, row := range map[string]struct {
		first, later []string
		want         readiness.Verdict
	}{
		"nobody":          {nil, nil, readiness.Passed},
		"a router":        {router, router, readiness.Noted},
		"a third machine": {nil, intruder, readiness.Faulty},
		"both":            {router, slices.Concat(router, intruder), readiness.Faulty},
	} {
		var h localAddress
		h.judgeDuplicates(readiness.Finding{}, nil, row.first, nil)
		if got := h.judgeDuplicates(readiness.Finding{}, nil, row.later, nil); got.Verdict != row.want {
			t.Errorf("%s: got %s, want %s", name, got.Verdict, row.want)
		}
	}
}

// thirdNode accepts every probe, but only as the node c.
type thirdNode struct{}

func (thirdNode) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := readiness.Reply{Outcome: readiness.Dropped}
	if r.URL.Host == "c" {
		reply.Outcome = readiness.Accepted
	}
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(probeResponse{Replies: []readiness.Reply{reply}})
	return w.Result(), err
}

func TestThirdNodeCountsAsAClient(t *testing.T) {
	h := localAddress{Checker: New(Config{Gate: &Gate{}, Node: "a", Peers: &http.Client{Transport: thirdNode{}}})}
	h.Prober, h.Standbys = "b", []readiness.Standby{{Node: "b"}, {Node: "c"}}
	o := readiness.Observation{Port: readiness.Port{Number: 80, Certainty: readiness.Declared, Answered: true, Forwarded: true}}
	o.Remote.Outcome = readiness.Dropped
	h.examine(t.Context(), &o)
	if got := h.Judge([]readiness.Observation{o}, ""); got.Verdict != readiness.Noted {
		t.Errorf("got %s (%s), want a note", got.Verdict, got.Detail)
	}
}

func TestOnlyTheAskedAddressIsInspected(t *testing.T) {
	c := New(Config{Gate: &Gate{}, CatchUp: func(context.Context) {}})
	id := func(resource string) checkID {
		return checkID{Key: readiness.Key{Check: readiness.Reachable, Resource: resource}}
	}
	c.results.assign("a", addressChecks.has, map[checkID]string{id("asked"): "asked", id("frozen"): "frozen"}, nil)
	c.results.record(readiness.Finding{Key: id("asked").Key, Verdict: readiness.Passed}, routine)
	c.results.record(readiness.Finding{Key: id("frozen").Key, Verdict: readiness.Unreached}, routine)
	c.watchers = map[string]*watcher{"asked": {ctx: t.Context()}, "frozen": {ctx: t.Context()}}
	c.watchers["asked"].last.IsSettled = true
	go func() {
		r := <-c.requests[addressChecks]
		defer close(r.done)
		if !c.watchers["asked"].needsFreshResults.Load() || c.watchers["frozen"].needsFreshResults.Load() || c.results.get(id("frozen")).isDue(r.trigger) {
			t.Error("the round does not inspect just the address that was asked for")
		}
	}()
	if got, err := c.addressFindings(t.Context(), []string{"asked"}); len(got) != 1 || err != nil {
		t.Errorf("got %v, %v", got, err)
	}
}
