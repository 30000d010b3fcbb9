package pairloop

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
)

// This file finds, while both machines are in contact, the NICs of virtual IPs on which nobody answers; see [pair.Silence].

// PathView is the URL path of the request for the peer's [pair.PeersView].
const PathView = "/rpc/pair/view"

// ViewRequest asks about the network of a virtual IP.
type ViewRequest struct {
	Resource string `json:"resource"`
}

// View probes the network of a virtual IP for the peer.
func (p *Loop) View(ctx context.Context, r ViewRequest) (view pair.PeersView) {
	p.mu.Lock()
	hosts, peer := p.tieBreakers, p.peer
	p.mu.Unlock()
	at := p.attach(p.addresses(peer), hosts)
	for i, a := range at.addresses {
		if a.id == r.Resource && at.each[i].Works() {
			view = pair.PeersView{Holds: a.here, ThirdHost: p.askThirdHosts(ctx, at, i)}
		}
	}
	return view
}

// askThirdHosts pings the tie-breakers on the network of an address. Only without one does it rely on a router's ARP answer,
// which a hypervisor may give in its place.
func (p *Loop) askThirdHosts(ctx context.Context, at attachments, address int) pair.Answer {
	nic := at.each[address]
	p.mu.Lock()
	near := slices.DeleteFunc(slices.Clone(p.tieBreakers), func(host string) bool { return !slices.Contains(nic.Neighbours, host) })
	p.mu.Unlock()
	if len(near) > 0 {
		return p.ping(ctx, near)
	}
	return p.resolve(ctx, pair.Uplinks{nic}.Neighbours(at.virtual()), p.cfg.Timing.DetectWithin)()
}

// checkNICs judges the NICs of the virtual IPs, given the last verdicts, and tells the agents.
func (p *Loop) checkNICs(ctx context.Context, peer string, at attachments, last map[string]pair.Silence) (verdicts map[string]pair.Silence, anySilent bool) {
	verdicts = map[string]pair.Silence{}
	for i, a := range at.each {
		_, isJudged := verdicts[a.Device]
		switch isChecked := effective.TruthOr(at.addresses[i].params["link_check"], true); {
		case isJudged, !isChecked, a.Device == "", a.Loopback:
		case a.Down:
			verdicts[a.Device] = pair.Unproven
		default:
			verdicts[a.Device] = p.judgeNIC(ctx, peer, at, i, last[a.Device])
		}
		anySilent = anySilent || verdicts[a.Device] != pair.Heard
	}
	p.changeIfActive(ctx, func() { p.cfg.Wire.SetSilences(verdicts) })
	return verdicts, anySilent
}

// judgeNIC judges the NIC of an address. It sends nothing while a cluster link over that NIC works.
func (p *Loop) judgeNIC(ctx context.Context, peer string, at attachments, address int, last pair.Silence) pair.Silence {
	device := at.each[address].Device
	if p.hearsLink(peer, device) == pair.Answered {
		return pair.Heard
	}
	thirdHost := p.askThirdHosts(ctx, at, address)
	if thirdHost == pair.Answered && last == pair.Heard {
		return pair.Heard
	}
	var theirs pair.PeersView
	asking, cancel := context.WithTimeout(ctx, precheckEvery+p.cfg.Timing.DetectWithin)
	defer cancel()
	_ = p.cfg.Query(asking, peer, PathView, ViewRequest{at.addresses[address].id}, &theirs) // no answer is no evidence
	if theirs == (pair.PeersView{}) {
		return pair.Heard
	}
	// The peer is asked last, so that a network which has returned meanwhile is not taken for a dead NIC.
	return last.Next(p.askPeer(ctx, peer, device, at.addresses[address]), thirdHost, theirs)
}

// askPeer reports whether the peer answers on a device: through a cluster link, or else by ARP for its own address on that network.
func (p *Loop) askPeer(ctx context.Context, peer, device string, a address) pair.Answer {
	overLink := p.hearsLink(peer, device)
	p.mu.Lock()
	own := p.learned.peerInfo.Spares[a.params["ip"]]
	p.mu.Unlock()
	if overLink == pair.Answered || own == "" {
		return overLink
	}
	return p.resolve(ctx, []pair.Neighbour{{Device: device, Host: own}}, p.cfg.Timing.DetectWithin)()
}

// hearsLink reports whether the peer's datagrams arrive on a device. It returns Unasked if no cluster link uses the device.
func (p *Loop) hearsLink(peer, device string) pair.Answer {
	answer := pair.Unasked
	for _, link := range p.cfg.Fabric.Peer(peer).Links {
		switch {
		case p.deviceOf(link) != device:
		case p.isSilent(link):
			answer = pair.Unanswered
		default:
			return pair.Answered
		}
	}
	return answer
}

// deviceOf returns the device that reaches a link's far end directly, or "".
func (p *Loop) deviceOf(link transport.Link) string {
	far, _ := netip.ParseAddrPort(link.Addr) // no device leads to an invalid one
	if zone := far.Addr().Zone(); zone != "" {
		return zone
	}
	return p.cfg.Wire.Attachment(map[string]string{"ip": far.Addr().String()}, nil).Device
}

func (p *Loop) isSilent(link transport.Link) bool {
	const missedBeats = 4
	return time.Since(link.Heard) > missedBeats*p.cfg.Timing.Beat
}

// linkCheckEvery is how often the links are looked at, and a silent NIC is probed again.
const linkCheckEvery = 500 * time.Millisecond

// awaitPrecheck waits until the next precheck is due. That is at once if a NIC goes down, or one of several links falls silent or
// returns.
func (p *Loop) awaitPrecheck(ctx context.Context, peer string, silentLinks []string, nics map[string]pair.Silence) {
	ctx, cancel := context.WithTimeout(ctx, precheckEvery)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	if len(p.cfg.Fabric.Peer(peer).Links) > 1 {
		watching.Go(func() {
			defer cancel()
			wake.Sleep(ctx, linkCheckEvery)
			wake.Until(ctx, linkCheckEvery, func() bool { return !slices.Equal(p.silentLinks(peer), silentLinks) })
		})
	}
	p.cfg.Wire.AwaitLinkLoss(ctx, slices.Collect(maps.Keys(nics)))
}

func (p *Loop) silentLinks(peer string) (addrs []string) {
	for _, link := range p.cfg.Fabric.Peer(peer).Links {
		if p.isSilent(link) {
			addrs = append(addrs, link.Addr)
		}
	}
	return addrs
}
