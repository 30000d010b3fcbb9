package gate

import (
	"errors"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"

	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "gate", Version: "1.0", API: "1.0",
	Short: "Turns new clients away while this node cannot reach a server that it needs",
	Long: "Tests the connection to some servers twice a second. After three failures in a row, this node ignores " +
		"new connections to its own ports, so that a load balancer's health check fails and clients go elsewhere. " +
		"The first success ends that. Open connections go on, and nothing is restarted. The monitor reports a " +
		"warning that names the server and its port. The gate needs Linux 5.6, but no firewall, " +
		"and keeps working without the cluster.",
	Parameters: []resources.Parameter{
		{Name: "ports", Type: resources.ParamString, Required: true, Short: "Ports to close",
			Long: "TCP ports of this node, separated by spaces. They stay open at the loopback addresses, where " +
				"the monitors of their servers must ask. A port on which nothing listens is skipped."},
		{Name: "servers", Type: resources.ParamString, Short: "Servers that this node needs",
			Long: "ADDRESS:PORT, separated by spaces. The test does not complete the TCP handshake, " +
				"so the servers log nothing."},
		{Name: "mount", Type: resources.ParamString, Short: "NFS mount that this node needs",
			Long: "While an NFS file system is mounted on this directory, its server is tested too."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "5s"},
	},
}

type config struct {
	Ports   []uint16
	Servers []netip.AddrPort
	Mount   string
	// Notice is the file that exists while the gate is closed, and says why.
	Notice string
}

func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	var c config
	var errs []error
	for word := range strings.FieldsSeq(v.String("ports")) {
		port, err := strconv.ParseUint(word, 10, 16)
		if err != nil || port == 0 {
			errs = append(errs, Metadata.Wrong("ports", "%q is not a TCP port", word))
		}
		c.Ports = append(c.Ports, uint16(port))
	}
	if c.Ports == nil {
		errs = append(errs, Metadata.Wrong("ports", "no port is listed"))
	}
	for word := range strings.FieldsSeq(v.String("servers")) {
		server, err := netip.ParseAddrPort(word)
		if err != nil || server.Port() == 0 {
			errs = append(errs, Metadata.Wrong("servers", "%q is not ADDRESS:PORT", word))
		}
		c.Servers = append(c.Servers, server)
	}
	switch dir := v.String("mount"); {
	case filepath.IsAbs(dir):
		c.Mount = filepath.Clean(dir)
	case dir != "":
		errs = append(errs, Metadata.Wrong("mount", "%q is not an absolute path", dir))
	case c.Servers == nil:
		errs = append(errs, Metadata.Wrong("servers", "there is nothing to test; set servers or mount"))
	}
	return c, errors.Join(errs...)
}
