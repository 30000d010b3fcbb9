package fencing

import (
	"fmt"
	"hash/fnv"
	"slices"

	"systole/crm/config/effective"
)

// This file distrusts a device that has reported a running node as off, because it may control another machine. The
// periodic standby checks record that in a transient node attribute, so every node knows it, also after a reload.

// Misreport is the fault of a device that reports a running node as off.
type Misreport struct{ Target string }

func (m Misreport) Error() string {
	return fmt.Sprintf("it reports that %s is off, although that node is running, so it may control another machine", m.Target)
}

// machineParams are the parameters that select a machine.
var machineParams = []string{"ip", "ipaddr", "ipport", "plug", "port", "target", "systems_uri", "pve_node", "nodename"}

// MisreportAttribute returns the node attribute that records a [Misreport]. Its value is a hash of the parameters that
// select the machine, so the record no longer applies once those are corrected.
func (d Device) MisreportAttribute(target string) (name, value string) {
	h := fnv.New64a()
	fmt.Fprintln(h, d.Agent, d.Port(target))
	for _, param := range machineParams {
		fmt.Fprintln(h, d.Params[param])
	}
	return "#misreported-" + target + "-by-" + d.ID, fmt.Sprintf("%x", h.Sum64())
}

// misreports reports whether a [Misreport] of the device is on record.
func (s Setup) misreports(d Device, target string) bool {
	name, value := d.MisreportAttribute(target)
	return slices.ContainsFunc(s.attributes, func(node effective.Attributes) bool { return node[name] == value })
}

// discredited returns the ID of a device in a topology level that has misreported the target, or "". Hypervisors are excused
// while another one in the level has not: a virtual machine runs on one host, and the others rightly report it as off.
func (s Setup) discredited(l Level, target string) string {
	var devices []Device
	for _, id := range l.Devices {
		devices = append(devices, s.variants(id)...)
	}
	for _, d := range devices {
		hostsIt := func(other Device) bool { return other.ID != d.ID && other.isVirtual() && !s.misreports(other, target) }
		hostedElsewhere := d.isVirtual() && slices.ContainsFunc(devices, hostsIt)
		if s.misreports(d, target) && !hostedElsewhere {
			return d.ID
		}
	}
	return ""
}

func errDiscredited(device, target string) error {
	return fmt.Errorf("device %s proves nothing, because it reported that %s was off while that node was running; "+
		"correct the device, or power the node off yourself and run stonith_admin --confirm %[2]s", device, target)
}
