package ipvsadm

import "slices"

type option struct {
	long, short string
	verb        bool   // it is a command, such as -A
	values      int    // the number of values that follow the option
	fallback    string // the default of an optional value
}

// options lists ipvsadm's commands and options. The default of -p is the one that ipvsadm uses, although its manual says 300.
var options = []option{
	{long: "add-service", short: "-A", verb: true},
	{long: "edit-service", short: "-E", verb: true},
	{long: "delete-service", short: "-D", verb: true},
	{long: "add-server", short: "-a", verb: true},
	{long: "edit-server", short: "-e", verb: true},
	{long: "delete-server", short: "-d", verb: true},
	{long: "clear", short: "-C", verb: true},
	{long: "restore", short: "-R", verb: true},
	{long: "save", short: "-S", verb: true},
	{long: "zero", short: "-Z", verb: true},
	{long: "list", short: "-L", verb: true},
	{long: "list", short: "-l", verb: true},
	{long: "help", short: "-h", verb: true},
	{long: "set", verb: true, values: 3},
	{long: "start-daemon", verb: true, values: 1},
	{long: "stop-daemon", verb: true, values: 1},

	{long: "tcp-service", short: "-t", values: 1},
	{long: "udp-service", short: "-u", values: 1},
	{long: "sctp-service", values: 1},
	{long: "fwmark-service", short: "-f", values: 1},
	{long: "ipv6", short: "-6"},
	{long: "scheduler", short: "-s", values: 1},
	{long: "sched-flags", short: "-b", values: 1},
	{long: "persistent", short: "-p", values: 1, fallback: "360"},
	{long: "netmask", short: "-M", values: 1},
	{long: "pe", values: 1},
	{long: "ops", short: "-o"},
	{long: "ops", short: "ops"}, // ipvsadm 1.26 saves this option without dashes
	{long: "real-server", short: "-r", values: 1},
	{long: "weight", short: "-w", values: 1},
	{long: "u-threshold", short: "-x", values: 1},
	{long: "l-threshold", short: "-y", values: 1},
	{long: "gatewaying", short: "-g"},
	{long: "ipip", short: "-i"},
	{long: "masquerading", short: "-m"},
	{long: "tun-type", values: 1},
	{long: "tun-port", values: 1},
	{long: "tun-nocsum"},
	{long: "tun-csum"},
	{long: "tun-remcsum"},
	{long: "mcast-interface", values: 1},
	{long: "syncid", values: 1},
	{long: "sync-maxlen", values: 1},
	{long: "mcast-group", values: 1},
	{long: "mcast-port", values: 1},
	{long: "mcast-ttl", values: 1},
	{long: "numeric", short: "-n"},
	{long: "connection", short: "-c"},

	// These exist only in the ipvsadm for kernels with the FULLNAT patch. There, -b on a server means --fullnat (see parse).
	{long: "add-laddr", short: "-P", verb: true},
	{long: "del-laddr", short: "-Q", verb: true},
	{long: "laddr", short: "-z", values: 1},
	{long: "fullnat"},
}

var checksums = []string{"tun-nocsum", "tun-csum", "tun-remcsum"}

func find(word string) (option, bool) {
	i := slices.IndexFunc(options, func(o option) bool { return word == o.short || word == "--"+o.long })
	if i < 0 {
		return option{}, false
	}
	return options[i], true
}
