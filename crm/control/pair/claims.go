package pair

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file decides whether an answer for a virtual IP can be the peer's (rule P7). Routers and switches may answer too.

// Station is a MAC address that an answer has named.
type Station struct {
	MAC string
	// Relayed says that the answer has come from the network, so the station itself may be off.
	Relayed bool
}

// Probe is what came of asking for one address.
type Probe struct {
	// ID is that of the resource.
	ID, IP string
	// Here and Peers say which machine runs it. Unchecked says that it has duplicate_check=off.
	Here, Peers, Unchecked bool
	// Used says that either machine has run it since the two parted, InBeacon that the peer's beacon says it does.
	Used, InBeacon bool
	// Asked is false if the question could not be sent.
	Asked      bool
	Responders []Station
	// Pinged says that the address has answered a ping; see [Segment.NeedsPing].
	Pinged bool
}

// NetInfo is what a machine tells its peer about itself while the two are together.
type NetInfo struct {
	// MACs are those of all its devices, Holds the virtual IPs that it has started.
	MACs  []string `json:"macs"`
	Holds []string `json:"holds"`
	// Proxied are the virtual IPs for which it has seen the network answer.
	Proxied []string `json:"proxied"`
	// Spares has its own address on the network of some virtual IPs, for a further link.
	Spares map[string]string `json:"spares,omitempty"`
	// WantsBeacon asks for one, as a test of the networks that carry no link.
	WantsBeacon bool `json:"wants_beacon,omitempty"`
}

// Segment is what a machine has learned about its network while the two were together. It is kept on the disk, and never changed in place.
type Segment struct {
	// Peer has the peer's MAC addresses. Release 1.0.0 does not tell them.
	Peer []string `json:"peer"`
	// Proxies are, for each address, the third hosts that have answered while one of the two held it.
	Proxies map[string][]string `json:"proxies"`
	// Current says that the peer has told its MAC addresses to this run of the daemon.
	Current bool `json:"-"`
	// Own has this machine's MAC addresses: one of its devices may answer another.
	Own []string `json:"-"`
	// Beacons has those from which the peer's beacons have come. It may have got a device since its last card.
	Beacons []string `json:"-"`
}

// maxProxies is how many are remembered for one address.
const maxProxies = 8

// WithPeerInfo takes the peer's card. A station that turns out to be the peer is no proxy.
func (g Segment) WithPeerInfo(peer NetInfo) Segment {
	g.Peer = peer.MACs
	g.Current = len(peer.MACs) > 0
	kept := map[string][]string{}
	for ip, macs := range g.Proxies {
		kept[ip] = slices.DeleteFunc(slices.Clone(macs), g.isPeer)
	}
	g.Proxies = kept
	return g
}

// Learn takes a probe for an address that one of the two held before and after it. proxied says that the network has answered.
func (g Segment) Learn(p Probe) (_ Segment, proxied bool) {
	for _, s := range p.Responders {
		third := !g.isPeer(s.MAC) && !slices.Contains(g.Own, s.MAC) && (p.Here || g.Current)
		if third {
			g = g.withProxy(p.IP, s.MAC)
		}
		proxied = proxied || third || s.Relayed
	}
	return g, proxied
}

// maxBeaconSenders is how many senders are remembered.
const maxBeaconSenders = 16

// WithBeaconSender takes the sender of one of the peer's beacons.
func (g Segment) WithBeaconSender(mac string) Segment {
	if !g.isPeer(mac) {
		g.Beacons = append([]string{mac}, g.Beacons[:min(len(g.Beacons), maxBeaconSenders-1)]...)
	}
	return g
}

func (g Segment) isPeer(mac string) bool {
	return slices.Contains(g.Peer, mac) || slices.Contains(g.Beacons, mac)
}

func (g Segment) withProxy(ip, mac string) Segment {
	known := g.Proxies[ip]
	if slices.Contains(known, mac) {
		return g
	}
	all := map[string][]string{}
	maps.Copy(all, g.Proxies)
	all[ip] = append([]string{mac}, known[:min(len(known), maxProxies-1)]...)
	g.Proxies = all
	return g
}

