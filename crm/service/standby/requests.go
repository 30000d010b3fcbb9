package standby

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"systole/agents/support/check"
	"systole/agents/support/client"
	"systole/crm/readiness"
	"systole/crm/service/standby/usage"
	"systole/resources/servers"
)

// This file works out which real requests, such as for a web page or a database login, clients send to a port of a
// virtual IP. The checks send the same ones (visits.go), because an open port does not prove that clients are served.
// A director is an LVS load balancer, and its real servers are the machines behind it. The file does no I/O.

// maxSites bounds the names that are taken from a server's configuration for one port.
const maxSites = 64

// request is a real request, and how sure it is that clients send it.
type request struct {
	client.Request
	// declared is true if the administrator has named the site, as opposed to the server's configuration.
	declared bool
	// guessed is true if the port may speak another protocol, and may log the request as an error.
	guessed bool
}

// databases has the protocols of the programs that can be asked without a check.
var databases = map[string]client.Protocol{
	"postgres": client.PostgreSQL, "postmaster": client.PostgreSQL, "mariadbd": client.MySQL, "mysqld": client.MySQL,
}

// isMonitored reports whether a monitor or a director sends real requests to a port, and reports their failures itself.
func isMonitored(a readiness.Address, p readiness.Port) bool {
	spec := specAt(a, p.Number)
	hasSite := a.Site != "" && p.Server == servers.Web
	hasAgent := a.HasDatabaseAgent && p.Server == servers.Database
	// A check of "/" without a name gets the default site, which stands for no other.
	asksDefaultSite := asksForPage(spec) && spec.Path == "/" && spec.Host == ""
	hasRealCheck := isRealRequest(spec) && !asksDefaultSite
	return hasSite || hasAgent || p.RealServersAreAsked || hasRealCheck
}

// isRealRequest reports whether a check has the server do something for a client.
func isRealRequest(spec check.Spec) bool {
	return !slices.Contains([]check.Kind{"", check.None, check.TCP, check.Alive, check.Ping, check.File}, spec.Kind)
}

// requestsAt returns the requests for a TCP port that clients are known or likely to use.
func requestsAt(a readiness.Address, p readiness.Port, offer usage.Offer) []request {
	switch {
	case p.UDP, p.Certainty == readiness.Possible:
		return nil
	case databases[p.Program] != "":
		if a.HasDatabaseAgent {
			return nil
		}
		return []request{{Request: client.Request{Protocol: databases[p.Program], Port: p.Number}, guessed: true}}
	case p.Server != servers.Web: // only its certificate can be checked, if it is clear which one clients get
		name := declaredName(a)
		if name == "" && len(offer.Certificates) != 1 {
			return nil
		}
		return []request{{Request: client.Request{Protocol: client.Handshake, Port: p.Number, Name: name}, declared: name != "", guessed: true}}
	}
	return webRequestsAt(a, p, offer.Sites)
}

// webRequestsAt returns the requests for the port of a web server. Where a monitor asks for the pages, or the
// administrator wants none requested, only the TLS handshakes remain, which fetch the certificates.
func webRequestsAt(a readiness.Address, p readiness.Port, configured []usage.Site) (all []request) {
	// A director's real servers get no request for a page that the director does not ask for too.
	onlyDirectorAsks := p.Forwarded && (p.Listens || !p.ChecksFrontPage)
	monitorAsks := !p.Forwarded && isMonitored(a, p)
	hasPageSetting := a.Pages != nil
	leftToMonitor := !hasPageSetting && (onlyDirectorAsks || monitorAsks)
	wantsNoPage := hasPageSetting && len(a.Pages) == 0 // client-page=none
	for _, r := range pagesAt(a, p.Number, configured) {
		if wantsNoPage || leftToMonitor {
			if r.Protocol != client.HTTPS {
				continue
			}
			r.Protocol, r.Path = client.Handshake, ""
		}
		if !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all
}

// pagesAt returns the requests for the pages that the setting client-page names at a port, or else for the front page.
// A page that is only a path is requested from each site.
func pagesAt(a readiness.Address, port uint16, configured []usage.Site) (all []request) {
	pages := a.Pages
	if len(pages) == 0 {
		pages = []url.URL{{Path: "/"}}
	}
	for _, page := range pages {
		if page.Host == "" {
			for _, r := range sitesAt(a, port, configured) {
				r.Path = page.RequestURI()
				all = append(all, r)
			}
		} else if portOfURL(page) == strconv.Itoa(int(port)) {
			r := client.Request{Protocol: client.Protocol(page.Scheme), Port: port, Name: page.Hostname(), Path: page.RequestURI()}
			all = append(all, request{Request: r, declared: true})
		}
	}
	return all
}

func portOfURL(page url.URL) string {
	return cmp.Or(page.Port(), map[string]string{"http": "80", "https": "443"}[page.Scheme])
}

// sitesAt returns a request without a path for each site at a port: the one that a check names, or else those of the server's
// configuration, or else the default site.
func sitesAt(a readiness.Address, port uint16, configured []usage.Site) (all []request) {
	declared := declaredName(a)
	type site struct {
		name            string
		secure, guessed bool
	}
	add := func(s site) {
		r := request{
			Request:  client.Request{Protocol: client.HTTP, Port: port, Name: cmp.Or(declared, s.name)},
			declared: declared != "", guessed: s.guessed,
		}
		if s.secure {
			r.Protocol = client.HTTPS
		}
		if !slices.Contains(all, r) && len(all) < maxSites {
			all = append(all, r)
		}
	}
	for _, s := range configured {
		for _, l := range s.Listens {
			coversAddress := l.Addr == netip.Addr{} || l.Addr == a.Address
			if l.Port == port && coversAddress {
				add(site{name: s.Name, secure: l.TLS || port == 443})
			}
		}
	}
	switch spec := specAt(a, port); {
	case all != nil: // the configuration has sites at this port
	case port == 80, port == 443, asksForPage(spec) && spec.Port == 0:
		add(site{secure: port == 443 || spec.TLS})
	default: // nothing says whether the port has TLS, so both are tried
		add(site{guessed: true})
		add(site{secure: true, guessed: true})
	}
	return all
}

// declaredName returns the name by which a monitor asks the servers behind an address; "" if none does.
func declaredName(a readiness.Address) (name string) {
	for port := range a.Checks {
		spec := specAt(a, port)
		host := url.URL{Host: cmp.Or(spec.SNI, spec.Host)}
		name = max(name, host.Hostname()) // any will do, but it must be the same each time
	}
	return cmp.Or(a.Site, name)
}
