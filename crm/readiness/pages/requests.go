package pages

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"systole/crm/readiness"
	"systole/crm/view/lists"
	"systole/resources/servers"
	"systole/resources/visit"
)

// This file works out which real requests clients send to a port. The checks send the same ones, and no others:
// a port of unknown protocol may lead to a database that blocks a host for speaking nonsense.

// maxSites bounds the sites that are requested at one port.
const maxSites = 256

// Address is a virtual IP, with what its health checks say about their ports.
type Address struct {
	readiness.Address
	Monitors map[uint16]Monitor
}

// Monitor is what a health check says about its port.
type Monitor struct {
	// Host is the name by which it asks, if any.
	Host                  string
	SpeaksHTTP, SpeaksTLS bool
	// IsThorough is true if it has the server do what a client would. A request for the default site's front page does not count.
	IsThorough bool
}

// isMonitored reports whether a monitor or a director sends real requests to a port, and reports their failures itself.
func (a Address) isMonitored(p readiness.Port) bool {
	hasSite := a.Site != "" && p.Server == servers.Web
	hasAgent := a.HasDatabaseAgent && p.Server == servers.Database
	return hasSite || hasAgent || p.RealServersAreAsked || a.Monitors[p.Number].IsThorough
}

// declaredName returns the name by which a monitor asks the servers; "" if none does.
func (a Address) declaredName() (name string) {
	for _, monitor := range a.Monitors {
		name = max(name, monitor.Host) // any will do, but it must be the same each time
	}
	return cmp.Or(a.Site, name)
}

func (a Address) hostOf(p Page) string { return cmp.Or(p.Name, a.IP().String()) }

// IP returns the virtual IP.
func (a Address) IP() netip.Addr { return a.Address.Address }

// Page is a request that clients send, usually for a web page.
type Page struct {
	visit.Request
	Source Source
}

// Source is how a page's name is known. Greater values are more certain.
type Source uint8

const (
	DefaultSite   Source = iota // it has no name
	Certificate                 // a certificate has the name
	Configuration               // the server's configuration has it
	Declared                    // client-page, a check or a site's monitor has it
)

// databases has the protocols of the programs that can be asked through their local sockets.
var databases = map[string]visit.Protocol{
	"postgres": visit.PostgreSQL, "postmaster": visit.PostgreSQL, "mariadbd": visit.MySQL, "mysqld": visit.MySQL,
}

// At returns the pages at a port of an address, whose servers have the given sites.
func At(a Address, p readiness.Port, sites []Site) (all []Page) {
	switch database := databases[p.Program]; {
	case p.UDP, database != "" && (a.HasDatabaseAgent || p.Certainty == readiness.Possible):
		return nil
	case database != "":
		return []Page{{Request: visit.Request{Protocol: database, Port: p.Number}}}
	}
	wantsNoPage := a.Pages != nil && len(a.Pages) == 0 // client-page=none
	hasOnlyHandshakes := wantsNoPage || a.Pages == nil && isLeftToMonitor(a, p)
	for _, page := range webPages(a, p, sites) {
		if hasOnlyHandshakes && page.Protocol == visit.HTTPS {
			page.Protocol, page.Path = visit.Handshake, ""
		}
		isWanted := !hasOnlyHandshakes || page.Protocol == visit.Handshake
		isListed := slices.ContainsFunc(all, func(other Page) bool { return other.Request == page.Request })
		if isWanted && !isListed && !slices.Contains(a.ExceptedSites, a.hostOf(page)) {
			all = append(all, page)
		}
	}
	if all == nil && a.Monitors[p.Number].SpeaksTLS && !a.Monitors[p.Number].SpeaksHTTP { // as for IMAPS
		return []Page{{visit.Request{Protocol: visit.Handshake, Port: p.Number, Name: a.declaredName()}, sourceOf(a, Site{})}}
	}
	return all
}

// isLeftToMonitor reports whether something else requests the pages at a port. The real servers of an LVS director get no
// request for a page that the director does not ask for too.
func isLeftToMonitor(a Address, p readiness.Port) bool {
	if p.Forwarded {
		return p.Listens || !p.ChecksFrontPage
	}
	return a.isMonitored(p)
}

// webPages returns the pages that client-page names at a port, or else the front page. A path stands for that page of each site.
func webPages(a Address, p readiness.Port, sites []Site) (all []Page) {
	wanted := a.Pages
	if len(wanted) == 0 {
		wanted = []url.URL{{Path: "/"}}
	}
	for _, u := range wanted {
		port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
		if u.Host == "" {
			for _, page := range sitesAt(a, p, sites) {
				page.Path = u.RequestURI()
				all = append(all, page)
			}
		} else if port == strconv.Itoa(int(p.Number)) {
			r := visit.Request{Protocol: visit.Protocol(u.Scheme), Port: p.Number, Name: u.Hostname(), Path: u.RequestURI()}
			all = append(all, Page{r, Declared})
		}
	}
	return all
}

// sitesAt returns a page without a path for each site at a port. If the configuration has none there, it returns the default
// site, provided that the port is known to speak HTTP.
func sitesAt(a Address, p readiness.Port, sites []Site) (all []Page) {
	add := func(s Site, hasTLS bool) {
		page := Page{visit.Request{Protocol: visit.HTTP, Port: p.Number, Name: cmp.Or(a.declaredName(), s.Name)}, sourceOf(a, s)}
		if hasTLS || p.Number == 443 {
			page.Protocol = visit.HTTPS
		}
		if !slices.Contains(all, page) && len(all) < maxSites {
			all = append(all, page)
		}
	}
	if p.Certainty == readiness.Possible {
		return nil
	}
	for _, s := range sites {
		for _, l := range s.Listens {
			if l.covers(a.IP(), p.Number) && p.Server == servers.Web && !s.IsPattern {
				add(s, l.TLS)
			}
		}
	}
	if monitor := a.Monitors[p.Number]; all == nil && (p.IsWeb() || monitor.SpeaksHTTP) {
		add(Site{}, monitor.SpeaksTLS)
	}
	return all
}

func sourceOf(a Address, s Site) Source {
	switch {
	case a.declaredName() != "":
		return Declared
	case s.FromCertificate:
		return Certificate
	case s.Name != "":
		return Configuration
	}
	return DefaultSite
}

// sitesAtPorts returns the sites that clients reach at some ports of an address.
func sitesAtPorts(a Address, ports []readiness.Port, sites []Site) []Site {
	return lists.Filter(sites, func(s Site) bool {
		return slices.ContainsFunc(ports, func(p readiness.Port) bool { return !p.UDP && s.isAt(a.IP(), p.Number) })
	})
}

// CountLeftOut counts the sites at some ports of which no page is requested, not even by a monitor.
func CountLeftOut(a Address, ports []readiness.Port, sites []Site, requested []Page) (n int) {
	isCounted := map[string]bool{a.declaredName(): true}
	for _, p := range lists.Filter(requested, Page.IsPage) {
		isCounted[p.Name] = true
	}
	for _, s := range sitesAtPorts(a, ports, sites) {
		isNamed := s.Name != "" && !s.FromCertificate
		if s.IsPattern || isNamed && !isCounted[s.Name] && !slices.ContainsFunc(s.Aliases, func(name string) bool { return isCounted[name] }) {
			isCounted[s.Name] = true // a site may have one entry for each port
			n++
		}
	}
	if n == 1 && a.declaredName() == "" && slices.ContainsFunc(ports, a.isMonitored) {
		return 0 // the monitor has no name to ask for, and gets the only site
	}
	return n
}
