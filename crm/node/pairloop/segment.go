package pairloop

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/resources/executor"
)

// This file learns who is who on the network segment of the virtual IPs, while both machines of a two-node cluster are
// in contact.
//
// After a failure, an ARP answer for a virtual IP blocks the takeover, because the peer may be alive. But some routers
// answer ARP in the place of other hosts; they are called proxies here. So each machine learns the MAC addresses of its
// peer and of the proxies in advance, and saves them on disk. Only an answer that may be the peer's then blocks a
// takeover.

// PathNetInfo is the URL path of the request for the peer's [pair.NetInfo].
const PathNetInfo = "/rpc/pair/card"

// noteSegment is the name under which the store keeps the [pair.Segment].
const noteSegment = "segment"

// probePause is the time between two probes, because switches limit the rate of ARP.
const probePause = 250 * time.Millisecond

// learnedNetwork is what the jobs in this file have found.
type learnedNetwork struct {
	segment     pair.Segment // the MAC addresses of the peer and of the proxies
	proxiedIPs  []string     // the virtual IPs that a proxy answers for
	proxiedText string       // the same for display, with those that the peer has found
	peerInfo    pair.NetInfo // what the peer has last reported about itself
}

// segment returns what has been learned, with this machine's own MAC addresses as they are now.
func (p *Loop) segment() pair.Segment {
	p.mu.Lock()
	segment := p.learned.segment
	p.mu.Unlock()
	segment.Own = p.cfg.Wire.MACs()
	return segment
}

// learnSegment probes the virtual IPs one by one for proxies, again and again until ctx ends.
func (p *Loop) learnSegment(ctx context.Context, peer string) {
	for ctx.Err() == nil {
		addresses := p.addresses(peer)
		peerInfo := p.refreshNetInfo(ctx, peer)
		var proxiedIPs []string
		for _, address := range addresses {
			if p.learnAddress(ctx, peer, address) {
				proxiedIPs = append(proxiedIPs, address.ip())
			}
			if !wake.Sleep(ctx, probePause) {
				return
			}
		}
		segment := p.segment()
		p.setUnlessCancelled(ctx, func() {
			p.cfg.Wire.SetProxies(segment.Proxies) // their answers do not keep a virtual IP from starting
			p.learned.proxiedIPs = proxiedIPs
			p.learned.proxiedText = segment.Describe(slices.Concat(proxiedIPs, peerInfo.Proxied))
		})
		p.saveSegment(segment)
		wake.Sleep(ctx, precheckEvery)
	}
}

// learnAddress probes one virtual IP, and reports whether a proxy has answered.
//
// It skips an address that is not up on either machine. A machine that is just starting it checks by ARP that nobody
// else has it, and the probe would make that check fail. The address must still be up after the probe: only then is a
// third host that has answered surely a proxy.
func (p *Loop) learnAddress(ctx context.Context, peer string, address address) (proxied bool) {
	isUp := func() bool {
		if address.activeHere {
			return slices.Contains(p.NetInfo().Holds, address.ip())
		}
		return slices.Contains(p.refreshNetInfo(ctx, peer).Holds, address.ip())
	}
	if !isUp() {
		return false
	}
	probe := p.probeARP(ctx, address, withoutRelayTest)
	if len(probe.Responders) == 0 || !isUp() {
		return false
	}
	segment, proxied := p.segment().Learn(probe)
	p.setUnlessCancelled(ctx, func() { p.learned.segment = segment })
	return proxied
}

// NetInfo returns this machine's MAC addresses and virtual IPs, for the peer.
func (p *Loop) NetInfo() pair.NetInfo {
	info := pair.NetInfo{MACs: p.cfg.Wire.MACs()}
	for _, active := range p.cfg.Executor.Active() {
		isSteady := active.InFlight == "" || active.InFlight == "monitor"
		if active.Role == executor.RoleStarted && isSteady && isAddress(active.Op.Agent) {
			info.Holds = append(info.Holds, active.Op.Params["ip"])
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	info.Proxied = p.learned.proxiedIPs
	// These two serve the check of the cabling (cables.go).
	info.Spares = p.cables.ownAddresses                 // its own addresses on the networks of the virtual IPs
	info.WantsBeacon = p.cables.checksWithoutBeacon > 0 // it is waiting for a test broadcast from the peer
	return info
}

// refreshNetInfo fetches and records the peer's NetInfo. On failure it returns an empty one, and keeps the old record.
func (p *Loop) refreshNetInfo(ctx context.Context, peer string) pair.NetInfo {
	info, err := p.fetchNetInfo(ctx, peer)
	if err != nil {
		return pair.NetInfo{}
	}
	p.setUnlessCancelled(ctx, func() {
		p.learned.segment = p.learned.segment.WithPeerInfo(info)
		p.learned.peerInfo = info
	})
	return info
}

func (p *Loop) fetchNetInfo(ctx context.Context, peer string) (info pair.NetInfo, err error) {
	ctx, cancel := context.WithTimeout(ctx, precheckEvery)
	defer cancel()
	err = p.cfg.Query(ctx, peer, PathNetInfo, struct{}{}, &info)
	return info, err
}

// followNetInfo fetches the peer's NetInfo after each change of the cluster's state. An address may have started on a
// new device of the peer, whose MAC address would otherwise be mistaken for that of a proxy.
func (p *Loop) followNetInfo(ctx context.Context, peer string) {
	for {
		changed := p.cfg.Store.Snapshot().Next
		p.refreshNetInfo(ctx, peer)
		if !wake.Sleep(ctx, probePause) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// loadSegment reads what earlier runs have learned. If that fails, every ARP answer blocks a takeover, which is safe.
func (p *Loop) loadSegment() {
	text, err := p.cfg.Store.TextNote(noteSegment)
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &p.learned.segment)
	}
	if err != nil {
		p.cfg.Log.Warn("cannot read the saved list of ARP proxies", "err", err)
	}
	p.cfg.Wire.SetProxies(p.learned.segment.Proxies)
}

func (p *Loop) saveSegment(segment pair.Segment) {
	text, _ := json.Marshal(segment)              // cannot fail: it has only strings
	saved, _ := p.cfg.Store.TextNote(noteSegment) // after an error it is written again
	if bytes.Equal(text, saved) {
		return
	}
	if err := p.cfg.Store.SetTextNote(noteSegment, text); err != nil {
		p.cfg.Log.Warn("cannot save the list of ARP proxies", "err", err)
	}
}
