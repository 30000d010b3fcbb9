package pages

import (
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"systole/crm/view/lists"
)

// maxWorked bounds [History.Worked]. The oldest entries are forgotten.
const maxWorked = 8 * maxSites

// History is what the cluster has learned about one virtual IP. Every node keeps it on disk, so that neither a failover nor a
// reboot makes an outage look like a site that has never worked. Later releases must be able to read it.
type History struct {
	Address netip.Addr
	// Worked has the URLs of the pages that have worked on some node. A URL followed by [byName] says that the page's certificate
	// has once matched its name. Many never do, so a mismatch is a fault only after that.
	Worked []string
	// Sites has, by node, the sites that it had when it last held the address, and still has.
	Sites map[string][]Site
	// Routed is true if a node has had a default route for the address.
	Routed bool
	// Closed has the finding about each standby whose firewall would turn the clients away.
	Closed map[string]string
	// UnservedSince is when clients were first found unserved, on whichever node; zero once they are served.
	UnservedSince time.Time `json:",omitzero"`
	// Moves are when the address was last sent away because its pages failed.
	Moves []time.Time
	// Tried has the pages for which the address was sent to a machine that could not be asked, and that have not worked since.
	Tried []string `json:",omitempty"`
	// Retired has the names that the owner has removed from a holder's configuration, and not added again.
	Retired []string `json:",omitempty"`
}

const byName = " by name"

// Clone returns a copy that can be changed.
func (h History) Clone() History {
	h.Worked, h.Moves, h.Tried = slices.Clone(h.Worked), slices.Clone(h.Moves), slices.Clone(h.Tried)
	h.Retired = slices.Clone(h.Retired)
	h.Sites, h.Closed = maps.Clone(h.Sites), maps.Clone(h.Closed)
	return h
}

// Adopt returns the holder's history, with which a standby replaces its own. The holder may be a new machine, which knows less.
func (h History) Adopt(holders History) History {
	next := holders.Clone()
	for _, entry := range h.Worked {
		if !h.hasSite(hostIn(entry)) || next.hasSite(hostIn(entry)) {
			next.addWorked(entry)
		}
	}
	return next
}

func (h *History) addWorked(entry string) {
	if !slices.Contains(h.Worked, entry) {
		h.Worked = append(h.Worked, entry)
		h.Worked = h.Worked[max(0, len(h.Worked)-maxWorked):]
	}
}

// noteResult records whether the clients are served now.
func (h *History) noteResult(now time.Time, isServed bool) {
	switch {
	case isServed:
		h.UnservedSince = time.Time{}
	case h.unservedFor(now) == 0:
		h.UnservedSince = now
	}
}

// unservedFor returns how long the current outage has lasted. It ignores an old one, which may have ended with a stop on purpose.
func (h History) unservedFor(now time.Time) time.Duration {
	if lasted := now.Sub(h.UnservedSince); lasted > 0 && lasted < calmPeriod {
		return lasted
	}
	return 0
}

// setSites records the sites that the holder has now. A name that has left its configuration is retired, and is forgotten for
// all nodes. One that only another node has had is kept, because the clients still ask for it after a failover.
func (h *History) setSites(holder string, now []Site) {
	before := h.Sites[holder]
	configured := lists.Filter(now, func(s Site) bool { return !s.FromCertificate }) // a certificate may outlast its site
	h.Retired = slices.DeleteFunc(h.Retired, func(name string) bool { return hasSite(configured, name) })
	for _, s := range before {
		if s.Name != "" && !s.FromCertificate && !hasSite(configured, s.Name) && !slices.Contains(h.Retired, s.Name) {
			h.Retired = append(h.Retired[max(0, len(h.Retired)-maxSites):], s.Name)
		}
	}
	for node := range h.Sites {
		h.dropSites(node, func(s Site) bool { return hasSite(before, s.Name) && !hasSite(now, s.Name) })
	}
	if h.Sites == nil {
		h.Sites = map[string][]Site{}
	}
	h.Sites[holder] = now
}

// dropSites forgets some sites of a node, and that their pages have worked, unless another node has them too.
func (h *History) dropSites(node string, isGone func(Site) bool) {
	gone := lists.Filter(h.Sites[node], isGone)
	if len(gone) == 0 {
		return
	}
	h.Sites[node] = slices.DeleteFunc(slices.Clone(h.Sites[node]), isGone)
	h.Worked = slices.DeleteFunc(h.Worked, func(entry string) bool { return hasSite(gone, hostIn(entry)) && !h.hasSite(hostIn(entry)) })
}

// sitesFor returns the sites of the holder, and the named ones that only other nodes have had.
func (h History) sitesFor(holder string) []Site {
	all := slices.Clone(h.Sites[holder])
	for _, node := range slices.Sorted(maps.Keys(h.Sites)) {
		all = append(all, lists.Filter(h.Sites[node], func(s Site) bool { return s.Name != "" && !hasSite(h.Sites[holder], s.Name) })...)
	}
	return all
}

func (h History) hasSite(name string) bool {
	for _, sites := range h.Sites {
		if hasSite(sites, name) {
			return true
		}
	}
	return false
}

// hasRetiredSite reports whether a machine still offers a site that the owner has removed from a holder.
func (h History) hasRetiredSite(o *Offer) bool {
	return o != nil && slices.ContainsFunc(o.Sites, func(s Site) bool { return !s.FromCertificate && slices.Contains(h.Retired, s.Name) })
}

func hasSite(sites []Site, name string) bool {
	return slices.ContainsFunc(sites, func(s Site) bool { return s.hasName(name) })
}

// hostIn returns the host name in an entry of [History.Worked].
func hostIn(entry string) string {
	u, err := url.Parse(strings.TrimSuffix(entry, byName))
	if err != nil {
		return ""
	}
	return u.Hostname()
}

func (h *History) setClosed(node, finding string) {
	switch {
	case finding == "":
		delete(h.Closed, node)
	case h.Closed == nil:
		h.Closed = map[string]string{node: finding}
	default:
		h.Closed[node] = finding
	}
}
