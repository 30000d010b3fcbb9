package ethernet

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Cable returns the device with the one cable that a device depends on, through any VLANs, bridges and bonds.
// It is "" if there are several, or if the device is unknown.
func Cable(device string) string {
	all, _ := netlink.LinkList() // then the device is unknown
	return cableAmong(all, device)
}

func cableAmong(all []netlink.Link, device string) string {
	i := slices.IndexFunc(all, func(l netlink.Link) bool { return l.Attrs().Name == device })
	if i < 0 {
		return ""
	}
	switch lower := below(all, all[i]); len(lower) {
	case 0:
		return device
	case 1:
		return cableAmong(all, lower[0].Attrs().Name)
	}
	return ""
}

// below returns the devices that carry a device's traffic. A bridge's ports for guests do not.
func below(all []netlink.Link, link netlink.Link) (lower []netlink.Link) {
	a := link.Attrs()
	stacked := slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, link.Type()) && a.NetNsID < 0
	for _, l := range all {
		isParent := stacked && l.Attrs().Index == a.ParentIndex
		isPort := l.Attrs().MasterIndex == a.Index && l.Type() != "tuntap"
		if isParent || isPort {
			lower = append(lower, l)
		}
	}
	physical := slices.DeleteFunc(slices.Clone(lower), func(l netlink.Link) bool { return l.Type() == "veth" })
	if len(physical) > 0 {
		return physical
	}
	return lower
}

// Private says that a device leads to no Ethernet that other machines share.
func Private(device string) bool {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return true
	}
	return len(link.Attrs().HardwareAddr) != macLength || link.Type() == "dummy" || link.Type() == "tuntap"
}

// Addresses returns those of a device that another machine could use as a link.
func Addresses(device string) (own []netip.Prefix) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil
	}
	all, _ := netlink.AddrList(link, netlink.FAMILY_ALL) // then there are none
	for _, a := range all {
		ip, _ := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		temporary := ip.Unmap().Is6() && a.Flags&unix.IFA_F_TEMPORARY != 0
		if ip.Unmap().IsGlobalUnicast() && !temporary {
			own = append(own, netip.PrefixFrom(ip.Unmap(), bits))
		}
	}
	return own
}
