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

// This file sends and receives beacons. A beacon is an Ethernet broadcast, so it can reach the peer over any network,
// even when the cluster links of a two-node cluster are down. It says which virtual IPs its sender holds, and for which
// it has lost the network. The machine that is worse connected then gives its virtual IPs up (rule P24);
// crm/control/pair decides that.
//
// A [pair.AddressSet] names virtual IPs by their position in the configuration, which is the same on both machines.
// The type attachments (wire.go) lists them in that order: addresses[i] is a virtual IP, and nics[i] its device.

// beaconConfig is what sending and receiving beacons needs. Each probe of the network renews it.
type beaconConfig struct {
	ownID, peerID pair.SenderID // identify a machine together with its list of virtual IPs
	devices       []string      // those to send on
}

// beaconConfig returns the config for these virtual IPs. If all are on one device, there is no second network to
// compare over, and no beacons are sent.
func (at attachments) beaconConfig(self, peer string) beaconConfig {
	config := beaconConfig{
		ownID:  pair.SenderIDOf(self, at.virtualIPs()),
		peerID: pair.SenderIDOf(peer, at.virtualIPs()),
	}
	seen := map[string]bool{}
	for _, nic := range at.nics {
		if nic.Loopback || seen[nic.Device] {
			continue
		}
		seen[nic.Device] = true
		if nic.Works() {
			config.devices = append(config.devices, nic.Device)
		}
	}
	if hasSecondNetwork := len(seen) >= 2; !hasSecondNetwork {
		config.devices = nil
	}
	return config
}

// lacksAndHolds returns the virtual IPs whose network is down, and those that run here.
func (at attachments) lacksAndHolds() (lacks, holds pair.AddressSet) {
	for i, address := range at.addresses {
		if !at.nics[i].Works() {
			lacks = lacks.With(i)
		}
		if address.activeHere {
			holds = holds.With(i)
		}
	}
	return lacks, holds
}

// movableAddresses returns the virtual IPs that the peer would start if this machine gave them up; none after an error.
// That depends on the peer's node attributes, so it reads them from the end of the raft log.
func (p *Loop) movableAddresses(addresses []address, peer pair.Taker) (set pair.AddressSet) {
	shared, _, err := p.cfg.Store.Tail()
	if err != nil {
		p.cfg.Log.Debug("cannot find out what the peer could take over", "err", err)
		return 0
	}
	view := effective.Read(shared.Root(), time.Now())
	running := division.IDs{}
	for _, active := range p.cfg.Executor.Active() {
		if resource, configured := view.Resource(active.ID); configured {
			running[resource.ID] = true
		}
	}
	movable := peer.Movable(view, running)
	for i, address := range addresses {
		if movable[address.id] {
			set = set.With(i)
		}
	}
	return set
}

// keepSendingBeacons broadcasts the beacon of the newest decision until ctx ends.
func (p *Loop) keepSendingBeacons(ctx context.Context) {
	for {
		p.mu.Lock()
		config, beacon := p.beacons, p.decision.Beacon
		p.mu.Unlock()
		p.broadcast(config, beacon)
		if !wake.Sleep(ctx, pair.BeaconEvery(p.cfg.Timing)) {
			return
		}
	}
}

func (p *Loop) broadcast(config beaconConfig, beacon pair.Beacon) {
	for _, device := range config.devices {
		if err := p.cfg.Wire.Broadcast(device, beacon.Encode(config.ownID)); err != nil {
			p.cfg.Log.Debug("cannot send a beacon", "dev", device, "err", err)
		}
	}
}

// sendTestBeacon lets the peer test whether beacons would arrive if the cluster links failed. It sends an empty beacon
// on the devices that do not share a cable with a link.
func (p *Loop) sendTestBeacon(config beaconConfig, linkCables []string) {
	config.devices = slices.DeleteFunc(slices.Clone(config.devices), func(device string) bool {
		cable := p.cfg.Wire.Cabling(device).Cable
		return cable != "" && slices.Contains(linkCables, cable)
	})
	p.broadcast(config, pair.Beacon{})
}

// listenForBeacons receives beacons until ctx ends. After an error it tries again.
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

// receiveBeacon records a beacon if it is the peer's.
func (p *Loop) receiveBeacon(senderMAC string, payload []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peerID := p.beacons.peerID // zero until the network has been probed
	beacon, isFromPeer := pair.DecodeBeacon(payload, peerID)
	if !isFromPeer || peerID == (pair.SenderID{}) {
		return
	}
	p.lastBeacon = receivedBeacon{beacon, p.cfg.Clock()}
	// A beacon also shows one of the peer's MAC addresses (segment.go), and passes the test of the cabling (cables.go).
	p.learned.segment = p.learned.segment.WithBeaconSender(senderMAC)
	p.cables.lastBeaconSender, p.cables.checksWithoutBeacon = peerID, 0
}

// receivedBeacon is the peer's newest beacon.
type receivedBeacon struct {
	beacon pair.Beacon
	at     time.Duration // on Config.Clock; 0 for never
}

// asOf returns the beacon with its age at that time.
func (r receivedBeacon) asOf(now time.Duration) pair.PeerBeacon {
	if r.at == 0 {
		return pair.PeerBeacon{}
	}
	return pair.PeerBeacon{Seen: true, Age: max(0, now-r.at), Beacon: r.beacon}
}

func (p *Loop) peerBeacon() pair.PeerBeacon {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastBeacon.asOf(p.cfg.Clock())
}
