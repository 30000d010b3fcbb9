package ipvsadm

import "strings"

// verb is the command of an ipvsadm call, such as add-service. Each call has exactly one.
type verb string

// The commands, by their long options.
const (
	addService    verb = "add-service"
	editService   verb = "edit-service"
	deleteService verb = "delete-service"
	clearTable    verb = "clear"
	restore       verb = "restore"
	save          verb = "save"
	addServer     verb = "add-server"
	editServer    verb = "edit-server"
	deleteServer  verb = "delete-server"
	list          verb = "list"
	zero          verb = "zero"
	setTimeouts   verb = "set"
	startDaemon   verb = "start-daemon"
	stopDaemon    verb = "stop-daemon"
	help          verb = "help"
	version       verb = "version"
)

// argument says whether an option takes a value.
type argument uint8

const (
	noValue argument = iota
	requiredValue
	optionalValue // the next word, unless it begins with a dash
)

// option is a command-line option. short is 0 if it has only a long form.
type option struct {
	long  string
	short byte
	takes argument
	verb  verb // the command that the option selects; "" for an ordinary option
	// with lists the commands that accept the option.
	with []verb
	help string
}

var (
	services = []verb{addService, editService}
	servers  = []verb{addServer, editServer}
	starting = []verb{startDaemon}
	keyed    = []verb{addService, editService, deleteService, addServer, editServer, deleteServer, list, zero} // the commands that take a virtual service
)

// options lists all options of ipvsadm 1.31, in the order of the help.
var options = []option{
	{long: "add-service", short: 'A', verb: addService, help: "add a virtual service"},
	{long: "edit-service", short: 'E', verb: editService, help: "change a virtual service"},
	{long: "delete-service", short: 'D', verb: deleteService, help: "delete a virtual service and its real servers"},
	{long: "clear", short: 'C', verb: clearTable, help: "clear the whole table, including entries created by other programs"},
	{long: "restore", short: 'R', verb: restore, help: "read commands from standard input, one per line"},
	{long: "save", short: 'S', verb: save, help: "print the table as commands for -R"},
	{long: "add-server", short: 'a', verb: addServer, help: "add a real server to a virtual service"},
	{long: "edit-server", short: 'e', verb: editServer, help: "change a real server"},
	{long: "delete-server", short: 'd', verb: deleteServer, help: "delete a real server"},
	{long: "list", short: 'L', verb: list, help: "print the table, or one virtual service (also -l; the default)"},
	{long: "list", short: 'l', verb: list},
	{long: "zero", short: 'Z', verb: zero, help: "reset the counters of one virtual service, or of all virtual services"},
	{long: "set", verb: setTimeouts, help: "set the timeouts in seconds: TCP, TCP after FIN, UDP; 0 leaves a timeout unchanged"},
	{long: "start-daemon", takes: requiredValue, verb: startDaemon, help: "start a sync daemon: master or backup"},
	{long: "stop-daemon", takes: requiredValue, verb: stopDaemon, help: "stop a sync daemon"},
	{long: "help", short: 'h', verb: help, help: "print this help"},
	{long: "version", short: 'v', verb: version, help: "print the version"},

	{long: "tcp-service", short: 't', takes: requiredValue, with: keyed, help: "TCP virtual service, as ADDRESS:PORT"},
	{long: "udp-service", short: 'u', takes: requiredValue, with: keyed, help: "UDP virtual service, as ADDRESS:PORT"},
	{long: "sctp-service", takes: requiredValue, with: keyed, help: "SCTP virtual service, as ADDRESS:PORT"},
	{long: "fwmark-service", short: 'f', takes: requiredValue, with: keyed, help: "virtual service for packets with this firewall mark"},
	{long: "ipv6", short: '6', with: keyed, help: "the firewall mark applies to IPv6 packets"},
	{long: "scheduler", short: 's', takes: requiredValue, with: services, help: "scheduling algorithm (default wlc)"},
	{long: "persistent", short: 'p', takes: optionalValue, with: services, help: "keep sending a client's connections to the same server for this many seconds (default 360)"},
	{long: "netmask", short: 'M', takes: requiredValue, with: services, help: "treat clients in the same network as one client; the value is a netmask, or a prefix length for IPv6"},
	{long: "pe", takes: requiredValue, with: services, help: "persistence engine (sip)"},
	{long: "ops", short: 'o', with: services, help: "schedule each packet separately (UDP)"},
	{long: "sched-flags", short: 'b', takes: requiredValue, with: services, help: "comma-separated scheduler flags"},
	{long: "real-server", short: 'r', takes: requiredValue, with: []verb{addServer, editServer, deleteServer}, help: "the real server ADDRESS[:PORT]"},
	{long: "gatewaying", short: 'g', with: servers, help: "direct routing (the default)"},
	{long: "ipip", short: 'i', with: servers, help: "forward through a tunnel"},
	{long: "masquerading", short: 'm', with: servers, help: "NAT"},
	{long: "tun-type", takes: requiredValue, with: servers, help: "ipip, gue or gre"},
	{long: "tun-port", takes: requiredValue, with: servers, help: "port of a gue tunnel"},
	{long: "tun-nocsum", with: servers, help: "tunnel without checksums"},
	{long: "tun-csum", with: servers, help: "tunnel with checksums"},
	{long: "tun-remcsum", with: servers, help: "gue tunnel with remote checksum"},
	{long: "weight", short: 'w', takes: requiredValue, with: servers, help: "weight of the server (default 1); 0 means no new connections"},
	{long: "u-threshold", short: 'x', takes: requiredValue, with: servers, help: "upper threshold: above this many connections, the server gets no new connections"},
	{long: "l-threshold", short: 'y', takes: requiredValue, with: servers, help: "lower threshold: below this many connections, the server gets new connections again"},
	{long: "connection", short: 'c', with: []verb{list}, help: "list connections"},
	{long: "timeout", with: []verb{list}, help: "list the timeouts"},
	{long: "daemon", with: []verb{list}, help: "list the sync daemons"},
	{long: "stats", with: []verb{list}, help: "list counters"},
	{long: "rate", with: []verb{list}, help: "list rates"},
	{long: "exact", with: []verb{list}, help: "print large numbers in full"},
	{long: "thresholds", with: []verb{list}, help: "list thresholds"},
	{long: "persistent-conn", with: []verb{list}, help: "list persistent connection counts"},
	{long: "tun-info", with: []verb{list}, help: "list tunnels"},
	{long: "nosort", with: []verb{list}, help: "list in the kernel's order, without sorting"},
	{long: "sort", with: []verb{list}, help: "sort the list (the default)"},
	{long: "numeric", short: 'n', with: []verb{list, save}, help: "print addresses and ports as numbers instead of names"},
	{long: "syncid", takes: requiredValue, with: starting, help: "sync ID shared by a group of directors, 0 to 255 (default 0: all)"},
	{long: "sync-maxlen", takes: requiredValue, with: starting, help: "maximum length of a sync message"},
	{long: "mcast-interface", takes: requiredValue, with: starting, help: "interface for the sync daemon (default eth0)"},
	{long: "mcast-group", takes: requiredValue, with: starting, help: "multicast group for sync messages"},
	{long: "mcast-port", takes: requiredValue, with: starting, help: "UDP port for sync messages"},
	{long: "mcast-ttl", takes: requiredValue, with: starting, help: "TTL of sync messages"},
}

