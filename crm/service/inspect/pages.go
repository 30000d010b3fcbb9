package inspect

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"systole/agents/support/check"
	"systole/agents/support/client"
	"systole/agents/support/footprint"
	"systole/agents/support/netquery"
	"systole/crm/readiness"
	"systole/crm/readiness/pages"
	"systole/crm/service/standby/usage"
	"systole/crm/view/lists"
	"systole/resources"
	"systole/resources/servers"
	"systole/resources/visit"
)

// This file finds the pages that the cluster will watch behind a virtual IP that it does not have yet, and requests each once.

// PagesQuestion describes a planned virtual IP. Its zero value stands for a site without one whose pages are watched.
type PagesQuestion struct {
	Nodes []string `json:"nodes"`
	// At is the virtual IP, with the port of the site's health check. That port may be 0.
	At    netip.AddrPort `json:"at"`
	Check string         `json:"check"` // in the language of package check
	// HasOnlyThatPort is true if client-ports will exclude the other ports.
	HasOnlyThatPort bool `json:"has_only_that_port,omitempty"`
	// Units are the servers behind the address. Without any, the servers at its port and at the browsers' ports count.
	Units []string `json:"units,omitempty"`
}

// Pages are the pages of a machine's running servers.
type Pages struct {
	Node    string       `json:"node"`
	Error   string       `json:"error,omitempty"` // why they are not known
	Results []PageResult `json:"results,omitempty"`
	// LeftOut is the number of sites of which no page is requested.
	LeftOut int `json:"left_out,omitempty"`
}

// PageResult is the outcome of one request. The page works if Fault and Untried are both "".
type PageResult struct {
	URL     string `json:"url"`
	Fault   string `json:"fault,omitempty"`
	Untried string `json:"untried,omitempty"` // why no request was sent
}

const (
	// offerTimeout bounds the reading of the servers' configuration.
	offerTimeout = 5 * time.Second
	// pageTimeout and allPagesTimeout keep sites that hang from holding up a plan.
	pageTimeout     = 3 * time.Second
	allPagesTimeout = 6 * time.Second
	// parallelPages keeps the requests from taking all workers of a small server.
	parallelPages = 4
)

// Pages answers the question for this machine.
func (l Local) Pages(ctx context.Context, q PagesQuestion) (Pages, error) {
	byName, err := services(ctx, q.Units)
	if err != nil {
		return Pages{}, err
	}
	var units []Service
	for _, name := range q.Units {
		units = append(units, byName[name]...)
	}
	m := pageSource{listeners: footprint.Listeners(), own: ownAddress(q.At.Addr()), try: client.Try}
	m.ports = q.ports(m.listeners, units)
	offer, err := offerOf(ctx, webServers(units, m.ports), len(m.ports) > 0)
	if err != nil {
		return Pages{}, err
	}
	m.sites, m.limitsRate = offer.Sites, offer.LimitsRate
	found := m.pages(ctx, q.address())
	found.Node = l.Node
	return found, nil
}

// address returns the virtual IP as the daemon's checks will see it.
func (q PagesQuestion) address() pages.Address {
	a := pages.Address{}
	a.Address.Address = q.At.Addr()
	spec, _ := check.Parse(q.Check) // the template has validated it
	a.Monitors = map[uint16]pages.Monitor{q.At.Port(): usage.MonitorOf(spec, q.At.Port())}
	return a
}

// ports returns the client ports at which a server listens now.
func (q PagesQuestion) ports(listeners []footprint.Listener, units []Service) (all []readiness.Port) {
	for _, l := range listeners {
		server, _ := servers.Lookup(l.Program)
		p := readiness.Port{Number: l.Addr.Port(), Certainty: readiness.Likely, Listens: true, Server: server.Kind, Program: l.Program}
		if p.IsWeb() {
			p.Server = servers.Web
		}
		isOfUnit := slices.ContainsFunc(units, func(s Service) bool { return slices.Contains(s.Listens, l.Addr) })
		isClientPort := isOfUnit || q.Units == nil && (p.IsWeb() || p.Number == q.At.Port())
		isExcluded := q.HasOnlyThatPort && p.Number != q.At.Port()
		if isClientPort && !isExcluded && l.Blocks(netip.AddrPortFrom(q.At.Addr(), p.Number)) && !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(a, b readiness.Port) int { return cmp.Compare(a.Number, b.Number) })
	return all
}

