package ethernet

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/support/netquery"
)

// Cable returns the physical device that carries a device's traffic, through any VLANs, bridges and bonds: "eth0" for "eth0.10".
// It returns "" if there are several, or if the device is unknown.
func Cable(device string) string {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return ""
	}
	return cableAmong(stack(link), device)
}

// stack returns a device and all those that may be below it.
func stack(link netlink.Link) []netlink.Link {
	all := []netlink.Link{link}
	lower, _ := netquery.Ports(link.Attrs().Index) // after an error the device itself counts as the cable
	if isStacked(link) {
		if parent, err := netlink.LinkByIndex(link.Attrs().ParentIndex); err == nil {
			lower = append(lower, parent)
		}
	}
	if lower = below(lower, link); len(lower) == 1 {
		return append(all, stack(lower[0])...)
	}
	return append(all, lower...)
}

// isStacked reports whether a device sends through a parent in the same network namespace.
func isStacked(link netlink.Link) bool {
	return slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, link.Type()) && link.Attrs().NetNsID < 0
}

// cableAmong is Cable for a given list of devices.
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

// below returns the devices among all that carry link's traffic. A bridge's ports for guests are left out.
func below(all []netlink.Link, link netlink.Link) (lower []netlink.Link) {
	a := link.Attrs()
	stacked := isStacked(link)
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

// Private reports whether a device leads to no Ethernet that other machines share.
func Private(device string) bool {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return true
	}
	return len(link.Attrs().HardwareAddr) != macLength || link.Type() == "dummy" || link.Type() == "tuntap"
}

// Addresses returns the addresses of a device that another machine could use for a cluster link.
func Addresses(device string) (own []netip.Prefix) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil
	}
	all, _ := netquery.Addresses(link.Attrs().Index, netquery.Both) // an error means no addresses
	for _, a := range all {
		temporary := a.IP.Is6() && a.Flags&unix.IFA_F_TEMPORARY != 0
		if a.IP.IsGlobalUnicast() && !temporary {
			own = append(own, a.Prefix())
		}
	}
	return own
}
