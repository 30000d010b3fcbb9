package pairloop

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/control/risk"
	"systole/resources/executor"
)

// This file learns the peer's MAC addresses, and those of proxies (routers that answer ARP for the virtual IPs), while both
// machines are in contact. After a failure, only an ARP answer that may be the peer's blocks a takeover. The result is saved on
// disk.

// PathNetInfo is the URL path of the request for the peer's [pair.NetInfo].
const PathNetInfo = "/rpc/pair/card"

const noteSegment = "segment"

// learned is what learnSegment has found.
type learned struct {
	segment  pair.Segment
	proxied  []string // the virtual IPs that a proxy answers for
	text     string   // the same for display, with those that the peer has found
	peerInfo pair.NetInfo
}

// NetInfo returns this machine's MAC addresses and virtual IPs, for the peer.
func (p *Loop) NetInfo() pair.NetInfo {
	c := pair.NetInfo{MACs: p.cfg.Wire.MACs()}
	for _, a := range p.cfg.Executor.Active() {
		settled := a.Role == executor.RoleStarted && (a.InFlight == "" || a.InFlight == "monitor")
		if settled && risk.Of(a.Op.Agent) == risk.Address {
			c.Holds = append(c.Holds, a.Op.Params["ip"])
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	c.Proxied = p.learned.proxied
	c.Spares = p.cables.spares
	c.WantsBeacon = p.cables.unheard > 0
	return c
}

func (p *Loop) fetchNetInfo(ctx context.Context, peer string) (c pair.NetInfo, err error) {
	ctx, cancel := context.WithTimeout(ctx, precheckEvery)
	defer cancel()
	err = p.cfg.Query(ctx, peer, PathNetInfo, struct{}{}, &c)
	return c, err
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

func (p *Loop) saveSegment(g pair.Segment) {
	text, _ := json.Marshal(g)                    // cannot fail: it has only strings
	saved, _ := p.cfg.Store.TextNote(noteSegment) // after an error it is written again
	if bytes.Equal(text, saved) {
		return
	}
	if err := p.cfg.Store.SetTextNote(noteSegment, text); err != nil {
		p.cfg.Log.Warn("cannot save the list of ARP proxies", "err", err)
	}
}

func (p *Loop) segment() pair.Segment {
	p.mu.Lock()
	g := p.learned.segment
	p.mu.Unlock()
	g.Own = p.cfg.Wire.MACs()
	return g
}

// probePause is the time between two probes, because switches limit the rate of ARP.
const probePause = 250 * time.Millisecond

// learnSegment probes the virtual IPs one by one for proxies, until ctx ends.
func (p *Loop) learnSegment(ctx context.Context, peer string) {
	for ctx.Err() == nil {
		addresses := p.addresses(peer)
		theirs := p.refreshNetInfo(ctx, peer)
		var proxied []string
		for _, a := range addresses {
			if p.learnAddress(ctx, peer, a) {
				proxied = append(proxied, a.params["ip"])
			}
			if !wake.Sleep(ctx, probePause) {
				return
			}
		}
		g := p.segment()
		p.changeIfActive(ctx, func() {
			p.cfg.Wire.SetProxies(g.Proxies)
			p.learned.proxied = proxied
			p.learned.text = g.Describe(slices.Concat(proxied, theirs.Proxied))
		})
		p.saveSegment(g)
		wake.Sleep(ctx, precheckEvery)
	}
}

// refreshNetInfo fetches and records the peer's NetInfo. On failure it returns an empty one, and keeps the old record.
func (p *Loop) refreshNetInfo(ctx context.Context, peer string) pair.NetInfo {
	theirs, err := p.fetchNetInfo(ctx, peer)
	if err != nil {
		return pair.NetInfo{}
	}
	p.changeIfActive(ctx, func() {
		p.learned.segment = p.learned.segment.WithPeerInfo(theirs)
		p.learned.peerInfo = theirs
	})
	return theirs
}

// followNetInfo fetches the peer's NetInfo after each change of the CIB. An address may have started on a new device of the peer,
// whose MAC address would otherwise be mistaken for that of a proxy.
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

// learnAddress probes one address, and reports whether a proxy has answered. It skips an address that is not up, because
// the probe would fail the duplicate detection of its start.
func (p *Loop) learnAddress(ctx context.Context, peer string, a address) (proxied bool) {
	held := func() bool {
		if a.here {
			return slices.Contains(p.NetInfo().Holds, a.params["ip"])
		}
		return slices.Contains(p.refreshNetInfo(ctx, peer).Holds, a.params["ip"])
	}
	if !held() {
		return false
	}
	probe := p.probe(ctx, a, false)
	if len(probe.Responders) == 0 || !held() {
		return false
	}
	g, proxied := p.segment().Learn(probe)
	p.changeIfActive(ctx, func() { p.learned.segment = g })
	return proxied
}
