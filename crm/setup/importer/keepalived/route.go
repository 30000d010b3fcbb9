package keepalived

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"systole/crm/setup/importer"
)

// This file translates virtual_routes. Each node gets the routes of its own file. An option that the Route agent lacks
// is left out, unless it changes where packets go; then the whole route is left out.

// route is a line of virtual_routes.
type route struct {
	at                                                          importer.Place
	destination, gateway, device, source, table, metric, onlink string
	untracked                                                   bool // no_track
}

// unsupportedRouteWords are the keywords of routes that do not simply lead to a gateway or a device.
var unsupportedRouteWords = []string{"blackhole", "unreachable", "prohibit", "throw", "local", "broadcast", "multicast", "anycast", "nat", "nexthop", "encap", "tos", "dsfield", "from"}

func (t *translator) routes(s *statement, i *instance) {
	t.report.Comment(s.at)
	for _, line := range s.block {
		t.markRead(line)
		r, problem := t.route(line)
		problem = cmp.Or(problem, r.problem())
		if problem != "" {
			t.unsupported(line, "%s", problem)
			continue
		}
		i.routes = append(i.routes, r)
	}
}

// route reads a line such as `192.0.2.0/24 via 10.0.0.1 dev eth0 src 10.0.0.5 table 100`.
func (t *translator) route(s *statement) (r route, problem string) {
	r.at = s.at
	var ignored string
	values := map[string]*string{
		"to": &r.destination, "via": &r.gateway, "gw": &r.gateway, "dev": &r.device, "oif": &r.device, "src": &r.source, "table": &r.table,
		"metric": &r.metric, "preference": &r.metric, "priority": &r.metric,
		"scope": &ignored, "protocol": &ignored, "proto": &ignored, "track_group": &ignored, // they do not change where packets go
	}
	words := slices.DeleteFunc(append([]string{s.keyword()}, s.args()...), func(w string) bool { return w == "unicast" || w == "inet" || w == "inet6" })
	isKnown := func(w string) bool {
		isKeyword := values[w] != nil || w == "onlink" || w == "no_track" || slices.Contains(unsupportedRouteWords, w)
		return isKeyword || r.destination == "" && isDestination(w)
	}
	for len(words) > 0 {
		name := words[0]
		words = words[1:]
		switch {
		case slices.Contains(unsupportedRouteWords, name):
			return r, "the Route agent does not support routes with " + name + ": set the route in the system's network configuration"
		case name == "onlink":
			r.onlink = "true"
		case name == "no_track":
			r.untracked = true
		case values[name] != nil && len(words) == 0:
			return r, name + " has no value"
		case values[name] != nil:
			*values[name], words = words[0], words[1:]
		case r.destination == "" && isDestination(name):
			r.destination = name
		default:
			for len(words) > 0 && !isKnown(words[0]) { // skip the unknown option's arguments
				name, words = name+" "+words[0], words[1:]
			}
			t.report.Unsupported(s.at, "the route is added without %q, which the Route agent does not support", name)
		}
	}
	if r.destination == "default6" {
		r.destination = "::/0"
	}
	return r, ""
}

// problem returns why the Route agent would refuse the route, or "".
func (r route) problem() string {
	isCount := func(s string) bool { _, err := strconv.ParseUint(s, 10, 31); return s == "" || err == nil }
	switch {
	case !isDestination(r.destination):
		return "the route has no destination"
	case r.gateway == "" && r.device == "":
		return "the route has neither \"via\" nor \"dev\""
	case r.gateway != "" && !isAddress(r.gateway), r.source != "" && !isAddress(r.source):
		return "the values of \"via\" and \"src\" must be addresses"
	case !isCount(r.table) && !slices.Contains([]string{"main", "local", "default"}, r.table):
		return "the routing table must be given by number, not by name: look up the number in /etc/iproute2/rt_tables"
	case !isCount(r.metric):
		return "the metric must be a number"
	case r.onlink != "" && (r.gateway == "" || r.device == ""):
		return "\"onlink\" needs both \"via\" and \"dev\""
	}
	return ""
}

// equals compares two routes, except for their source lines.
func (r route) equals(other route) bool { other.at = r.at; return r == other }

func isAddress(s string) bool { _, err := netip.ParseAddr(s); return err == nil }

func isDestination(s string) bool {
	_, err := netip.ParsePrefix(s)
	return err == nil || isAddress(s) || s == "default" || s == "default6"
}

// routes defines a virtual router's routes, and returns their IDs. The files' routes to one destination become one resource.
func (p *plan) routes(c *importer.Config, u *unit, m *member) (ids []string) {
	type key struct {
		destination, table string
		nth                int // tells apart several routes to the same destination in one file
	}
	var order []key
	all := map[key]map[string]route{} // by node
	for _, i := range m.instances {
		seen := map[key]int{}
		for _, r := range i.routes {
			k := key{r.destination, r.table, 0}
			seen[k]++
			k.nth = seen[k]
			if all[k] == nil {
				order, all[k] = append(order, k), map[string]route{}
			}
			switch first, twice := all[k][i.node]; {
			case !twice:
				all[k][i.node] = r
			case !r.equals(first):
				p.report.Changed(r.at, "this route differs from the route at %s, which is used instead; pass the files as NODE=FILE to keep both", first.at)
			}
			p.report.Taken(r.at)
		}
	}
	for _, k := range order {
		ids = append(ids, c.Define(p.routeObject(u, k.destination, all[k])))
	}
	return ids
}

// attach lets routes, and addresses that only some nodes have, follow a group. They are not members, so that one that
// fails does not stop the others. They start in order, since a gateway may be reached by an earlier route.
func attach(c *importer.Config, group string, followers []string) {
	for n, id := range followers {
		c.Define(importer.Object{Kind: "colocation", ID: id + "-with-" + group, Words: []string{"inf:", id, group}})
		c.Define(importer.Object{Kind: "order", ID: id + "-after-" + group, Words: []string{"Mandatory:", group, id}})
		if n > 0 {
			c.Define(importer.Object{Kind: "order", ID: id + "-in-turn", Words: []string{"Optional:", followers[n-1], id}})
		}
	}
}

// routeObject returns the primitive for a route, given by node. It is not critical: if it fails, the addresses stay.
func (p *plan) routeObject(u *unit, destination string, byNode map[string]route) importer.Object {
	nodesWithRoute := slices.DeleteFunc(u.nodes(), func(node string) bool { _, ok := byNode[node]; return !ok })
	words := []string{importer.Set("destination", destination)}
	for _, param := range []struct {
		name string
		of   func(route) string
	}{
		{"gateway", func(r route) string { return r.gateway }}, {"device", func(r route) string { return r.device }},
		{"source", func(r route) string { return r.source }}, {"table", func(r route) string { return r.table }},
		{"metric", func(r route) string { return r.metric }}, {"onlink", func(r route) string { return r.onlink }},
	} {
		values := map[string]string{}
		for node, r := range byNode {
			if param.of(r) != "" {
				values[node] = param.of(r)
			}
		}
		words = append(words, p.param(param.name, values, nodesWithRoute)...)
	}
	skips := map[string]string{}
	for _, node := range u.nodes() {
		if !slices.Contains(nodesWithRoute, node) && p.nodes != nil {
			skips[node] = "true"
		}
	}
	words = mergeParams(append(words, importer.PerNode("skip", skips)...))
	return importer.Object{Kind: "primitive", ID: u.name + "-route", Words: slices.Concat([]string{"ocf:systole:Route"}, words,
		[]string{importer.Break, "meta", "critical=false", retry, importer.Break, "op monitor", "interval=10s", "timeout=20s"})}
}
