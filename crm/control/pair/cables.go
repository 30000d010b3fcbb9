package pair

import (
	"net/netip"
	"slices"

	"systole/crm/effective"
	"systole/crm/model"
)

// This file finds out, while the two are together, whether the loss of one cable would cost an address.

// Cabling describes a network device.
type Cabling struct {
	// Cable is the device with the one cable that this one depends on; "" if there is none, as in a bond.
	Cable string
	// Private says that the peer cannot ask for an address there, so that one keeps nobody from taking over.
	Private bool
	// Own are the device's addresses.
	Own []netip.Prefix
}

// Placement is a virtual IP and its device.
type Placement struct {
	IP string
	Cabling
}

// spare returns an address of the machine itself on the device, preferably in the same subnet; "" if there is none.
func (p Placement) spare(virtual []netip.Addr) (found string) {
	ip, _ := netip.ParseAddr(p.IP) // no subnet contains an invalid one
	for _, own := range p.Own {
		switch {
		case slices.Contains(virtual, own.Addr()):
		case own.Contains(ip):
			return own.Addr().String()
		case found == "":
			found = own.Addr().String()
		}
	}
	return found
}

// Spares is [NetInfo.Spares].
func Spares(placements []Placement, virtual []string) map[string]string {
	var ips []netip.Addr
	for _, text := range virtual {
		ip, _ := netip.ParseAddr(text) // an invalid one is on no device
		ips = append(ips, ip)
	}
	spares := map[string]string{}
	for _, p := range placements {
		spares[p.IP] = p.spare(ips)
	}
	return spares
}

// Exposure is a cable that carries all links and a virtual IP, while another virtual IP has a different one.
// The zero value is none.
type Exposure struct {
	// Cable is its device, Lost the virtual IP on it, and Kept the other one.
	Cable, Lost, Kept string
	// Own and Peers are the machines' addresses on the network of Kept; "" if none is known.
	Own, Peers string
	// Deaf says that this machine has asked for a beacon, and none has come.
	Deaf bool
}

// Expose takes the cable of each link, and the virtual IPs.
func Expose(links []string, placements []Placement) Exposure {
	cables := slices.Compact(slices.Clone(links))
	if len(cables) != 1 || cables[0] == "" {
		return Exposure{}
	}
	lost := slices.IndexFunc(placements, func(p Placement) bool { return p.Cable == cables[0] })
	kept := slices.IndexFunc(placements, func(p Placement) bool { return p.Cable != cables[0] && !p.Private })
	if lost < 0 || kept < 0 {
		return Exposure{}
	}
	return Exposure{Cable: cables[0], Lost: placements[lost].IP, Kept: placements[kept].IP}
}

// Impasse is why the peer would not take over from a machine that has lost the cable of an [Exposure].
type Impasse uint8

// The impasses.
const (
	NoImpasse  Impasse = iota
	NeedsProof         // there is no fencing, and two-node-takeover is fenced
	Tied               // an address, or something that depends on one, moves only with proof
	NoBeacons          // the peer sends none, or the network drops them
)

// Impasse says what would keep rule P24 from saving the address.
func (r Report) Impasse(v *effective.View) Impasse {
	s := Read(v.Options())
	switch {
	case r.State != Together, r.Exposure.Cable == "":
		return NoImpasse
	case !s.Fencing && s.Takeover == Nothing:
		return NeedsProof
	case !s.Fencing && tied(v, s.Takeover):
		return Tied
	case r.Exposure.Deaf:
		return NoBeacons
	}
	return NoImpasse
}

// tied leaves bans and maintenance aside, because another link would not overcome them.
func tied(v *effective.View, reach Reach) bool {
	d := readDependencies(v)
	enabled := ids{}
	for _, r := range v.Resources() {
		stopped := effective.TargetRole(v.Meta(r)) == effective.RoleStopped
		if r.Kind == model.Primitive && !stopped && managed(v, r) {
			enabled[r.ID] = true
		}
	}
	const anyNode = ""
	return d.wouldStrand(enabled, d.movable(reach, anyNode))
}
