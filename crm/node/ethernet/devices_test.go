package ethernet

import (
	"testing"

	"github.com/vishvananda/netlink"
)

func TestCable(t *testing.T) {
	var all []netlink.Link
	index := map[string]int{}
	for i, d := range []struct{ name, kind, parent, master string }{
		{name: "br0", kind: "bridge"}, {name: "br1", kind: "bridge"},
		{name: "bond0", kind: "bond", master: "br1"}, {name: "bond1", kind: "bond"},
		{name: "eth0", kind: "device"}, {name: "eth0.7", kind: "vlan", parent: "eth0", master: "br0"},
		{name: "tap0", kind: "tuntap", master: "br0"}, {name: "veth0", kind: "veth", parent: "eth0", master: "br0"},
		{name: "eth1", kind: "device", master: "bond0"}, {name: "eth2", kind: "device", master: "bond0"},
		{name: "eth3", kind: "device", master: "bond1"},
	} {
		index[d.name] = i + 1
		attrs := netlink.LinkAttrs{Name: d.name, Index: i + 1, NetNsID: -1}
		attrs.ParentIndex, attrs.MasterIndex = index[d.parent], index[d.master]
		all = append(all, &netlink.GenericLink{LinkAttrs: attrs, LinkType: d.kind})
	}
	for device, want := range map[string]string{
		"eth0": "eth0", "eth0.7": "eth0", "br0": "eth0", "veth0": "veth0",
		"bond0": "", "br1": "", "bond1": "eth3", "gone": "",
	} {
		if got := cableAmong(all, device); got != want {
			t.Errorf("%s: got %q, want %q", device, got, want)
		}
	}
}
