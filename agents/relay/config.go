package relay

import (
	"errors"
	"net/netip"
	"strings"
	"time"

	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "relay", Version: "1.0", API: "1.0",
	Short: "Passes connections on to another socket",
	Long: "Accepts connections and passes them on unchanged, so that an application finds a remote database at its usual local socket. " +
		"New connections wait while the target fails over, and connections to a dead machine are closed. The relay runs as the user nobody, and does not encrypt.",
	Parameters: []resources.Parameter{
		{Name: "listen", Type: resources.ParamString, Required: true, Short: "Where to accept connections",
			Long: "Paths of Unix sockets or ADDRESS:PORT, separated by spaces. The node need not have an address yet. " +
				"Every local user can connect to a Unix socket. " +
				"A missing directory is created, and removed again when the relay stops."},
		{Name: "to", Type: resources.ParamString, Required: true, Short: "Where to pass them", Long: "One target for each entry of listen, in the same order and form."},
		{Name: "allow", Type: resources.ParamString, Short: "Clients to admit",
			Long: "IP addresses, separated by spaces. Connections from other addresses are closed, except for loopback addresses."},
		{Name: "wait", Type: resources.ParamTime, Default: "30s", Short: "How long a new connection waits", Long: "The connection is closed if its target accepts none for this long."},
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
	Listen, To []endpoint
	Allow      []netip.Addr
	Wait       time.Duration
}

func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	listen, err1 := endpoints(v, "listen")
	to, err2 := endpoints(v, "to")
	if err := errors.Join(err1, err2); err != nil {
		return config{}, err
	}
	if len(to) != len(listen) || to == nil {
		return config{}, Metadata.Wrong("to", "there are %d targets for the %d entries of listen; give one for each", len(to), len(listen))
	}
	c := config{Listen: listen, To: to, Wait: v.Duration("wait")}
	for word := range strings.FieldsSeq(v.String("allow")) {
		address, err := netip.ParseAddr(word)
		if err != nil {
			return config{}, Metadata.Wrong("allow", "%q is not an IP address", word)
		}
		c.Allow = append(c.Allow, address)
	}
	return c, nil
}

func endpoints(v resources.Values, name string) (all []endpoint, err error) {
	for word := range strings.FieldsSeq(v.String(name)) {
		if _, err := netip.ParseAddrPort(word); err != nil && !endpoint(word).isFile() {
			return nil, Metadata.Wrong(name, "%q is neither an absolute path nor ADDRESS:PORT", word)
		}
		all = append(all, endpoint(word))
	}
	return all, nil
}
