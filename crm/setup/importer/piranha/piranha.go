// Package piranha imports lvs.cf, the file of Red Hat's Piranha load balancer and failover suite. Its virtual
// servers become one IPVS director, and its failover services become resources. Either way, everything is in one group
// with the addresses, because Piranha moved it all together.
//
// The meaning of the keys is taken from Red Hat's manuals.
package piranha

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"systole/crm/setup/importer"
)

type Source struct {
	File importer.File
	// Primary and Backup are the node names of the two machines, or "" if the user gave none. lvs.cf has only their addresses.
	Primary, Backup string
	// Names finds the addresses of names in the file.
	Names importer.Resolver
}

// Is reports whether a text is an lvs.cf.
func Is(text string) bool {
	ownKey := regexp.MustCompile(`(?m)^\s*(serial_no|primary|service|network)\s*=`)
	ownBlock := regexp.MustCompile(`(?m)^\s*(virtual|failover)\s+[^\s={][^={\n]*\s*\{`)
	return ownKey.MatchString(text) && ownBlock.MatchString(text)
}

func Import(src Source) importer.Result {
	t := &translator{src: src, report: &importer.Report{Names: src.Names}, held: map[netip.Addr]importer.Place{}}
	var err error
	t.top, err = parse(t.report.AddFile(src.File, "#"), t.report)
	mode := t.top.values["service"]
	t.report.Taken(mode.at)
	switch mode.text {
	case "", "lvs":
		t.importLVS()
	case "fos":
		t.importFOS()
	default:
		t.report.Unsupported(mode.at, "%q is not a service type: use lvs or fos", mode.text)
	}
	t.reportMachineKeys()
	if t.config.Empty() && err == nil {
		err = fmt.Errorf("%s: the file contains no active virtual server or failover service", src.File.Name)
	}
	t.report.Finish()
	return importer.Result{Config: t.config, Report: t.report, Nodes: t.machines(), Err: err}
}

type translator struct {
	src    Source
	top    *block
	report *importer.Report
	config importer.Config

	members []string                      // the IDs of the group's members, in start order
	held    map[netip.Addr]importer.Place // the line that first defined each virtual IP
}

// The stickiness outweighs the preference, because Piranha did not fail back when the primary returned.
const (
	preference = 100
	stickiness = 1000
)

// group defines the group of all members, its constraints and the cluster options, and returns the group's ID.
func (t *translator) group(takeover []importer.Setting, meta ...string) string {
	t.commands()
	id := t.config.Define(importer.Object{Kind: "group", ID: "site", Words: append(append(t.members, "meta", fmt.Sprintf("resource-stickiness=%d", stickiness)), meta...)})
	if t.src.Primary != "" {
		t.config.Define(importer.Object{Kind: "location", ID: id + "-on-" + t.src.Primary, Words: []string{id, fmt.Sprintf("%d:", preference), importer.Quote(t.src.Primary)}})
	}
	t.confine(id)
	t.config.DefineUnfenced(takeover)
	return id
}

// machines returns the nodes that may become active, or nil unless the names of all the file's machines are known.
func (t *translator) machines() []string {
	backup := t.top.values["backup"]
	switch {
	case t.src.Primary == "":
		return nil
	case t.src.Backup != "":
		return []string{t.src.Primary, t.src.Backup}
	case backup.isSet() && t.top.values["backup_active"].text != "0": // there is a backup, but its name is unknown
		return nil
	}
	return []string{t.src.Primary}
}

func (t *translator) confine(rsc string) {
	var others []string
	for _, node := range t.machines() {
		others = append(others, "#uname ne "+importer.Quote(node))
	}
	if others != nil {
		t.config.Define(importer.Object{Kind: "location", ID: rsc + "-place", Words: []string{rsc, "rule", "-inf:", strings.Join(others, " and ")}})
	}
}

