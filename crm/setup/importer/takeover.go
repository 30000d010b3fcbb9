package importer

import (
	"fmt"
	"time"

	"systole/crm/control/pair"
)

// This file has the cluster options with which a pair takes over as the old site did.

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

// TakeEverything returns the options for a pair that took over without fencing once its peer had been silent for deadtime.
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
