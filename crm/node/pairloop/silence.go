package pairloop

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"systole/crm/consensus/transport"
	"systole/crm/control/pair"
)

// This file finds a NIC of a virtual IP that has a carrier but leads nowhere, as behind a broken switch port. If a
// second cluster link keeps the two machines in contact, nothing else would notice.
//
// On that NIC, the machine probes a third host and the peer. It also asks the peer whether the network works from its
// side, so that a dead switch is not blamed on the NIC. [pair.Silence.Next] turns the answers into a verdict. The agent
// of the virtual IP then avoids a silent NIC. The verdicts are:
//
//	Heard     a host answers on the NIC, or nothing speaks against it
//	Unproven  it has been down, and the peer has not been heard on it since; no address fails back to it
//	CutOff    nobody answers on it, although the peer reaches a third host on that network; it counts as down

// PathView is the URL path of the request for the peer's [pair.PeersView].
const PathView = "/rpc/pair/view"

// ViewRequest asks the peer what it finds on the network of a virtual IP.
type ViewRequest struct {
	Resource string `json:"resource"`
}

// nicVerdicts has the verdict on each NIC, by the name of its device.
type nicVerdicts = map[string]pair.Silence

// checkNICs judges the NICs of the virtual IPs, given the last verdicts, and passes the new ones to the agents.
// attached.nics[i] is the NIC of the virtual IP attached.addresses[i].
func (p *Loop) checkNICs(
	ctx context.Context, peer string, attached attachments, last nicVerdicts,
) (verdicts nicVerdicts, anySilent bool) {
	verdicts = nicVerdicts{}
	for i, nic := range attached.nics {
		_, alreadyJudged := verdicts[nic.Device]
		isRealNIC := nic.Device != "" && !nic.Loopback
		if alreadyJudged || !isRealNIC || !attached.addresses[i].checksLink() {
			continue
		}
		verdict := pair.Unproven // a NIC that is down must show afterwards that it works
		if !nic.Down {
			verdict = p.judgeNIC(ctx, peer, attached, i, last[nic.Device])
		}
		verdicts[nic.Device] = verdict
		anySilent = anySilent || verdict != pair.Heard
	}
	p.setUnlessCancelled(ctx, func() { p.cfg.Wire.SetSilences(verdicts) })
	return verdicts, anySilent
}

// judgeNIC judges the NIC of the virtual IP with index i. It sends nothing while a cluster link over that NIC works.
func (p *Loop) judgeNIC(ctx context.Context, peer string, attached attachments, i int, last pair.Silence) pair.Silence {
	address, device := attached.addresses[i], attached.nics[i].Device
	if p.linkAnswer(peer, device) == pair.Answered {
		return pair.Heard
	}
	thirdHost := p.askThirdHosts(ctx, attached, i)
	// A third host's answer is enough to keep a good verdict. To revise a bad one, the peer is asked too.
	if thirdHost == pair.Answered && last == pair.Heard {
		return pair.Heard
	}
	peersView := p.fetchPeersView(ctx, peer, address)
	if peersView == (pair.PeersView{}) { // nothing shows that the network works, so the NIC is not to blame
		return pair.Heard
	}
	// The peer is probed last, so that a network which has returned meanwhile is not taken for a dead NIC.
	return last.Next(p.probePeer(ctx, peer, device, address), thirdHost, peersView)
}

// askThirdHosts pings the tie-breakers (the configured third hosts) on the network of the virtual IP with index i. Only
// without one does it rely on a router's ARP answer, which a hypervisor may give in its place.
func (p *Loop) askThirdHosts(ctx context.Context, attached attachments, i int) pair.Answer {
	nic := attached.nics[i]
	isElsewhere := func(host string) bool { return !slices.Contains(nic.Neighbours, host) }
	p.mu.Lock()
	tieBreakers := slices.DeleteFunc(slices.Clone(p.tieBreakers), isElsewhere)
	p.mu.Unlock()
	if len(tieBreakers) > 0 {
		return p.ping(ctx, tieBreakers, p.cfg.Timing.DetectWithin)
	}
	return p.resolve(ctx, pair.Uplinks{nic}.Neighbours(attached.virtualIPs()))
}

// fetchPeersView asks the peer to probe the network of a virtual IP. Without an answer, the view is zero.
func (p *Loop) fetchPeersView(ctx context.Context, peer string, address address) (view pair.PeersView) {
	ctx, cancel := context.WithTimeout(ctx, precheckEvery+p.cfg.Timing.DetectWithin)
	defer cancel()
	_ = p.cfg.Query(ctx, peer, PathView, ViewRequest{Resource: address.id}, &view)
	return view
}

// View answers that request on the peer.
func (p *Loop) View(ctx context.Context, request ViewRequest) (view pair.PeersView) {
	peer, tieBreakers := p.peerAndTieBreakers()
	attached := p.findAttachments(p.addresses(peer), tieBreakers)
	for i, address := range attached.addresses {
		if address.id == request.Resource && attached.nics[i].Works() {
			view = pair.PeersView{Holds: address.activeHere, ThirdHost: p.askThirdHosts(ctx, attached, i)}
		}
	}
	return view
}

// probePeer reports whether the peer answers on a device: through a cluster link, or else by ARP for its own address on
// the network of the virtual IP.
func (p *Loop) probePeer(ctx context.Context, peer, device string, address address) pair.Answer {
	overLink := p.linkAnswer(peer, device)
	p.mu.Lock()
	peerIP := p.learned.peerInfo.Spares[address.ip()] // as the peer has reported it; "" if it has none there
	p.mu.Unlock()
	if overLink == pair.Answered || peerIP == "" {
		return overLink
	}
	return p.resolve(ctx, []pair.Neighbour{{Device: device, Host: peerIP}})
}

// linkAnswer reports whether a cluster link works on a device. It returns Unasked if none uses the device.
func (p *Loop) linkAnswer(peer, device string) pair.Answer {
	answer := pair.Unasked
	for _, link := range p.cfg.Fabric.Peer(peer).Links {
		if p.deviceOf(link) != device {
			continue
		}
		if !p.isSilent(link) {
			return pair.Answered
		}
		answer = pair.Unanswered
	}
	return answer
}

// deviceOf returns the device that reaches a link's far end directly, or "".
func (p *Loop) deviceOf(link transport.Link) string {
	far, _ := netip.ParseAddrPort(link.Addr)   // no device leads to an invalid one
	if zone := far.Addr().Zone(); zone != "" { // as in fe80::1%eth0
		return zone
	}
	return p.cfg.Wire.Attachment(map[string]string{"ip": far.Addr().String()}, nil).Device
}

// isSilent reports whether a link has failed in either direction. The peer's datagrams show only one. In the other,
// this machine's own probes go unanswered, and the link is down.
func (p *Loop) isSilent(link transport.Link) bool {
	const missedBeats = 4
	cannotReceive := time.Since(link.Heard) > missedBeats*p.cfg.Timing.Beat
	cannotSend := link.State == transport.LinkDown
	return cannotReceive || cannotSend
}

// silentLinks returns the far addresses of the cluster links that are silent.
func (p *Loop) silentLinks(peer string) (addrs []string) {
	for _, link := range p.cfg.Fabric.Peer(peer).Links {
		if p.isSilent(link) {
			addrs = append(addrs, link.Addr)
		}
	}
	return addrs
}
