package haresources

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"systole/crm/setup/importer"
)

// directives has the report's note for each directive of ha.cf that is not imported.
var directives = map[string]string{
	"keepalive": timingNote, "warntime": timingNote, "initdead": timingNote, "deadping": timingNote,
	"bcast": networkNote, "mcast": networkNote, "mcast6": networkNote, "ucast": networkNote, "ucast6": networkNote, "udpport": networkNote, "serial": networkNote, "baud": networkNote, "hopfudge": networkNote, "msgfmt": networkNote,
	"autojoin":    "nodes join with a token (crm cluster join)",
	"watchdog":    "the watchdog device is not imported: set watchdog in systole.conf on each node",
	"logfile":     loggingNote,
	"debugfile":   loggingNote,
	"logfacility": loggingNote, "use_logd": loggingNote, "debug": loggingNote, "conn_logd_time": loggingNote,
	"apiauth":     "Systole's tools can be used by root and by members of the group haclient; use ACLs for finer-grained permissions",
	"compression": notApplicable, "compression_threshold": notApplicable, "traditional_compression": notApplicable, "realtime": notApplicable, "rtprio": notApplicable,
	"uuidfrom": notApplicable, "coredumps": notApplicable, "hbgenmethod": notApplicable, "crm_daemon_dir": notApplicable, "crmd_spawns_pengine": notApplicable, "quorum": notApplicable, "quorum_server": notApplicable, "memreserve": notApplicable, "cluster": "set the cluster's name with crm cluster init --name",
}

const (
	timingNote    = "this value is not imported: Systole derives its heartbeat timing from the detect-within setting in systole.conf (350ms by default)"
	networkNote   = "Systole's nodes communicate over TCP and UDP port 7737, using the addresses that were specified when they joined the cluster"
	loggingNote   = "Systole logs to the systemd journal"
	notApplicable = "does not apply to Systole"
)

// ignoredWithCIB lists the directives that Heartbeat ignored when it ran with a CIB.
var ignoredWithCIB = []string{"auto_failback", "nice_failback", "stonith", "stonith_host"}

// readHaCf imports ha.cf, Heartbeat's cluster settings, line by line.
func (t *translator) readHaCf(f importer.File) {
	for i, text := range f.Lines() {
		at := importer.Place{File: f.Name, Line: i + 1}
		text, _, _ = strings.Cut(text, "#")
		words := strings.Fields(text)
		if len(words) == 0 {
			t.report.Comment(at)
			continue
		}
		t.directive(at, words)
	}
}

func (t *translator) directive(at importer.Place, words []string) {
	args := words[1:]
	name := strings.ToLower(words[0])
	if t.withCIB && slices.Contains(ignoredWithCIB, name) {
		t.report.Needless(at, "the CIB decides this")
		return
	}
	switch name {
	case "node":
		t.nodes = append(t.nodes, args...)
		t.report.Changed(at, "the import does not add nodes: add each one with crm cluster join, using the name given in this file")
	case "auto_failback", "nice_failback":
		t.failback(at, strings.Join(args, " "), name == "nice_failback")
	case "deadtime":
		t.deadtime(at, strings.Join(args, " "))
	case "crm", "pacemaker":
		if len(args) > 0 && !isOff(args[0]) && !t.withCIB {
			t.report.Unsupported(at, "this line enables the CRM, so Heartbeat did not use haresources; import the old cluster's CIB instead (crm import cib)")
			return
		}
		t.report.Changed(at, "Systole always runs its cluster resource manager (CRM); it cannot be turned off")
	case "ping":
		t.pingNodes(at, args)
	case "ping_group":
		t.pingNodes(at, args[min(1, len(args)):])
	case "respawn":
		t.respawn(at, args)
	case "stonith_host":
		t.stonith(at, t.stonithHost(at, args))
	case "stonith":
		t.stonith(at, t.stonithFile(at, args))
	case "hbaping":
		t.report.Unsupported(at, "Systole does not ping Fibre Channel adapters: use a resource agent to monitor the storage path")
	default:
		note, ok := directives[name]
		if !ok {
			known := []string{"node", "auto_failback", "nice_failback", "deadtime", "crm", "pacemaker", "ping", "ping_group", "respawn", "stonith_host", "stonith", "hbaping"}
			known = slices.AppendSeq(known, maps.Keys(directives))
			t.report.Unsupported(at, "%q is not a directive%s", name, importer.Hint(name, known))
			return
		}
		t.report.Changed(at, "%s", note)
	}
}

// deadtime reads how long Heartbeat waited before it declared a node dead. The value is in seconds, unless it has a unit.
func (t *translator) deadtime(at importer.Place, value string) {
	if _, err := strconv.ParseFloat(value, 64); err == nil {
		value += "s"
	}
	span, err := time.ParseDuration(strings.ToLower(value))
	if err != nil || span < time.Millisecond || span > 24*time.Hour {
		t.report.Unsupported(at, "expected a time, such as deadtime 30 or deadtime 1500ms")
		return
	}
	t.report.Needless(t.deadtimeAt, "a later line overrides this one")
	t.deadAfter, t.deadtimeAt = span, at
}

