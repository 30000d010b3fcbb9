package pair

import (
	"maps"
	"slices"
	"strings"
)

// This file decides whether an ARP or neighbour-discovery answer for a virtual IP may come from the peer. If so, the
// peer may be alive, and a takeover without proof is blocked (rule P7). Routers with proxy ARP answer too, so the
// machines learn each other's MAC addresses, and those of the proxies, while they are together.

// Responder is a MAC address that was given as the answer for a virtual IP.
type Responder struct {
	MAC     string
	Relayed bool // a switch or router has answered on its behalf, so the host itself may be off
}

// Probe is the result of asking the network who has one virtual IP.
type Probe struct {
	ID, IP            string // the resource's id, and its address
	RunsHere          bool
	RunsOnPeer        bool // according to the cluster's last known status
	DuplicateCheckOff bool // the resource has duplicate_check=off, because other hosts may answer for it
	Used              bool // either machine has run it since contact was lost
	InBeacon          bool // the peer's broadcasts say that the peer runs it
	Asked             bool // false if the request could not be sent
	Responders        []Responder
	AnswersPing       bool // see [Segment.NeedsPing]
}

// NetInfo is what a machine sends its peer about its own network setup while the two are together.
type NetInfo struct {
	MACs    []string `json:"macs"`    // of all its devices
	Holds   []string `json:"holds"`   // the virtual IPs that it has started
	Proxied []string `json:"proxied"` // the virtual IPs for which it has seen a proxy answer
	// Spares has its own address on the network of some virtual IPs, for a further link.
	Spares map[string]string `json:"spares,omitempty"`
	// WantsBeacon asks for a test beacon, an Ethernet broadcast, on the networks without a cluster link.
	WantsBeacon bool `json:"wants_beacon,omitempty"`
}

// Segment is what a machine has learned about the hosts on its network. It is saved on disk, and never changed in
// place.
type Segment struct {
	// Peer has the peer's MAC addresses.
	Peer []string `json:"peer"`
	// Proxies are, for each address, the third hosts that have answered while one of the two held it.
	Proxies map[string][]string `json:"proxies"`
	// PeerIsCurrent is true if the peer has sent its MAC addresses to this run of the daemon.
	PeerIsCurrent bool `json:"-"`
	// Own has this machine's MAC addresses: one of its devices may answer another.
	Own []string `json:"-"`
	// Beacons has the source MAC addresses of the peer's beacons, which may include a device that is newer than Peer.
	Beacons []string `json:"-"`
}

// maxProxies is how many proxies are kept for each address, the newest first.
const maxProxies = 8

// WithPeerInfo records the peer's MAC addresses, and removes them from the known proxies.
func (g Segment) WithPeerInfo(peer NetInfo) Segment {
	g.Peer = peer.MACs
	g.PeerIsCurrent = len(peer.MACs) > 0
	kept := map[string][]string{}
	for ip, macs := range g.Proxies {
		kept[ip] = slices.DeleteFunc(slices.Clone(macs), g.isPeer)
	}
	g.Proxies = kept
	return g
}

// Learn records the third hosts that answered a probe as proxies. One of the two machines must have held the address
// before and after the probe. proxied is true if a proxy has answered.
func (g Segment) Learn(p Probe) (_ Segment, proxied bool) {
	// If the peer holds the address, an unknown MAC address may be a new one of the peer's.
	unknownIsThirdHost := p.RunsHere || g.PeerIsCurrent
	for _, responder := range p.Responders {
		isUnknown := !g.isPeer(responder.MAC) && !slices.Contains(g.Own, responder.MAC)
		isThirdHost := isUnknown && unknownIsThirdHost
		if isThirdHost {
			g = g.withProxy(p.IP, responder.MAC)
		}
		proxied = proxied || isThirdHost || responder.Relayed
	}
	return g, proxied
}

const maxBeaconSenders = 16

// WithBeaconSender records that one of the peer's beacons came from this MAC address.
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
	all := map[string][]string{} // a copy, because a Segment is never changed in place
	maps.Copy(all, g.Proxies)
	all[ip] = append([]string{mac}, known[:min(len(known), maxProxies-1)]...)
	g.Proxies = all
	return g
}

