package pair

import (
	"slices"
	"testing"
)

func TestWhoseAnswerCounts(t *testing.T) {
	peer, router, unknown, fabric := Responder{MAC: "peer"}, Responder{MAC: "router"}, Responder{MAC: "new"}, Responder{"peer", true}
	from := func(s ...Responder) Probe { return Probe{IP: "ip", Asked: true, RunsOnPeer: true, Responders: s} }
	here := func(p Probe) Probe { p.RunsHere = true; return p }
	off := func(p Probe) Probe { p.DuplicateCheckOff = true; return p }
	pinged := func(p Probe) Probe { p.AnswersPing = true; return p }
	met, _ := Segment{Own: []string{"own"}}.WithPeerInfo(NetInfo{MACs: []string{"peer"}}).Learn(from(peer, router))
	booted := Segment{Peer: met.Peer, Proxies: met.Proxies}
	oldIdle, _ := Segment{}.Learn(from(peer, router))
	oldHolder, _ := Segment{}.Learn(here(from(router)))
	vacant := Survey{PeerAddresses: Unanswered, PeerAddressesVacant: true}
	kept := Survey{PeerAddresses: Unanswered, Unrecognizable: true}
	usedBy := func(mac string) Survey { return Survey{PeerAddresses: Answered, InUse: Claim{"ip", mac}} }
	for name, c := range map[string]struct {
		segment Segment
		probe   Probe
		reach   Reach
		want    Survey
	}{
		"silence":                   {met, from(), Addresses, vacant},
		"not asked":                 {met, Probe{RunsOnPeer: true}, Addresses, Survey{PeerAddresses: Unanswered}},
		"a proxy":                   {met, from(router), Everything, vacant},
		"a proxy after a boot":      {booted, from(router), Addresses, vacant},
		"the peer beside a proxy":   {met, from(router, peer), Addresses, usedBy("peer")},
		"a fabric":                  {Segment{}, from(fabric), Addresses, vacant},
		"the peer behind a fabric":  {met, pinged(from(fabric)), Addresses, usedBy("peer")},
		"a new host":                {met, from(unknown), Addresses, vacant},
		"a new host, and data":      {met, from(unknown), Everything, usedBy("new")},
		"a new card after a boot":   {booted, from(unknown), Addresses, usedBy("new")},
		"a peer on 1.0.0":           {oldIdle, from(peer), Addresses, usedBy("peer")},
		"no check":                  {met, off(from(peer)), Addresses, vacant},
		"no check, but a ping":      {met, pinged(off(from(peer))), Addresses, usedBy("peer")},
		"own address":               {met, here(from()), Addresses, Survey{PeerAddresses: Unanswered}},
		"own address, third hosts":  {met, here(from(router, unknown, fabric)), Everything, kept},
		"own address, proxy, 1.0.0": {oldHolder, here(from(router)), Addresses, kept},
		"own address, the peer":     {met, off(here(from(router, peer))), Addresses, Survey{PeerAddresses: Unanswered, OwnAddressClaimed: true, Unrecognizable: true}},
	} {
		probes := []Probe{c.probe}
		if got := c.segment.Summarize(probes, c.reach); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
		if slices.Contains(c.segment.IgnoredMACs(probes, c.reach)["ip"], "peer") {
			t.Errorf("%s: the peer counts as a proxy", name)
		}
	}
	if !met.NeedsPing(from(fabric), Addresses) || met.NeedsPing(from(router), Addresses) {
		t.Error("only an answer in the peer's name needs a ping")
	}
}

func TestWhichCarrierCounts(t *testing.T) {
	up, down := Attachment{Device: "eth0"}, Attachment{Device: "eth1", Down: true}
	for name, c := range map[string]struct {
		addresses []Attachment
		route     Attachment
		want      bool
	}{
		"unplugged":                  {[]Attachment{down, {Device: "lo", Loopback: true}}, up, true},
		"a dead side network":        {[]Attachment{down, up}, down, false},
		"no address":                 {nil, down, true},
		"only a cable to the peer":   {nil, Attachment{}, false},
		"an address of another site": {[]Attachment{{}}, up, false},
		"no network yet":             {[]Attachment{{}}, Attachment{}, true},
	} {
		if got := ChooseUplinks(c.addresses, c.route).NoCarrier(); got != c.want {
			t.Errorf("%s: NoCarrier is %v", name, got)
		}
	}
}
