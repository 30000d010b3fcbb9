package pairloop

import (
	"cmp"
	"context"

	"systole/crm/config/effective"
	"systole/crm/control/pair"
)

// This file checks, while both machines are in contact, whether one cable carries both the cluster link and a virtual IP. If so,
// it tests whether the peer's beacons (Ethernet broadcasts) arrive over another network. The result is only used for warnings.

// cables is what checkCables has found.
type cables struct {
	exposure pair.Exposure
	spares   map[string]string // see pair.NetInfo.Spares
	heard    pair.SenderID     // the sender of the last beacon; a change of the addresses needs another test
	unheard  int               // how many checks in a row have waited for a test beacon in vain
}

// maxMissedBeacons is how many checks may pass without the test beacon, because the peer answers at its own pace.
const maxMissedBeacons = 4

// checkCables updates p.cables, and sends a test beacon if the peer has asked for one. It runs every few seconds.
func (p *Loop) checkCables(ctx context.Context, peer string, at attachments) {
	s := at.beaconConfig(p.cfg.Name, peer)
	var links []string
	var placements []pair.Placement
	if s.devices != nil {
		links, placements = p.linkCables(peer, at.defaultRoute), p.placements(at)
	}
	exposure, spares := pair.Expose(links, placements), pair.Spares(placements, at.virtual())
	var wanted bool
	p.changeIfActive(ctx, func() {
		p.beacons = s
		p.cables.exposure, p.cables.spares = exposure, spares
		p.cables.unheard++
		if exposure.Cable == "" || p.cables.heard == s.peers {
			p.cables.unheard = 0
		}
		wanted = p.learned.peerInfo.WantsBeacon
	})
	if wanted {
		p.sendTestBeacon(s, links)
	}
}

// linkCables returns the cable of each cluster link. A link to a remote network is assumed to follow the default route.
func (p *Loop) linkCables(peer string, defaultRoute pair.Attachment) (all []string) {
	for _, link := range p.cfg.Fabric.Peer(peer).Links {
		all = append(all, p.cfg.Wire.Cabling(cmp.Or(p.deviceOf(link), defaultRoute.Device)).Cable)
	}
	return all
}

// placements returns the first virtual IP of each working device, except for those with link_check=false.
func (p *Loop) placements(at attachments) (all []pair.Placement) {
	seen := map[string]bool{}
	for i, a := range at.each {
		params := at.addresses[i].params
		if a.Works() && !a.Loopback && !seen[a.Device] && effective.TruthOr(params["link_check"], true) {
			seen[a.Device] = true
			all = append(all, pair.Placement{IP: params["ip"], Cabling: p.cfg.Wire.Cabling(a.Device)})
		}
	}
	return all
}

// exposure describes the shared cable for the status; see [pair.Report.Exposure]. The caller holds p.mu.
func (p *Loop) exposure() pair.Exposure {
	e := p.cables.exposure
	e.Own, e.Peers = p.cables.spares[e.Kept], p.learned.peerInfo.Spares[e.Kept]
	e.BeaconMissing = p.cables.unheard > maxMissedBeacons
	return e
}