// ownAddress returns this machine's address in the subnet of a virtual IP, or else the loopback address.
func ownAddress(virtual netip.Addr) netip.Addr {
	if own := netquery.OwnBeside(virtual); own.IsValid() {
		return own
	}
	if virtual.Is4() {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.IPv6Loopback()
}

// webServers returns the web servers among some units, and the others that listen at some ports.
func webServers(units []Service, ports []readiness.Port) (all []readiness.Workload) {
	for _, unit := range units {
		if server, _ := servers.Lookup(unit.Name); server.Kind == servers.Web {
			w := readiness.Workload{Server: server, Config: server.Config, Runs: unit.Listens != nil}
			w.Agent = resources.AgentID{Class: resources.ClassSystemd, Type: unit.Name}
			all = append(all, w)
		}
	}
	for _, p := range ports {
		server, _ := servers.Lookup(p.Program)
		isListed := slices.ContainsFunc(all, func(w readiness.Workload) bool { return w.Server.Title == server.Title })
		if server.Kind == servers.Web && !isListed {
			all = append(all, readiness.Workload{Server: server, Config: server.Config})
		}
	}
	return all
}

// offerOf returns the sites in the configuration of some web servers. Unless mayAsk is true, it runs none of their programs.
func offerOf(ctx context.Context, workloads []readiness.Workload, mayAsk bool) (all pages.Offer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	for _, w := range workloads {
		server, err := usage.Machine{Cache: new(usage.Cache)}.Open(ctx, w)
		if err != nil {
			return all, fmt.Errorf("cannot read the unit of %s: %w", w.Server.Title, err)
		}
		read := server.OfferInFiles
		if mayAsk && server.CanBeAsked() {
			read = server.Offer
		}
		offer, _, err := read(ctx)
		if err != nil {
			return all, fmt.Errorf("cannot read the sites of %s: %w", w.Server.Title, err)
		}
		all.Sites, all.LimitsRate = append(all.Sites, offer.Sites...), all.LimitsRate || offer.LimitsRate
	}
	return all, nil
}

// pageSource is a machine's web servers, and the way to reach them.
type pageSource struct {
	listeners  []footprint.Listener
	ports      []readiness.Port
	sites      []pages.Site
	limitsRate bool
	own        netip.Addr
	try        func(context.Context, visit.Request, netip.Addr) visit.Result
}

// pages requests the pages of an address at the machine's own address.
func (m pageSource) pages(ctx context.Context, a pages.Address) Pages {
	var all []pages.Page
	for _, port := range m.ports {
		all = append(all, lists.Filter(pages.At(a, port, m.sites), pages.Page.IsPage)...)
	}
	ctx, cancel := context.WithTimeout(ctx, allPagesTimeout)
	defer cancel()
	found := Pages{Results: make([]PageResult, len(all)), LeftOut: pages.CountLeftOut(a, m.ports, m.sites, all)}
	turns := make(chan struct{}, parallelPages)
	var running sync.WaitGroup
	for i, page := range all {
		turns <- struct{}{}
		running.Go(func() {
			found.Results[i] = m.request(ctx, a.IP(), page.Request)
			<-turns
		})
	}
	running.Wait()
	return found
}

// request sends one request, unless all has ended. Once sent, it gets its whole timeout, so that a late turn is no fault.
func (m pageSource) request(all context.Context, virtual netip.Addr, r visit.Request) PageResult {
	p := PageResult{URL: r.URL(virtual)}
	switch {
	case !m.showsSameSites(virtual, r.Port):
		p.Untried = "the server is bound to an address"
		return p
	case all.Err() != nil:
		p.Untried = "the other pages took too long"
		return p
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(all), pageTimeout)
	defer cancel()
	switch result := m.try(ctx, r, m.own); {
	case result.Works():
	case result.Status == 0 && ctx.Err() != nil:
		p.Fault = fmt.Sprint("no answer within ", pageTimeout)
	case result.Status == http.StatusTooManyRequests, result.Status == http.StatusServiceUnavailable && m.limitsRate:
		p.Untried = "the server limits the rate of requests"
	case result.Busy:
		p.Fault = "the server is busy"
	default:
		p.Fault = result.Fault
	}
	return p
}

// showsSameSites reports whether a port of the machine's own address leads to the same sites as that of the virtual IP.
func (m pageSource) showsSameSites(virtual netip.Addr, port uint16) bool {
	listens := slices.ContainsFunc(m.listeners, func(l footprint.Listener) bool { return l.Blocks(netip.AddrPortFrom(m.own, port)) })
	return listens && !pages.DiffersByAddress(m.sites, virtual, m.own, port)
}

// httpPorts returns the ports at which a web server's configuration has an HTTP site. The browsers' ports need no such proof,
// so it reads nothing for a server that listens only there.
func httpPorts(ctx context.Context, s Service) (ports []uint16) {
	isOther := func(at netip.AddrPort) bool { return !readiness.Port{Number: at.Port()}.IsWeb() }
	if s.Listens != nil && !slices.ContainsFunc(s.Listens, isOther) {
		return nil
	}
	// The cluster may be starting the unit now, and nginx binds its ports while it is asked. After an error, no port is known.
	offer, _ := offerOf(ctx, webServers([]Service{s}, nil), false)
	for _, site := range offer.Sites {
		for _, l := range site.Listens {
			ports = append(ports, l.Port)
		}
	}
	return lists.SortedSet(ports)
}

// documentRoots returns the existing directories from which a web server serves pages. They are only suggested, so it ignores errors.
func documentRoots(ctx context.Context, s Service) (dirs []string) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	for _, w := range webServers([]Service{s}, nil) {
		server, _ := usage.Machine{Cache: new(usage.Cache)}.Open(ctx, w)
		roots, _ := server.DocumentRoots(ctx)
		for _, root := range roots {
			if real, err := filepath.EvalSymlinks(root); err == nil {
				dirs = append(dirs, real)
			}
		}
	}
	return lists.SortedSet(dirs)
}