// stonith records that ha.cf has a fence device, and reports err if its translation has failed.
func (t *translator) stonith(at importer.Place, err error) {
	t.hadStonith = true
	if err != nil {
		t.report.Unsupported(at, "%v", err)
	}
}

func isOff(value string) bool { return containsFold([]string{"off", "no", "n", "false", "0"}, value) }

// failback reads auto_failback, or its older opposite nice_failback.
func (t *translator) failback(at importer.Place, value string, isNiceFailback bool) {
	if !isOff(value) && !containsFold([]string{"on", "yes", "y", "true", "1", "legacy"}, value) {
		t.report.Unsupported(at, "expected on or off")
		return
	}
	t.report.Needless(t.failbackAt, "a later line overrides this one")
	t.noFailback, t.failbackAt = isOff(value) != isNiceFailback, at
}

// pingNodes records hosts for the ping resource. They also go into two-node-tiebreaker, which accepts only IP addresses.
func (t *translator) pingNodes(at importer.Place, hosts []string) {
	t.ping = append(t.ping, hosts...)
	t.report.Changed(at, "these hosts become the tie-breaker: a node that reaches neither them nor its peer takes nothing over")
	if !t.withCIB {
		t.report.Changed(at, "a clone of ocf:pacemaker:ping pings these hosts and maintains the node attribute pingd")
	}
	for _, host := range hosts {
		addr, err := netip.ParseAddr(host)
		if err != nil && t.src.Names != nil {
			addr, err = t.src.Names(host)
		}
		if err != nil {
			t.report.Changed(at, "the host name %s could not be resolved, so you must add the host's IP address to the property two-node-tiebreaker", host)
			continue
		}
		t.tieBreakers = append(t.tieBreakers, addr.String())
	}
}

// respawn imports "respawn USER PROGRAM ARGUMENTS…", if the program is one of Heartbeat's own helpers.
func (t *translator) respawn(at importer.Place, args []string) {
	program := ""
	if len(args) > 1 {
		program = path.Base(args[1])
	}
	switch {
	case program == "ipfail" && t.withCIB:
		t.report.Needless(at, "ipfail had no effect on a cluster with a CIB")
	case program == "ipfail":
		t.ipfail = true
		t.report.Changed(at, "location rules move all resources to the node that can reach the most ping hosts")
	case program == "pingd" && t.withCIB:
		t.pingDaemon(at, args[2:])
	case program == "dopd":
		t.report.Unsupported(at, "dopd needs Heartbeat: in DRBD's configuration, replace drbd-peer-outdater with the handlers drbd-fence-peer and drbd-unfence-peer")
	default:
		t.report.Unsupported(at, "the cluster does not start helper programs; run this program as a systemd unit, with the account of this line as its User=")
	}
}

// pingd holds the options of Heartbeat's ping daemon.
type pingd struct {
	name, dampen string
	weight       int
}

func (t *translator) pingDaemon(at importer.Place, args []string) {
	flags := pflag.NewFlagSet("pingd", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVarP(&t.pingd.name, "attr-name", "a", "pingd", "")
	flags.StringVarP(&t.pingd.dampen, "attr-dampen", "d", "", "")
	flags.IntVarP(&t.pingd.weight, "value-multiplier", "m", 1, "")
	if err := flags.Parse(args); err != nil {
		t.report.Unsupported(at, "only the options -a, -d and -m of pingd are imported: check the parameters of the resource ping-nodes")
	}
	t.report.Changed(at, "a clone of ocf:pacemaker:ping maintains the node attribute %s", t.pingd.name)
}

// These scores emulate ipfail. One more reachable ping node outweighs the stickiness, which a group counts once for
// each member, and the stickiness outweighs the score of the preferred node.
const (
	pingWeight    = 20_000
	ipfailSticky  = 200
	defaultWeight = 100
)

// definePings defines the clone that pings the ping nodes, and the location rules that replace ipfail.
func (t *translator) definePings() {
	if len(t.ping) == 0 {
		t.ipfail = false
		return
	}
	weight := cmp.Or(t.pingd.weight, defaultWeight)
	if t.ipfail {
		weight = pingWeight
	}
	r := resource{id: "pingd", agent: "ocf:pacemaker:ping", times: opTimes{"10s", "60s", "60s"}}
	r.set("host_list", strings.Join(t.ping, " "))
	r.set("multiplier", fmt.Sprint(weight))
	r.set("name", cmp.Or(t.pingd.name, "pingd"))
	r.set("dampen", t.pingd.dampen)
	clone := "connected"
	if t.withCIB { // the CIB may already use the usual IDs
		r.id, clone = "ping-nodes", "ping-nodes-clone"
	}
	id := t.config.Define(r.object())
	t.config.Define(importer.Object{Kind: "clone", ID: clone, Words: []string{id}})
	if !t.ipfail {
		return
	}
	for _, name := range t.lineNames {
		t.config.Define(importer.Object{Kind: "location", ID: "connected_" + name, Words: []string{name, "rule", "pingd:", "defined", "pingd"}})
	}
}
