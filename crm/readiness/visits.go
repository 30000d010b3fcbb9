package readiness

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"systole/crm/view/lists"
)

// This file judges whether a virtual IP really serves its clients. An open port does not prove that, so the checks
// also send real requests, such as for a web page or a database login; the result of one is a [Visit]. Faults of the
// machine that only clients from outside would meet, such as a missing default route, are judged here too.

// ClientPage is the meta attribute that names the pages at a virtual IP.
const ClientPage = "client-page"

// ParsePages reads a value of [ClientPage]: paths and URLs. The result is nil for an empty text, and empty for "none".
func ParsePages(text string) (pages []url.URL, _ error) {
	if strings.TrimSpace(text) == "none" {
		return []url.URL{}, nil
	}
	for word := range strings.FieldsSeq(text) {
		page, err := url.Parse(word)
		if err != nil || !isPathOrWebURL(page) {
			return nil, fmt.Errorf(`%q is not a page; give paths such as /health, URLs such as https://example.org/, or only "none"`, word)
		}
		if page.User != nil {
			return nil, fmt.Errorf("%q has a login, which every user could read; name a page that needs none", page.Redacted())
		}
		pages = append(pages, *page)
	}
	return pages, nil
}

func isPathOrWebURL(u *url.URL) bool {
	if u.Scheme == "" {
		return u.Host == "" && strings.HasPrefix(u.Path, "/")
	}
	_, badPort := ParsePorts(u.Port())
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && badPort == nil
}

// PageAttribute returns the node attribute that is "fail" on a node whose pages fail at a virtual IP, while another node's work.
func PageAttribute(vip string) string { return vip + "-page" }

// Visit is the last result of a real request to a virtual IP, with its history.
type Visit struct {
	URL string
	// Named is true if it asks for a site by name. IsPage is false for a database.
	Named, IsPage bool
	// Fault is "" if it was answered well, or if the server is busy with other clients.
	Fault string
	// HasWorked is true if it has ever worked on some node. Only then is its fault evidence of anything.
	HasWorked bool
	// Lasts is true if it has failed twice in a row.
	Lasts bool
}

// Fails reports whether a request that used to work does not.
func (v Visit) Fails() bool { return v.HasWorked && v.Fault != "" }

// IsOutage reports whether a request that used to work has failed twice in a row.
func (v Visit) IsOutage() bool { return v.Fails() && v.Lasts }

func visitsOf(seen []Observation) (all []Visit) {
	for _, o := range seen {
		all = append(all, o.Visits...)
	}
	return all
}

// provesService reports whether a real request has been answered, and not only a port found open. If the server has
// named sites, one of them must work: its default site proves nothing about them.
func provesService(served []Observation) bool {
	visits := visitsOf(served)
	hasNames := slices.ContainsFunc(visits, func(v Visit) bool { return v.Named })
	works := func(v Visit) bool { return v.HasWorked && v.Fault == "" && v.Named == hasNames }
	isAnswered := func(o Observation) bool { return o.Monitored || o.UDP } // a probe of a UDP port is a query
	return slices.ContainsFunc(visits, works) || slices.ContainsFunc(served, isAnswered)
}

// failedVisits returns the finding for requests that used to work. There must be one that fails.
func (a Address) failedVisits(f Finding, visits []Visit) Finding {
	failed := lists.Filter(visits, Visit.Fails)
	f.Remedy = "Repair the server behind " + a.Address.String() + " on " + a.Node + "."
	if failed[0].IsPage {
		f.Remedy += fmt.Sprintf(" If the change is intended, name another page with %q.", a.pageCommand())
	}
	text := join(failed, "; ", func(v Visit) string { return v.URL + " fails: " + v.Fault })
	if f.Confirmed = slices.ContainsFunc(failed, Visit.IsOutage); f.Confirmed {
		return f.With(Faulty, text)
	}
	return f.With(Unreached, text)
}

func (a Address) pageCommand() string {
	return "crm resource meta " + a.Resource + " set " + ClientPage + " /PATH"
}

// onlyOpen returns the finding for ports that answer, at which no real request has ever worked.
func (a Address) onlyOpen(f Finding, reached string, visits []Visit) Finding {
	f.PortIsOpen = true
	failed := lists.Filter(visits, func(v Visit) bool { return v.Fault != "" })
	switch {
	case failed == nil:
		return f.With(NotChecked, reached+", but no request to that server is known; give it a check")
	case !failed[0].IsPage:
		return f.With(NotChecked, fmt.Sprintf("%s, but the database cannot be asked (%s); give it a check with a user", reached, failed[0].Fault))
	}
	return f.With(NotChecked, fmt.Sprintf("%s, but %s has never worked (%s); name a better page with %q", reached, failed[0].URL, failed[0].Fault, a.pageCommand()))
}

// Host has the facts about the machine with a virtual IP that no request from inside the cluster would show.
type Host struct {
	// LacksRoute is true if it has no default route with a router that answers, although some node with the address has had one.
	LacksRoute bool
	// StandbyHasRoute is true if a standby has one now.
	StandbyHasRoute bool
	// ClosedPorts is the text of the finding that its firewall blocked the client ports when it was a standby. It is ""
	// if there was no such finding, or if another node has probed the machine since.
	ClosedPorts string
	// HasClients is true if it has been seen to answer another host since such a fault was found.
	HasClients bool
}

// IsUnproven reports whether only a real client could show that the machine serves.
func (h Host) IsUnproven() bool { return (h.LacksRoute || h.ClosedPorts != "") && !h.HasClients }

// JudgeHost adds the faults of the machine to a [Reachable] finding. Each is an outage until a real client is seen.
func (a Address) JudgeHost(f Finding, h Host) Finding {
	noRoute := Finding{Key: f.Key, Node: f.Node, Remedy: "Restore the default route on " + a.Node + "."}
	const routeText = "%s has no default route that works, so clients in other networks get no answer"
	switch {
	case f.Verdict == Faulty: // the outage that is already known stays the finding
	case h.LacksRoute && !h.HasClients:
		return noRoute.With(Faulty, fmt.Sprintf(routeText, a.Node))
	case h.ClosedPorts != "" && !h.HasClients:
		closed := Finding{Key: f.Key, Node: f.Node, Confirmed: true, Remedy: "Open the clients' ports in the firewall on " + a.Node + "."}
		return closed.With(Faulty, "No client has been seen since the failover, and before it, "+h.ClosedPorts)
	case h.LacksRoute && h.StandbyHasRoute: // some clients are served, so an outage is not certain
		return noRoute.With(Unreached, fmt.Sprintf(routeText, a.Node))
	}
	return f
}
