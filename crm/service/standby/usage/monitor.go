package usage

import (
	"cmp"
	"net/url"

	"systole/agents/support/check"
	"systole/crm/readiness/pages"
)

// MonitorOf returns what a server's health check says about the port for which it is configured.
func MonitorOf(spec check.Spec, port uint16) pages.Monitor {
	host := url.URL{Host: cmp.Or(spec.SNI, spec.Host)}
	asksThisPort := spec.Port == 0 || spec.Port == port
	return pages.Monitor{
		Host: host.Hostname(), SpeaksHTTP: asksThisPort && spec.AsksForPage(), SpeaksTLS: asksThisPort && spec.TLS,
		IsThorough: spec.IsThorough(),
	}
}
