package fencing

import (
	"slices"
	"strings"

	"systole/resources"
)

// This file classifies fence agents by name, for the facts that their metadata lacks.

// nonPowerAgents are agents whose status says nothing about a machine's power.
var nonPowerAgents = []string{"fence_dummy", "fence_watchdog", "fence_kdump", "fence_heuristics_ping"}

// irreversibleAgents are agents whose "on" may not undo their "off".
var irreversibleAgents = []string{resources.FenceSBD, "fence_legacy", "fence_crosslink", "fence_compute", "fence_evacuate", "fence_ovh"}

// hypervisors are the beginnings of the names of agents for virtual machines, without "fence_".
var hypervisors = []string{
	"aliyun", "aws", "azure", "docker", "ecloud", "gce", "ibm_powervs", "ibm_vpc", "kubevirt", "ldom", "lpar", "nutanix", "openstack",
	"ovm", "pve", "rhevm", "skalar", "vbox", "virsh", "virt", "vmware", "xenapi", "xvm", "zvm",
}

// isVirtual reports whether the device is a hypervisor, whose "off" may also mean hibernated, or moved to another host.
func (d Device) isVirtual() bool {
	return slices.ContainsFunc(hypervisors, func(name string) bool { return strings.HasPrefix(d.Agent, "fence_"+name) })
}

// switchesPower reports whether the device's "off" and "on" are those of a power switch.
func (d Device) switchesPower() bool {
	return !slices.Contains(nonPowerAgents, d.Agent) && !slices.Contains(irreversibleAgents, d.Agent)
}

// rebootSteps returns the off and on actions that a reboot consists of; false if the agent resets the machine otherwise.
func (d Device) rebootSteps(agent *resources.Metadata) (off, on string, _ bool) {
	method := d.Params["method"]
	if p := agent.Parameter("method"); p != nil && method == "" {
		method = p.Default
	}
	off, on = "off", "on"
	if !agent.Offers("reboot") { // an agent's own reboot ignores pcmk_off_action
		off, on = d.Action("off"), d.Action("on")
	}
	return off, on, !strings.EqualFold(method, "cycle") && agent.Offers(off) && agent.Offers(on)
}