// aliases are other spellings of long options.
var aliases = map[string]string{"gateway": "gatewaying", "masq": "masquerading", "connections": "connection"}

// byLong and byShort find an option, nil for none.
func byLong(name string) *option {
	if a := aliases[name]; a != "" {
		name = a
	}
	for i := range options {
		if options[i].long == name {
			return &options[i]
		}
	}
	return nil
}

func byShort(c byte) *option {
	for i := range options {
		if options[i].short == c && c != 0 {
			return &options[i]
		}
	}
	return nil
}

// usage is the help, made from the options.
func usage() string {
	var b strings.Builder
	b.WriteString(`ipvsadm - manage the kernel's table of virtual services and real servers

Usage:
  ipvsadm -A|-E SERVICE [-s SCHEDULER] [-p [SECONDS]] [-M MASK] [--pe ENGINE] [-o] [-b FLAGS]
  ipvsadm -D SERVICE
  ipvsadm -a|-e SERVICE -r SERVER [-g|-i|-m] [-w WEIGHT] [-x UPPER] [-y LOWER] [TUNNEL OPTIONS]
  ipvsadm -d SERVICE -r SERVER
  ipvsadm [-L|-l] [SERVICE] [-n] [-c|--stats|--rate|--timeout|--daemon|--thresholds|--persistent-conn|--tun-info]
  ipvsadm -S [-n] | -R | -C | -Z [SERVICE]
  ipvsadm --set TCP TCPFIN UDP
  ipvsadm --start-daemon|--stop-daemon master|backup [SYNC OPTIONS]
SERVICE is -t|-u|--sctp-service ADDRESS:PORT or -f MARK [-6].
The TUNNEL OPTIONS begin with --tun-. The SYNC OPTIONS are --syncid, --sync-maxlen and those that begin with --mcast-.

Options:
`)
	for _, o := range options {
		if o.help == "" {
			continue
		}
		short := "    "
		if o.short != 0 {
			short = "-" + string(o.short) + ", "
		}
		value := map[argument]string{requiredValue: " X", optionalValue: " [X]"}[o.takes]
		b.WriteString("  " + short + pad("--"+o.long+value, 24) + o.help + "\n")
	}
	return b.String()
}

func pad(s string, n int) string { return s + strings.Repeat(" ", max(1, n-len(s))) }
