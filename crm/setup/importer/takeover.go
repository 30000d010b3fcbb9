package importer

import (
	"fmt"
	"time"

	"systole/crm/control/pair"
)

// This file has the options that tell a two-node cluster what to take over from a lost peer, chosen to match the old software.

type Setting struct{ Name, Value string }

// Words writes settings as NAME=VALUE.
func Words(settings []Setting) (words []string) {
	for _, s := range settings {
		words = append(words, Set(s.Name, s.Value))
	}
	return words
}

// TakeAddresses returns the options for load balancers, which take over only addresses.
func TakeAddresses() []Setting { return []Setting{{"two-node-takeover", "addresses"}} }

// TakeEverything returns the options for two nodes that took over without fencing once the peer had been silent for deadtime.
// ride-out is how long a lost peer is tolerated, and takeover-deadline is when its services start on the surviving node.
func TakeEverything(deadtime time.Duration) []Setting {
	b := pair.FromDeadtime(deadtime)
	return []Setting{{"two-node-takeover", "everything"}, {"ride-out", Span(b.RideOut)}, {"takeover-deadline", Span(b.Wait)}}
}

// Deadtime marks the source line of the deadtime that was passed to [TakeEverything].
func (r *Report) Deadtime(at Place, deadtime time.Duration) {
	b := pair.FromDeadtime(deadtime)
	r.Changed(at, "this becomes ride-out=%s and takeover-deadline=%s; between the two, an isolated node stops its services or kills them",
		Span(b.RideOut), Span(b.Wait))
}

// Span formats a duration for the cluster, such as "5s" or "1500ms".
func Span(d time.Duration) string {
	if d%time.Second == 0 {
		return fmt.Sprintf("%ds", d/time.Second)
	}
	return fmt.Sprintf("%dms", d.Milliseconds())
}

// DefineUnfenced adds the options of a site that has no fence device.
func (c *Config) DefineUnfenced(takeover []Setting) {
	c.Define(Object{Kind: "property", ID: "cib-bootstrap-options", Words: append([]string{"stonith-enabled=false"}, Words(takeover)...)})
}
