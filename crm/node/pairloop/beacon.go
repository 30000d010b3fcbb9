package pairloop

import (
	"context"
	"slices"
	"time"

	"systole/crm/config/effective"
	"systole/crm/consensus/wake"
	"systole/crm/control/division"
	"systole/crm/control/pair"
)

// This file sends and receives beacons: Ethernet broadcasts by which two machines without a cluster link compare their
// networks, so that the better connected one gets the virtual IPs (rule P24).

// beaconConfig is what sending and receiving beacons needs. Each probe of the network (wire.go) renews it.
type beaconConfig struct {
	own, peers pair.SenderID
	devices    []string // those to send on
}

// receivedBeacon is the peer's newest beacon.
type receivedBeacon struct {
	beacon pair.Beacon
	at     time.Duration // on the clock; 0 for never
}

func (s receivedBeacon) asOf(now time.Duration) pair.PeerBeacon {
	if s.at == 0 {
		return pair.PeerBeacon{}
	}
	return pair.PeerBeacon{Seen: true, Age: max(0, now-s.at), Beacon: s.beacon}
}

func (p *Loop) peerBeacon() pair.PeerBeacon {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastBeacon.asOf(p.cfg.Clock())
}

// beaconConfig returns the config for these addresses. If all are on one device, no beacons are sent.
func (at attachments) beaconConfig(self, peer string) beaconConfig {
	s := beaconConfig{own: pair.SenderIDOf(self, at.virtual()), peers: pair.SenderIDOf(peer, at.virtual())}
	all := map[string]bool{}
	for _, a := range at.each {
		if a.Loopback || all[a.Device] {
			continue
		}
		all[a.Device] = true
		if a.Works() {
			s.devices = append(s.devices, a.Device)
		}
	}
	if len(all) < 2 {
		s.devices = nil
	}
	return s
}

// lacksAndHolds returns the addresses whose network is down, and those that run here.
func (at attachments) lacksAndHolds() (lacks, holds pair.AddressSet) {
	for i, a := range at.addresses {
		if !at.each[i].Works() {
			lacks = lacks.With(i)
		}
		if a.here {
			holds = holds.With(i)
		}
	}
	return lacks, holds
}

// movable returns the addresses that the peer could take over. It reads the shared log, which has the peer's attributes.
func (p *Loop) movable(addresses []address, taker pair.Taker) (set pair.AddressSet) {
	c, _, err := p.cfg.Store.Tail()
	if err != nil {
		p.cfg.Log.Debug("cannot find out what the peer could take over", "err", err)
		return 0
	}
	v := effective.Read(c.Root(), time.Now())
	running := division.IDs{}
	for _, a := range p.cfg.Executor.Active() {
		if r, configured := v.Resource(a.ID); configured {
			running[r.ID] = true
		}
	}
	movable := taker.Movable(v, running)
	for i, a := range addresses {
		if movable[a.id] {
			set = set.With(i)
		}
	}
	return set
}

func (p *Loop) keepBeaconing(ctx context.Context) {
	for {
		p.mu.Lock()
		s, beacon := p.beacons, p.decision.Beacon
		p.mu.Unlock()
		p.broadcast(s, beacon)
		if !wake.Sleep(ctx, pair.BeaconEvery(p.cfg.Timing)) {
			return
		}
	}
}

func (p *Loop) broadcast(s beaconConfig, beacon pair.Beacon) {
	for _, device := range s.devices {
		if err := p.cfg.Wire.Broadcast(device, beacon.Encode(s.own)); err != nil {
			p.cfg.Log.Debug("cannot send a beacon", "dev", device, "err", err)
		}
	}
}

// sendTestBeacon sends an empty beacon on the devices that do not share a cable with a cluster link.
func (p *Loop) sendTestBeacon(s beaconConfig, links []string) {
	s.devices = slices.DeleteFunc(slices.Clone(s.devices), func(device string) bool {
		cable := p.cfg.Wire.Cabling(device).Cable
		return cable != "" && slices.Contains(links, cable)
	})
	p.broadcast(s, pair.Beacon{})
}

func (p *Loop) listenForBeacons(ctx context.Context) {
	for {
		if err := p.cfg.Wire.Listen(ctx, p.receiveBeacon); err != nil {
			p.cfg.Log.Debug("cannot listen for beacons", "err", err)
		}
		if !wake.Sleep(ctx, precheckEvery) {
			return
		}
	}
}

func (p *Loop) receiveBeacon(mac string, payload []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	beacon, ok := pair.DecodeBeacon(payload, p.beacons.peers)
	if !ok || p.beacons.peers == (pair.SenderID{}) {
		return
	}
	p.lastBeacon = receivedBeacon{beacon, p.cfg.Clock()}
	p.learned.segment = p.learned.segment.WithBeaconSender(mac)
	p.cables.heard, p.cables.unheard = p.beacons.peers, 0
}
