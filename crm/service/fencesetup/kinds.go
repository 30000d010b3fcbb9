// Package fencesetup turns fencing on in a running cluster, for "crm cluster fencing setup". [Make] plans the changes. [Plan.Apply]
// makes them, and undoes them after a failure. [Server] is the daemon's part. Nothing here ever fences a node.
package fencesetup

import (
	"context"
	"strings"

	"systole/crm/api/exit"
	"systole/resources"
)

// Kind describes one fencing method, such as IPMI or sbd.
type Kind struct {
	Name string

	agent     string // the fence agent; "" if the method needs no device
	packages  string // the Debian packages to install
	needs     []requiredSetting
	defaults  map[string]string // the values of settings that the user omits
	setupOnly []string          // settings that are not parameters of the agent
	meta      string            // a meta attribute of the device
	advice    string            // what to check if the device does not answer

	sharedID      string // the id of one device for all nodes; "" gives each node its own
	logsIn        bool   // it needs a password, unless a key or a script is set
	listsMachines bool   // the device controls several machines, and lists them
	avoidsTarget  bool   // the device is not used from its own target, which often cannot reach it

	// prepare adds steps and options to the plan, or refuses. It must change nothing. It may be nil.
	prepare func(*Plan, context.Context) error
}

type requiredSetting struct {
	name, meaning string
	perNode       bool // the user is asked once for each node
}

const certificateAdvice = "check ip, username and the password; if the device's certificate is self-signed, " +
	"add it to the trusted certificates of each node, or add ssl_insecure=1"

var bmcNeeds = []requiredSetting{{"ip", "the address of the BMC", true}, {"username", "the BMC user that may control the power", false}}

// Kinds lists the supported fencing methods.
var Kinds = []Kind{
	{
		Name: "ipmi", agent: "fence_ipmilan", packages: "fence-agents ipmitool", logsIn: true, avoidsTarget: true,
		needs:    bmcNeeds,
		defaults: map[string]string{"lanplus": "1"},
		advice:   "check ip, username and the password, and that ipmitool is installed; some BMCs need cipher=3 or cipher=17",
	},
	{
		Name: "redfish", agent: "fence_redfish", packages: "fence-agents", logsIn: true, avoidsTarget: true,
		needs:  bmcNeeds,
		advice: certificateAdvice,
	},
	{
		Name: "proxmox", agent: proxmoxAgent, packages: "fence-agents", logsIn: true, listsMachines: true,
		needs:    []requiredSetting{{"ip", "the address of a Proxmox host", false}, {"username", "the Proxmox user, such as fence@pve", false}},
		defaults: map[string]string{"pve_node_auto": "1", "vmtype": "qemu"},
		advice:   certificateAdvice,
	},
	{
		Name: "vmware", agent: "fence_vmware_rest", packages: "fence-agents", logsIn: true, listsMachines: true,
		needs:    []requiredSetting{{"ip", "the address of vCenter", false}, {"username", "the vCenter user, such as fence@vsphere.local", false}},
		defaults: map[string]string{"ssl": "1", "ipport": "443"},
		advice:   certificateAdvice,
	},
	{
		Name: "libvirt", agent: "fence_virsh", packages: "fence-agents openssh-client", logsIn: true, listsMachines: true, avoidsTarget: true,
		needs:  []requiredSetting{{"ip", "the address of the virtual machine's host", true}, {"username", "the ssh user that may run virsh there", false}},
		advice: "check ip, username, and the password or identity_file; a user other than root may need use_sudo=1",
	},
	{
		Name: "sbd", agent: resources.FenceSBD, packages: "fence-agents sbd", sharedID: "fence-sbd", setupOnly: []string{"disks", "timeout"}, prepare: (*Plan).prepareSBD,
		needs: []requiredSetting{{"disks", "one or three blank shared disks, separated by commas", false}},
		meta:  "failure-timeout=60s", // failures may expire, because sbd has no account that retries could lock
	},
	{
		Name: "witness", setupOnly: []string{"watchdog"}, prepare: (*Plan).prepareWatchdogs,
		defaults: map[string]string{"watchdog": "/dev/watchdog"},
	},
}

// Names returns the names of all Kinds.
func Names() (names []string) {
	for _, k := range Kinds {
		names = append(names, k.Name)
	}
	return names
}

// Find looks a kind up by its name.
func Find(name string) (Kind, error) {
	for _, k := range Kinds {
		if k.Name == name {
			return k, nil
		}
	}
	return Kind{}, exit.Errorf(exit.Usage, "%q is not a kind of fencing; use one of %s", name, strings.Join(Names(), ", "))
}
