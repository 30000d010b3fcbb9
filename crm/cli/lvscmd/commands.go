package lvscmd

import "systole/crm/cli/shell"

// Commands returns the subcommands of crm lvs.
func Commands() []*shell.Command {
	return []*shell.Command{
		{Name: "list", Args: "[-n] [--stats|--rate|-c|--timeout|--daemon|--thresholds] [-o json]", Short: "List this node's IPVS table, connections or timeouts", Flags: lvsListFlags, Shows: shell.ShowsSeparately(lvsList, lvsTable),
			Long: "The output has the same format as ipvsadm's. Names are resolved unless -n is given.", Example: "crm lvs list -n\ncrm lvs list -n -c\ncrm lvs list -o json"},
		{Name: "save", Args: "[-n]", Short: "Print this node's IPVS table in the format that crm lvs restore reads", Flags: numericFlag, Harmless: true, Run: lvsSave, Example: "crm lvs save -n > table"},
		{Name: "restore", Args: "[FILE]", Short: "Load a saved IPVS table from a file or standard input", Max: 1, Run: lvsRestore, Long: "If the loaded table changes a virtual service that one of the cluster's directors manages, that director reverts the change."},
		{Name: "zero", Args: "[tcp|udp|sctp|fwmark SERVICE]", Short: "Reset the counters of this node's IPVS table", Max: 2, Run: lvsZero, Complete: shell.Words("tcp", "udp", "sctp", "fwmark"), Example: "crm lvs zero\ncrm lvs zero tcp 192.0.2.10:80"},
		{Name: "status", Args: "[RESOURCE] [-o json]", Short: "Show the state of each director's real servers, and why they are in that state", Max: 1, Shows: shell.Shows(lvsStatus, printDirectors), Complete: shell.Resources,
			Long: "Directors on this node are listed first. If you specify RESOURCE, only that director is queried, and only on this node. Such a query requires root, and works even if systoled is not running.", Example: "crm lvs status\ncrm lvs status -o json"},
		{Name: "nodes", Args: "[-o json]", Short: "Show each node's weight or drain state, and why it was set", Shows: shell.Shows(lvsNodes, printWeights)},
		{Name: "drain", Args: "NODE… [reboot|forever]", Short: "Drain nodes: directors send them no new connections", Min: 1, Max: -1, Changes: true, Run: lvsDrain, Complete: shell.Nodes,
			Long: "Existing connections continue. The node stays drained, even across reboots, until you run crm lvs undrain. With the keyword reboot, it stays drained only until its next reboot.", Example: "crm lvs drain web-1"},
		{Name: "undrain", Args: "NODE…", Short: "Let directors send new connections to drained nodes again", Min: 1, Max: -1, Changes: true, Run: lvsUndrain, Complete: shell.Nodes},
		{Name: "weight", Args: "NODE NUMBER|-", Short: "Override a node's weight; a weight of \"-\" restores the configured weight", Min: 2, Max: 2, Raw: true, Changes: true, Run: lvsWeight, Complete: shell.Nodes, Example: "crm lvs weight web-1 50\ncrm lvs weight web-1 -"},
		{Name: "doctor", Args: "[--local [--questions FILE]] [-o json]", Short: "Diagnose load balancing problems on all nodes", Flags: lvsDoctorFlags, Shows: doctorShows(),
			Long: "The command checks the addresses, settings, routes and kernel modules of every node. It also checks which hosts on each node's networks answer for the virtual IPs, and connects to the virtual services from nodes that can act as clients. It tests whether a firewall keeps FINs, replies or the connection table from a director. " +
				"The expected setup is read from the IPVS tables of the active directors. Nothing is changed. The exit status is 0 if no problem is found, and 113 otherwise.",
			Example: "crm lvs doctor\ncrm lvs doctor -o json"},
		{Name: "feed", Internal: true, Short: "Print the node weights, and print them again after every change (used by directors)", Harmless: true, Run: lvsFeed,
			Long: "Each update is a list of lines of the form NODE WEIGHT, followed by an empty line. WEIGHT is a number, the word \"drain\", or \"-\" for the configured weight."},
		{Name: "tell", Internal: true, Args: "RESOURCE", Min: 1, Max: 1, Short: "Pass changes in real server state to the cluster's alerts (used by directors)", Run: lvsNotify,
			Long:    "Reads one JSON object per line from standard input, with the keys time, service, server (omitted for a quorum change), up and reason.",
			Example: `echo '{"time": "2026-01-31T12:00:00Z", "service": "tcp 192.0.2.10:80", "server": "10.0.0.11:80", "up": false}' | crm lvs tell director`},
	}
}