// reportMachineKeys reports the keys about the two machines and their heartbeat.
func (t *translator) reportMachineKeys() {
	at := func(key string) importer.Place { return t.top.values[key].at }
	if t.src.Primary != "" {
		t.report.Changed(at("primary"), "this machine becomes node %s, and resources start there by default. As with Piranha, resources do not fail back when a node returns", t.src.Primary)
	}
	if t.src.Backup != "" {
		t.report.Changed(at("backup"), "this machine becomes node %s", t.src.Backup)
		if t.top.values["backup_active"].text == "0" {
			t.report.Changed(at("backup_active"), "this setting is ignored: %s is allowed to become active because you specified it with --backup", t.src.Backup)
		}
	}
	if t.machines() == nil {
		t.report.Changed(cmp.Or(at("primary"), at("backup")), "any node of the cluster can become active; to allow only two nodes to become active, name them with --primary and --backup")
	}
	for _, key := range []string{"primary_private", "backup_private", "heartbeat_port"} {
		t.report.Needless(at(key), "Systole's nodes communicate on port 7737, using the addresses that were specified when they joined the cluster")
	}
	unused := []string{"keepalive"}
	if t.top.values["service"].text != "fos" {
		unused = append(unused, "deadtime")
	}
	for _, key := range unused {
		t.report.Changed(at(key), "this value is not imported: detect-within in systole.conf sets how quickly a dead node is detected (350ms by default)")
	}
	t.report.Needless(at("heartbeat"), "the nodes of a cluster always exchange heartbeats")
	t.report.Needless(at("serial_no"), "the cluster keeps its own version number for the configuration")
	t.report.Needless(at("rsh_command"), "the cluster copies its configuration to all nodes automatically")
	t.report.Needless(at("debug_level"), "Systole logs to the systemd journal")
	t.report.Needless(at("reservation_conflict_action"), "Systole does not use SCSI reservations; a site with a shared disk needs a fence device, stonith-enabled=true and two-node-takeover=fenced")
	t.report.Needless(at("hard_shutdown"), "Systole's director always removes its services from the kernel when it stops")
	t.report.Changed(at("monitor_links"), "with Systole, an address always fails over when the link on its interface goes down")
}

// addAddress adds a virtual IP of the form "192.0.2.1 eth0:1" to the group, unless it is already there.
func (t *translator) addAddress(id string, ip netip.Addr, address, mask value) {
	if first, twice := t.held[ip]; twice {
		t.report.Taken(address.at)
		t.report.Needless(mask.at, "this address is already defined at %s, so the interface and netmask from that definition are used", first)
		return
	}
	t.held[ip] = address.at
	t.report.Taken(address.at)
	words := []string{"ocf:systole:IPaddr2", importer.Break, "params", importer.Set("ip", ip.String())}
	if mask.isSet() {
		if bits, err := importer.PrefixLength(mask.text, ip); err != nil {
			t.report.Unsupported(mask.at, "%v", err)
		} else {
			t.report.Taken(mask.at)
			words = append(words, fmt.Sprintf("cidr_netmask=%d", bits))
		}
	}
	if fields := strings.Fields(address.text); len(fields) > 1 {
		device, label, _ := strings.Cut(fields[1], ":")
		words = append(words, importer.Set("nic", device))
		if label != "" && ip.Is4() {
			words = append(words, importer.Set("iflabel", label))
		}
	}
	t.member(id, append(words, importer.Break, "op monitor", "interval=5s", "timeout=20s")...)
}

func (t *translator) member(id string, words ...string) {
	t.members = append(t.members, t.config.Define(importer.Object{Kind: "primitive", ID: id, Words: words}))
}

// address reads the first word of a value; the device may follow it.
func (t *translator) address(v value) (netip.Addr, error) {
	if !v.isSet() {
		return netip.Addr{}, fmt.Errorf("there is no address: add a line such as address = 192.0.2.10")
	}
	a, hasPort, err := t.report.AddrPort(v.at, strings.Fields(v.text)[0])
	if err == nil && hasPort {
		err = fmt.Errorf("%q includes a port: give only the address here, and put the port on its own line", v.text)
	}
	return a.Addr(), err
}

// commands adds a member that runs active_cmd and inactive_cmd when the group starts and stops.
func (t *translator) commands() {
	var params []string
	for _, c := range []struct{ key, param string }{{"active_cmd", "start"}, {"inactive_cmd", "stop"}} {
		if v := t.top.values[c.key]; v.isSet() && t.program(v) != nil {
			t.report.Changed(v.at, "the command is run on a node whenever the resource group %ss there", c.param)
			params = append(params, importer.Set(c.param, v.text))
		}
	}
	if params != nil {
		t.member("commands", append([]string{"ocf:systole:script", importer.Break, "params"}, params...)...)
	}
}