// mayBePeer believes an unknown station if the peer may have got a new device unnoticed, or if a mistake would cost data.
func (g Segment) mayBePeer(p Probe, mac string, reach Reach) bool {
	switch {
	case g.isPeer(mac):
		return true
	case slices.Contains(g.Own, mac), slices.Contains(g.Proxies[p.IP], mac):
		return false
	}
	risksData := reach == Everything && !p.Here
	return risksData || (!g.Current && !p.Unchecked)
}

// claimant returns the station whose answer counts as the peer's; "" if there is none.
func (g Segment) claimant(p Probe, reach Reach) string {
	for _, s := range p.Responders {
		needsPing := s.Relayed || (p.Unchecked && !p.Here)
		if g.mayBePeer(p, s.MAC, reach) && (p.Pinged || !needsPing) {
			return s.MAC
		}
	}
	return ""
}

// NeedsPing says that an answer would count as the peer's only if the address answered a ping as well.
func (g Segment) NeedsPing(p Probe, reach Reach) bool {
	pinged := p
	pinged.Pinged = true
	return !p.Here && g.claimant(p, reach) == "" && g.claimant(pinged, reach) != ""
}

// Summarize returns the part of a survey that is about the addresses. One that could not be asked for says nothing about the peer.
func (g Segment) Summarize(probes []Probe, reach Reach) Survey {
	s := Survey{Addresses: Unanswered}
	var holds, visible bool
	for _, p := range probes {
		mac := g.claimant(p, reach)
		switch {
		case !p.Asked:
		case p.Here:
			s.Claimed = s.Claimed || mac != ""
			holds = true
			visible = visible || (!p.Unchecked && len(p.Responders) == 0)
		case mac == "":
			s.Vacant = s.Vacant || p.Peers
		case s.Addresses != Answered:
			s.Addresses = Answered
			s.InUse = Claim{p.IP, mac}
		}
	}
	s.Vacant = s.Vacant && s.Addresses == Unanswered
	s.Masked = holds && !visible
	if s.Addresses == Answered {
		s.Vacancy = g.vacancy(probes, reach)
	}
	return s
}

// IgnoredMACs lists the stations that must not keep an address from starting here: the known proxies, and third hosts that answer for what the peer ran.
func (g Segment) IgnoredMACs(probes []Probe, reach Reach) map[string][]string {
	for _, p := range probes {
		for _, s := range p.Responders {
			if (p.Peers || p.Here) && !g.mayBePeer(p, s.MAC, reach) {
				g = g.withProxy(p.IP, s.MAC)
			}
		}
	}
	return g.Proxies
}

// Describe makes [Report.Proxied] of the addresses that the network answers for.
func (g Segment) Describe(proxied []string) string {
	all := slices.Compact(slices.Sorted(slices.Values(proxied)))
	for i, ip := range all {
		if len(g.Proxies[ip]) > 0 {
			all[i] += " (from " + g.Proxies[ip][0] + ")"
		}
	}
	return strings.Join(all, ", ")
}

// Claim is an answer for an address.
type Claim struct{ IP, MAC string }

// proxyNote ends the sentence of two that are together. It is no warning, because the pair copes with it.
func (r Report) proxyNote() string {
	if r.Proxied == "" || r.State != Together {
		return ""
	}
	return " The network also answers ARP or neighbour solicitations for " + r.Proxied + "; a failover ignores these answers. " +
		"If the network has no ARP proxy, look for a host with a duplicate address."
}

// blockerNote ends the sentence of a machine that an answer keeps waiting.
func (r Report) blockerNote() string {
	c := r.Facts.InUse
	wouldStart := r.Facts.Takeover > Nothing || r.State == Listening
	if c == (Claim{}) || !wouldStart || r.Shown() != ShownWaiting {
		return ""
	}
	result := "is not taking over"
	if r.Facts.Vacancy.Vacant != "" {
		result = "takes over no data, and only virtual IPs that are free"
	}
	return fmt.Sprintf(" %s %s, because %s answers for the virtual IP %s and may be %s.",
		r.Node, result, c.MAC, c.IP, r.Peer)
}

// Notes are the parts of the sentence that a brief status must not drop.
func (r Report) Notes() []string {
	if r.proxyNote() == "" {
		return nil
	}
	return []string{strings.TrimSpace(r.proxyNote())}
}
