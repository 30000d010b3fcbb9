package keepalived

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"systole/crm/setup/importer"
)

// This file translates keepalived's virtual_routes into resources of the Route agent, in two passes: parseRoutes reads
// each file, and defineRoutes merges the files of all nodes. Each node gets the routes of its own file.
//
// An option that the agent lacks is left out, unless it changes where packets go; then the whole route is left out.

// route is a line of virtual_routes. Its texts are the Route agent's parameters, and are "" if they are not set.
type route struct {
	at                                   importer.Place
	destination, gateway, device, source string
	table, metric, onlink                string
	untracked                            bool // no_track
}

// unsupportedRouteWords are the keywords of routes that do not simply lead to a gateway or a device.
var unsupportedRouteWords = []string{
	"blackhole", "unreachable", "prohibit", "throw", "local", "broadcast", "multicast", "anycast", "nat",
	"nexthop", "encap", "tos", "dsfield", "from",
}

// parseRoutes adds the routes of a virtual_routes block to its VRRP instance.
func (t *translator) parseRoutes(s *statement, i *instance) {
	t.report.Comment(s.at)
	for _, line := range s.block {
		t.markRead(line)
		r, problem := t.parseRoute(line)
		problem = cmp.Or(problem, r.problem())
		if problem != "" {
			t.unsupported(line, "%s", problem)
			continue
		}
		i.routes = append(i.routes, r)
	}
}

// parseRoute reads a line such as `192.0.2.0/24 via 10.0.0.1 dev eth0 src 10.0.0.5 table 100`.
func (t *translator) parseRoute(s *statement) (r route, problem string) {
	r.at = s.at
	var ignored string
	values := map[string]*string{ // by keyword: where its value goes
		"to": &r.destination, "via": &r.gateway, "gw": &r.gateway, "dev": &r.device, "oif": &r.device,
		"src": &r.source, "table": &r.table, "metric": &r.metric, "preference": &r.metric, "priority": &r.metric,
		// These do not change where packets go.
		"scope": &ignored, "protocol": &ignored, "proto": &ignored, "track_group": &ignored,
	}
	isImplied := func(w string) bool { return w == "unicast" || w == "inet" || w == "inet6" }
	words := slices.DeleteFunc(append([]string{s.keyword()}, s.args()...), isImplied)
	isBareDestination := func(w string) bool { return r.destination == "" && isDestination(w) } // without "to"
	isKnown := func(w string) bool {
		isKeyword := values[w] != nil || w == "onlink" || w == "no_track" || slices.Contains(unsupportedRouteWords, w)
		return isKeyword || isBareDestination(w)
	}
	for len(words) > 0 {
		name := words[0]
		words = words[1:]
		switch {
		case slices.Contains(unsupportedRouteWords, name):
			return r, "the Route agent does not support routes with " + name +
				": set the route in the system's network configuration"
		case name == "onlink":
			r.onlink = "true"
		case name == "no_track":
			r.untracked = true
		case values[name] != nil && len(words) == 0:
			return r, name + " has no value"
		case values[name] != nil:
			*values[name], words = words[0], words[1:]
		case isBareDestination(name):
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
	isUnsetOrNumber := func(s string) bool {
		_, err := strconv.ParseUint(s, 10, 31)
		return s == "" || err == nil
	}
	switch {
	case !isDestination(r.destination):
		return "the route has no destination"
	case r.gateway == "" && r.device == "":
		return "the route has neither \"via\" nor \"dev\""
	case r.gateway != "" && !isAddress(r.gateway), r.source != "" && !isAddress(r.source):
		return "the values of \"via\" and \"src\" must be addresses"
	case !isUnsetOrNumber(r.table) && !slices.Contains([]string{"main", "local", "default"}, r.table):
		return "the routing table must be given by number, not by name: " +
			"look up the number in /etc/iproute2/rt_tables"
	case !isUnsetOrNumber(r.metric):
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

// defineRoutes defines a virtual router's routes, and returns their IDs.
// The files' routes to one destination become one resource.
func (p *plan) defineRoutes(cfg *importer.Config, group *unit, router *member) (ids []string) {
	type key struct {
		destination, table string
		nth                int // tells apart several routes to the same destination in one file
	}
	var order []key
	all := map[key]map[string]route{}           // for each key, the route by node
	for _, instance := range router.instances { // one for each file
		seen := map[key]int{}
		for _, r := range instance.routes {
			k := key{destination: r.destination, table: r.table}
			seen[k]++
			k.nth = seen[k]
			if all[k] == nil {
				order, all[k] = append(order, k), map[string]route{}
			}
			// Files that were passed without NODE= all have the node "", so the first of them wins.
			switch first, isDefined := all[k][instance.node]; {
			case !isDefined:
				all[k][instance.node] = r
			case !r.equals(first):
				p.report.Changed(r.at, "this route differs from the route at %s, which is used instead; "+
					"pass the files as NODE=FILE to keep both", first.at)
			}
			p.report.Taken(r.at)
		}
	}
	for _, k := range order {
		ids = append(ids, cfg.Define(p.routeObject(group, k.destination, all[k])))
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
			afterPrevious := []string{"Optional:", followers[n-1], id}
			c.Define(importer.Object{Kind: "order", ID: id + "-in-turn", Words: afterPrevious})
		}
	}
}

// routeObject returns the primitive for a route, given by node. It is not critical: if it fails, the addresses stay.
func (p *plan) routeObject(group *unit, destination string, byNode map[string]route) importer.Object {
	nodesWithRoute := slices.DeleteFunc(group.nodes(), func(node string) bool { _, ok := byNode[node]; return !ok })
	words := []string{importer.Set("destination", destination)}
	for _, param := range []struct {
		name string
		of   func(route) string
	}{
		{"gateway", func(r route) string { return r.gateway }},
		{"device", func(r route) string { return r.device }},
		{"source", func(r route) string { return r.source }},
		{"table", func(r route) string { return r.table }},
		{"metric", func(r route) string { return r.metric }},
		{"onlink", func(r route) string { return r.onlink }},
	} {
		values := map[string]string{}
		for node, r := range byNode {
			if param.of(r) != "" {
				values[node] = param.of(r)
			}
		}
		words = append(words, p.param(param.name, values, nodesWithRoute)...)
	}
	skips := map[string]string{} // a node whose file lacks the route gets skip=true
	for _, node := range group.nodes() {
		if !slices.Contains(nodesWithRoute, node) && p.hasPerNodeFiles() {
			skips[node] = "true"
		}
	}
	words = mergeParams(append(words, importer.PerNode("skip", skips)...))
	words = slices.Concat([]string{"ocf:systole:Route"}, words,
		[]string{importer.Break, "meta", "critical=false", retry},
		[]string{importer.Break, "op monitor", "interval=10s", "timeout=20s"})
	return importer.Object{Kind: "primitive", ID: group.name + "-route", Words: words}
}
