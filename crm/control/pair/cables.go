package pair

import (
	"net/netip"
	"slices"

	"systole/crm/config/effective"
	"systole/crm/config/model"
)

// This file finds a weak spot in a pair's cabling for "crm health": one cable that carries both the only cluster link
// and a virtual IP, while another virtual IP is on a different cable. If that cable is cut, the machine still answers
// for the other address, so its peer does not take over by itself. The two must first compare their networks by
// beacons, which are Ethernet broadcasts.

// Cabling describes a network device.
type Cabling struct {
	Cable   string         // the one physical device below this one; "" if there are several, as in a bond
	Private bool           // the peer is not on this network, so an address here does not block its takeover
	Own     []netip.Prefix // the device's addresses
}

// Placement is a virtual IP and its device.
type Placement struct {
	IP string
	Cabling
}

// ownAddress returns an address of the machine itself on the device, preferably in the same subnet; "" if there is
// none.
func (p Placement) ownAddress(virtual []netip.Addr) (found string) {
	ip, _ := netip.ParseAddr(p.IP) // no subnet contains an invalid one
	for _, own := range p.Own {
		switch {
		case slices.Contains(virtual, own.Addr()): // it would move away
		case own.Contains(ip):
			return own.Addr().String()
		case found == "":
			found = own.Addr().String()
		}
	}
	return found
}

// Spares maps each virtual IP to an address of this machine on the same device, which a second link could use.
func Spares(placements []Placement, virtual []string) map[string]string {
	var ips []netip.Addr
	for _, text := range virtual {
		ip, _ := netip.ParseAddr(text) // an invalid one is on no device
		ips = append(ips, ip)
	}
	spares := map[string]string{}
	for _, p := range placements {
		spares[p.IP] = p.ownAddress(ips)
	}
	return spares
}

// Exposure is a cable that carries all links and a virtual IP, while another virtual IP has a different one.
// The zero value is none.
type Exposure struct {
	Cable         string // the cable's device
	Lost          string // the virtual IP that a cut would disconnect
	Kept          string // a virtual IP on another cable
	Own, Peers    string // this machine's and the peer's address on the network of Kept; "" if unknown
	BeaconMissing bool   // this machine has asked the peer for a test beacon, and none has arrived
}

// Expose finds the weak spot of a machine, if any, given the cable of each cluster link and the devices of its virtual
// IPs.
func Expose(links []string, placements []Placement) Exposure {
	cables := slices.Compact(slices.Clone(links))
	if len(cables) != 1 || cables[0] == "" { // the links survive the loss of any one cable
		return Exposure{}
	}
	lost := slices.IndexFunc(placements, func(p Placement) bool { return p.Cable == cables[0] })
	kept := slices.IndexFunc(placements, func(p Placement) bool { return p.Cable != cables[0] && !p.Private })
	if lost < 0 || kept < 0 {
		return Exposure{}
	}
	return Exposure{Cable: cables[0], Lost: placements[lost].IP, Kept: placements[kept].IP}
}

// Blocker is the reason why the peer would not take over from a machine that has lost the cable of an [Exposure].
type Blocker uint8

const (
	NoBlocker  Blocker = iota
	NeedsProof         // there is no fencing, and two-node-takeover=fenced allows nothing without it
	Tied               // an address, or something that depends on one, moves only with proof that its machine is off
	NoBeacons          // the peer sends none, or the network drops them
)

// Blocker returns what would prevent the failover if the exposed cable were cut (rule P24).
func (r Report) Blocker(v *effective.View) Blocker {
	settings := Read(v.Options())
	switch {
	case r.State != Together, r.Exposure.Cable == "":
		return NoBlocker
	case !settings.Fencing && settings.Takeover == Nothing:
		return NeedsProof
	case !settings.Fencing && addressNeedsProof(v, settings.Takeover):
		return Tied
	case r.Exposure.BeaconMissing:
		return NoBeacons
	}
	return NoBlocker
}

// addressNeedsProof reports whether an enabled address, or a resource that depends on one, cannot move without proof.
// It ignores bans and maintenance, because a second link would not overcome them.
func addressNeedsProof(v *effective.View, reach Reach) bool {
	d := readDependencies(v)
	enabled := ids{}
	for _, r := range v.Resources() {
		stopped := effective.TargetRole(v.Meta(r)) == effective.RoleStopped
		if r.Kind == model.Primitive && !stopped && managed(v, r) {
			enabled[r.ID] = true
		}
	}
	const anyNode = ""
	return d.leavesAddressBehind(enabled, d.movable(reach, anyNode))
}