// mayBePeer reports whether a MAC address may be the peer's. An unknown address is assumed to be the peer's if a wrong
// guess could corrupt data, or if our list of the peer's addresses may be outdated.
func (g Segment) mayBePeer(p Probe, mac string, reach Reach) bool {
	switch {
	case g.isPeer(mac):
		return true
	case slices.Contains(g.Own, mac), slices.Contains(g.Proxies[p.IP], mac):
		return false
	}
	risksData := reach == Everything && !p.RunsHere
	mayBeNewDeviceOfPeer := !g.PeerIsCurrent && !p.DuplicateCheckOff
	return risksData || mayBeNewDeviceOfPeer
}

// claimant returns the MAC address whose answer counts as the peer's; "" if there is none. An answer that a switch has
// relayed, or that other hosts may give too, does not show a living peer, unless the address also answers a ping.
func (g Segment) claimant(p Probe, reach Reach) string {
	for _, responder := range p.Responders {
		othersMayAnswer := p.DuplicateCheckOff && !p.RunsHere
		needsPing := responder.Relayed || othersMayAnswer
		showsLivingHost := p.AnswersPing || !needsPing
		if showsLivingHost && g.mayBePeer(p, responder.MAC, reach) {
			return responder.MAC
		}
	}
	return ""
}

// NeedsPing reports whether an answer would count as the peer's only if the address answered a ping as well.
func (g Segment) NeedsPing(p Probe, reach Reach) bool {
	pinged := p
	pinged.AnswersPing = true
	return !p.RunsHere && g.claimant(p, reach) == "" && g.claimant(pinged, reach) != ""
}

// Summarize fills in the address fields of a Survey. reach is what this machine would take over. A probe that could not
// be sent says nothing about the peer.
func (g Segment) Summarize(probes []Probe, reach Reach) Survey {
	survey := Survey{PeerAddresses: Unanswered}
	var holdsAddress, isRecognizable bool
	for _, p := range probes {
		claimant := g.claimant(p, reach)
		switch {
		case !p.Asked: // no evidence either way
		case p.RunsHere: // any answer is another host's, and could be confused with this machine's
			holdsAddress = true
			survey.OwnAddressClaimed = survey.OwnAddressClaimed || claimant != ""
			onlyThisMachineAnswers := !p.DuplicateCheckOff && len(p.Responders) == 0
			isRecognizable = isRecognizable || onlyThisMachineAnswers
		case claimant == "": // its silence means something only if the peer had it
			survey.PeerAddressesVacant = survey.PeerAddressesVacant || p.RunsOnPeer
		case survey.PeerAddresses != Answered: // the first answer is the one to report
			survey.PeerAddresses = Answered
			survey.InUse = Claim{p.IP, claimant}
		}
	}
	survey.Unrecognizable = holdsAddress && !isRecognizable
	if survey.PeerAddresses == Answered { // the peer may be alive, but may have stopped some of its addresses
		survey.PeerAddressesVacant = false
		survey.Vacancy = g.vacancy(probes, reach)
	}
	return survey
}

// IgnoredMACs returns, by address, the responders that must not keep it from starting here: the known proxies, and
// other third hosts that answer for an address of either machine.
func (g Segment) IgnoredMACs(probes []Probe, reach Reach) map[string][]string {
	for _, p := range probes {
		runsOnEither := p.RunsOnPeer || p.RunsHere
		for _, responder := range p.Responders {
			if runsOnEither && !g.mayBePeer(p, responder.MAC, reach) {
				g = g.withProxy(p.IP, responder.MAC)
			}
		}
	}
	return g.Proxies
}

// Describe formats the proxied addresses for [Report.Proxied].
func (g Segment) Describe(proxied []string) string {
	all := slices.Compact(slices.Sorted(slices.Values(proxied)))
	for i, ip := range all {
		if len(g.Proxies[ip]) > 0 {
			all[i] += " (from " + g.Proxies[ip][0] + ")"
		}
	}
	return strings.Join(all, ", ")
}

// Claim says that the host with this MAC address has answered for a virtual IP.
type Claim struct{ IP, MAC string }
