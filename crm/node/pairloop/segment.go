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

// This file finds out, while the two are together, who else answers for their addresses, and keeps that on the disk.

// PathNetInfo is the request for the peer's [pair.NetInfo]. Release 1.0.0 does not know it.
const PathNetInfo = "/rpc/pair/card"

const noteSegment = "segment"

// learned is what learnSegment has found.
type learned struct {
	segment  pair.Segment
	proxied  []string // pair.Card.Proxied
	text     string   // pair.Report.Proxied
	peerInfo pair.NetInfo
}

// NetInfo answers the peer's request.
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

// loadSegment reads what earlier runs have learned. Without it every answer counts, which is safe.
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
	text, _ := json.Marshal(g)                    // it has only strings
	saved, _ := p.cfg.Store.TextNote(noteSegment) // then it is written again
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

// learnSegment asks for the addresses one by one, again and again.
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

// refreshNetInfo returns an empty card if the peer sends none. What it has told before still counts then: it may just have died.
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

// followNetInfo asks for the peer's card after each change of the CIB. An address may have started on a device that the
// last card lacks, and its answers would pass for a proxy's.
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

// learnAddress asks only for an address that is up, because a probe would fail the duplicate detection of a start.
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
