package ipvs

import (
	"strings"

	"systole/agents/ipvs/config"
	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "ipvs", Version: "1.0", API: "1.1",
	Short: "IPVS director with health checks",
	Long: "Manages virtual services in the kernel's IPVS table. The agent checks the real servers, sets their weights, and drains or removes them as needed. " +
		"If another program changes or deletes one of the agent's virtual services, the agent undoes the change. Virtual services that the agent did not create are left alone.\n\n" +
		"In a promotable clone, the promoted instance forwards traffic. If sync_interface is set, the other instances keep a copy of the promoted instance's connection table. Colocate the " +
		"virtual IP with the promoted instance. You can also run the agent as a plain resource, placed before the virtual IP in a group. In that case, the node that runs the resource forwards traffic.\n\n" + manual(),
	Parameters: []resources.Parameter{
		{Name: "services", Type: resources.ParamString, Unique: true, Reloadable: true, Short: "Virtual services", Long: "The configuration statements (see the agent's description), separated by newlines or semicolons. Set either this parameter or the config parameter. If neither is set, the agent creates no virtual services and only synchronises the connection table."},
		{Name: "config", Type: resources.ParamString, Unique: true, Reloadable: true, Short: "File with the virtual services", Long: "The file must be the same on every director. It is read again when the resource is reloaded or you run `crm lvs reload`."},
		{Name: "check_defaults", Type: resources.ParamString, Reloadable: true, Short: "Default check options", Long: "Default options for all health checks, for example \"interval=1s timeout=1s rise=1 fall=3\". An option set on an individual check overrides the default."},
		{Name: "sorry", Type: resources.ParamString, Reloadable: true, Short: "Sorry server", Long: "Address of the default sorry (fallback) server, with or without a port. This server receives the traffic of any service that has too few healthy real servers (see the quorum option) and no sorry server of its own."},
		{Name: "sync_interface", Type: resources.ParamString, Reloadable: true, Short: "Interface for connection synchronisation", Long: "The interface over which the active director copies its connection table to the standby director, so that connections survive a failover. If this parameter is not set, connections are lost in a failover."},
		{Name: "sync_id", Type: resources.ParamInteger, Default: "0", Reloadable: true, Short: "Synchronisation ID", Long: "A number from 0 to 255. Each pair of directors on a network needs its own ID. A standby director with ID 0 accepts synchronisation messages from any active director."},
		{Name: "sync_group", Type: resources.ParamString, Reloadable: true, Short: "Multicast group for synchronisation", Long: "An IPv4 or IPv6 multicast address. If not set, the kernel uses 224.0.0.81."},
		{Name: "sync_maxlen", Type: resources.ParamInteger, Reloadable: true, Short: "Largest synchronisation message", Long: "The maximum payload of a synchronisation message, in bytes. The default is the largest size that the interface's MTU allows."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "promote", Timeout: "20s"},
		{Name: "demote", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0", Role: "Unpromoted"},
		{Name: "monitor", Timeout: "20s", Interval: "9s", Depth: "0", Role: "Promoted"},
		{Name: "reload", Timeout: "20s"},
		{Name: "reload-agent", Timeout: "20s"},
		{Name: "validate-all", Timeout: "5s"},
		{Name: "meta-data", Timeout: "5s"},
	},
}

// manual returns the reference of the configuration's text, made from the table the parser uses.
func manual() string {
	var b strings.Builder
	b.WriteString(`Define the virtual services with statements, which go into the services parameter or into a file named by the config parameter. Write one statement per line, or separate statements with semicolons. Words are separated by spaces, and "#" begins a comment. Put quotes around a value that contains a space, ";" or "#". The statements are:

virtual tcp|udp|sctp ADDRESS:PORT [options]
virtual fwmark NUMBER [options]
  check KIND [options]            checks the real servers listed after it; if there are several checks, all must pass
  real ADDRESS[:PORT] [options]   a real server of the service
    check KIND [options]          overrides the checks for this server
  sorry ADDRESS[:PORT] [options]  fallback server, used when too few real servers are healthy (see the quorum option)
timeouts [tcp=TIME] [tcpfin=TIME] [udp=TIME]
sysctl net.NAME=VALUE …

For example, this service has two real servers and checks both over HTTP:

virtual tcp 192.0.2.10:80 scheduler=wrr forward=dr persistent=50
  check http path=/health
  real 10.0.0.11:80 weight=2 node=web-1
  real 10.0.0.12:80 node=web-2

The real servers of a TCP service default to "check tcp". The real servers of other services need an explicit check; use "check none" to disable checking.
`)
	line := ""
	for _, o := range config.Options() {
		if o.Line != line {
			line = o.Line
			b.WriteString("\nOptions of the " + line + " statement:\n")
		}
		b.WriteString("  " + o.Name + ": " + o.Short + "\n")
	}
	return b.String()
}
