package haresources

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// This file translates one resource of haresources. The result must run the program that Heartbeat ran, so the init script mysql
// becomes service:mysql: an OCF agent of that name has other defaults, such as another data directory.

// resource is a primitive that is yet to be defined.
type resource struct {
	id, agent string
	params    []importer.Setting
	times     opTimes
	defined   bool // it is in the configuration already
}

// opTimes has the monitor's interval and the timeouts of a resource. No timeout is below what the agent recommends.
type opTimes struct {
	interval, monitor string
	startStop         string // the timeout of start and stop; "" for the default
}

var (
	virtualIP   = opTimes{"5s", "20s", ""}
	quickOps    = opTimes{"30s", "60s", ""}
	slowOps     = opTimes{"30s", "100s", "120s"}
	fenceDevice = opTimes{"60s", "60s", "60s"}
)

func (r *resource) set(name, value string) {
	if value != "" {
		r.params = append(r.params, importer.Setting{Name: name, Value: value})
	}
}

func (r *resource) object() importer.Object {
	words := []string{r.agent}
	if len(r.params) > 0 {
		words = slices.Concat(words, []string{importer.Break, "params"}, importer.Words(r.params))
	}
	if r.times.startStop != "" {
		words = append(words, importer.Break, "op start interval=0 timeout="+r.times.startStop, importer.Break, "op stop interval=0 timeout="+r.times.startStop)
	}
	words = append(words, importer.Break, "op monitor", "interval="+r.times.interval, "timeout="+r.times.monitor)
	return importer.Object{Kind: "primitive", ID: r.id, Words: words}
}

// wrappers are the scripts that Heartbeat shipped in resource.d. Each stands for the agent of the same name,
// and takes these parameters in this order. Any other name is an init script, or the owner's own.
var wrappers = map[string]struct {
	names string
	times opTimes
}{
	"apache":       {"configfile httpd port statusurl", slowOps},
	"AudibleAlarm": {"nodelist", quickOps},
	"db2":          {"instance admin", slowOps},
	"Delay":        {"startdelay stopdelay mondelay", slowOps},
	"Filesystem":   {"device directory fstype options", slowOps},
	"ICP":          {"driveid device", slowOps},
	"ids":          {"informixdir informixserver onconfig dbname sqltestquery", slowOps},
	"IPsrcaddr":    {"ipaddress", quickOps},
	"IPv6addr":     {"ipv6addr cidr_netmask nic", quickOps},
	"LinuxSCSI":    {"scsi", quickOps},
	"LVM":          {"volgrpname", slowOps},
	"MailTo":       {"email subject", quickOps},
	"portblock":    {"protocol portno action", quickOps},
	"Raid1":        {"raidconf raiddev", slowOps},
	"SendArp":      {"ip nic", quickOps},
	"ServeRAID":    {"serveraid mergegroup", slowOps},
	"WAS":          {"config port", opTimes{"30s", "100s", "300s"}},
	"WinPopup":     {"hostfile", slowOps},
	"Xinetd":       {"service", quickOps},
}

const serviceClass = "service:"

// translate converts a script and its arguments to a primitive. The caller sets the ID, except for an IP address.
func translate(kind string, args []string) (resource, error) {
	_, shipped := wrappers[kind]
	switch {
	case isAddress(kind) && len(args) == 0:
		return address("IPaddr", kind)
	case kind == "IPaddr" || kind == "IPaddr2":
		return address(kind, strings.Join(args, "::"))
	case shipped:
		return wrapped(kind, args)
	case kind != importer.SanitizeID(kind):
		return resource{}, fmt.Errorf("%q is not the name of a script", kind)
	case len(args) > 0:
		return resource{}, fmt.Errorf("%q takes arguments, and is none of Heartbeat's own scripts: replace it with an OCF agent, or call it from a systemd unit", kind)
	}
	return resource{agent: serviceClass + kind, times: slowOps}, nil
}

// wrapped translates one of the wrappers, by giving its positional arguments the names of the agent's parameters.
func wrapped(kind string, args []string) (resource, error) {
	r := resource{agent: "ocf:heartbeat:" + kind, times: wrappers[kind].times}
	switch {
	case kind == "SendArp" && len(args) == 1: // the argument is IP/…/NIC
		args = strings.Split(args[0], "/")
		args = []string{args[0], args[len(args)-1]}
	case kind == "IPv6addr":
		args = strings.Split(strings.Join(args, "::"), "/")
	case kind == "Delay" && (len(args) == 1 || len(args) == 2): // today's agent would take 30 s for each delay that is left out
		args = []string{args[0], args[len(args)-1], "0"}
	case kind == "Raid1" && len(args) < 2:
		return r, fmt.Errorf("the script Raid1 has no device: specify one, as in Raid1::/etc/mdadm.conf::/dev/md0")
	}
	names := strings.Fields(wrappers[kind].names)
	for i, value := range args {
		if i == len(names)-1 { // the last name takes the rest
			r.set(names[i], strings.Join(args[i:], " "))
			break
		}
		r.set(names[i], value)
	}
	return r, nil
}

func isAddress(s string) bool {
	head, _, _ := strings.Cut(s, "/")
	_, err := netip.ParseAddr(head)
	return err == nil
}

// address converts ADDRESS[/LENGTH[/NIC][/BROADCAST]] to a primitive. The parts are recognised by their form, and the
// first one that is a valid netmask counts as the length.
func address(kind, spec string) (resource, error) {
	parts := strings.Split(spec, "/")
	ip, err := netip.ParseAddr(parts[0])
	if err != nil {
		return resource{}, fmt.Errorf("%s: %q is not an address", kind, parts[0])
	}
	id := importer.SanitizeID(kind + "_" + strings.NewReplacer(".", "_", ":", "_").Replace(ip.String()))
	r := resource{id: id, agent: "ocf:systole:IPaddr2", times: virtualIP}
	r.set("ip", ip.String())
	hasNetmask, hasDevice := false, false
	for _, part := range parts[1:] {
		if n, err := importer.PrefixLength(part, ip); err == nil && !hasNetmask {
			r.set("cidr_netmask", strconv.Itoa(n))
			hasNetmask = true
		} else if _, err := netip.ParseAddr(part); err == nil {
			r.set("broadcast", part)
		} else if part != "" {
			nic, label, _ := strings.Cut(part, ":")
			r.set("nic", nic)
			r.set("iflabel", label)
			hasDevice = true
		}
	}
	if hasDevice {
		r.set("link_up", "true") // Heartbeat's script also brought the interface up
	}
	return r, nil
}

const noDRBDName = "drbddisk is missing the DRBD resource name"

// defineDRBD adds what replaces drbddisk, and returns the id of its promotable clone.
func defineDRBD(c *importer.Config, id, disk string) string {
	id = c.Define(importer.Object{Kind: "primitive", ID: id, Words: []string{"ocf:linbit:drbd",
		importer.Break, "params", importer.Set("drbd_resource", disk),
		importer.Break, "op start interval=0 timeout=240s", importer.Break, "op stop interval=0 timeout=100s",
		importer.Break, "op promote interval=0 timeout=90s", importer.Break, "op demote interval=0 timeout=90s", importer.Break, "op notify interval=0 timeout=90s",
		importer.Break, "op monitor role=Promoted interval=20s timeout=20s", importer.Break, "op monitor role=Unpromoted interval=30s timeout=20s"}})
	return c.Define(importer.Object{Kind: "clone", ID: "ms_" + id, Words: []string{id,
		"meta", "promotable=true", "notify=true", "clone-max=2", "clone-node-max=1", "promoted-max=1"}})
}
