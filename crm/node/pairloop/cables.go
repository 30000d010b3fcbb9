package pairloop

import (
	"cmp"
	"context"

	"systole/crm/control/pair"
)

// This file looks for a weak spot in the cabling of a two-node cluster, while both machines are in contact. The result
// is only used for warnings.
//
// The weak spot (a [pair.Exposure]) is one cable that carries both the cluster links and a virtual IP, while another
// virtual IP has a different cable. If that one cable fails, the machines can agree on a failover only through beacons,
// Ethernet broadcasts on the other network. So a machine with such a spot asks its peer for a test beacon.

// cableCheck is what checkCables has found.
type cableCheck struct {
	exposure pair.Exposure // the weak spot; its Cable is "" if there is none
	// ownAddresses maps a virtual IP to this machine's own address on the same device, which a second link could use.
	ownAddresses map[string]string
	// lastBeaconSender is the id in the last beacon. It changes with the virtual IPs, and another test is needed then.
	lastBeaconSender    pair.SenderID
	checksWithoutBeacon int // how many checks in a row have waited for a test beacon in vain
}

// maxChecksWithoutBeacon is how many checks may pass before the warning, because the peer answers at its own pace.
const maxChecksWithoutBeacon = 4

// checkCables updates p.cables, and sends a test beacon if the peer has asked for one. It runs every few seconds.
// attached lists the virtual IPs and their devices.
func (p *Loop) checkCables(ctx context.Context, peer string, attached attachments) {
	beacons := attached.beaconConfig(p.cfg.Name, peer)
	var linkCables []string
	var placements []pair.Placement
	if usesSeveralDevices := beacons.devices != nil; usesSeveralDevices {
		linkCables = p.linkCables(peer, attached.defaultRoute)
		placements = p.placements(attached)
	}
	exposure := pair.Expose(linkCables, placements)
	ownAddresses := pair.Spares(placements, attached.virtualIPs()) // "spare" addresses: those that are not virtual

	var peerWantsBeacon bool
	p.setUnlessCancelled(ctx, func() {
		p.beacons = beacons
		p.cables.exposure, p.cables.ownAddresses = exposure, ownAddresses
		hasWeakSpot := exposure.Cable != ""
		testHasPassed := p.cables.lastBeaconSender == beacons.peerID
		if hasWeakSpot && !testHasPassed {
			p.cables.checksWithoutBeacon++ // above 0, it makes NetInfo ask the peer for a test beacon
		} else {
			p.cables.checksWithoutBeacon = 0
		}
		peerWantsBeacon = p.learned.peerInfo.WantsBeacon
	})
	if peerWantsBeacon {
		p.sendTestBeacon(beacons, linkCables)
	}
}

// linkCables returns the cable of each cluster link. A link to a remote network is assumed to follow the default route.
func (p *Loop) linkCables(peer string, defaultRoute pair.Attachment) (cables []string) {
	for _, link := range p.cfg.Fabric.Peer(peer).Links {
		device := cmp.Or(p.deviceOf(link), defaultRoute.Device)
		cables = append(cables, p.cfg.Wire.Cabling(device).Cable)
	}
	return cables
}

// placements returns the first virtual IP of each working device, except for those with link_check=false.
func (p *Loop) placements(attached attachments) (all []pair.Placement) {
	seen := map[string]bool{}
	for i, nic := range attached.nics {
		address := attached.addresses[i]
		if nic.Works() && !nic.Loopback && !seen[nic.Device] && address.checksLink() {
			seen[nic.Device] = true
			all = append(all, pair.Placement{IP: address.ip(), Cabling: p.cfg.Wire.Cabling(nic.Device)})
		}
	}
	return all
}

// exposure describes the weak spot for the status. It adds both machines' addresses on the other network, so that the
// warning can suggest a second link. The caller holds p.mu.
func (p *Loop) exposure() pair.Exposure {
	exposure := p.cables.exposure
	ipOnOtherCable := exposure.Kept
	exposure.Own = p.cables.ownAddresses[ipOnOtherCable]
	exposure.Peers = p.learned.peerInfo.Spares[ipOnOtherCable]
	exposure.BeaconMissing = p.cables.checksWithoutBeacon > maxChecksWithoutBeacon
	return exposure
}
