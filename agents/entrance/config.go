package entrance

import (
	"context"
	"net/netip"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "entrance", Version: "1.0", API: "1.0",
	Short: "Lets the visitors of an LVS site wait during a planned move",
	Long: "Order this resource after what all real servers depend on, such as the database. " +
		"A planned stop makes the cluster's directors hold back new connections, " +
		"and waits for the requests under way on all real servers. The next start admits visitors again; " +
		"without a start, the directors do so after 30 s. After a failure, nothing is held back. " +
		"The entrance's own node gets visitors without a realserver resource, so it must have the virtual IP.",
	Parameters: []resources.Parameter{
		{Name: "vip", Type: resources.ParamString, Required: true, Short: "Virtual IP",
			Long: "The IPv4 or IPv6 address of the virtual services. " +
				"The directors hold back their other addresses too."},
		{Name: "drain_timeout", Type: resources.ParamTime, Default: "5s", Short: "Time for requests to finish",
			Long: "New visitors wait for this time too. It is limited to a quarter of the stop's timeout. " +
				"With 0, nothing is held back."},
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
	address      netip.Addr
	drainTimeout time.Duration
}

func read(params map[string]string) (config, error) {
	v, err := Metadata.Resolve(params)
	if err != nil {
		return config{}, err
	}
	address, err := netip.ParseAddr(v.String("vip"))
	if err != nil || address.Zone() != "" {
		return config{}, Metadata.Wrong("vip", "%q is not an IP address", v.String("vip"))
	}
	return config{address.Unmap(), v.Duration("drain_timeout")}, nil
}

// drainLimit returns for how long a stop that begins now may wait for requests.
func (c config) drainLimit(ctx context.Context) time.Duration {
	return min(c.drainTimeout, retry.TimeLeft(ctx)/4)
}
