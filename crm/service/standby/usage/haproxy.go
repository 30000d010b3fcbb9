package usage

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/crm/readiness/pages"
)

// This file reads the sites of HAProxy: the names in the host rules of each proxy that speaks HTTP and has a backend.

var (
	haproxySections = []string{"global", "defaults", "frontend", "listen", "backend", "peers", "resolvers", "userlist", "mailers",
		"program", "http-errors", "ring", "log-forward", "cache", "fcgi-app", "crt-store", "traces", "acme"}
	// hostFetch matches a sample that is the requested name, and captures the method in hdr_beg(host) and the like.
	hostFetch = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(?:%\[)?(?:(?:req\.f?)?hdr(?:_(\w+))?\(host\)|` +
			`var\(\w+\.host\)|(?:ssl_fc|req[._]ssl)_sni(?:_(\w+))?)`)
	})
	// mapConverter captures the method, the file and the default of map(FILE), map_dom(FILE,DEFAULT) and the like.
	mapConverter = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`,map(?:_([a-z]+))?\w*\(([^,)]+)(,[^)]+)?\)`) })
)

// proxy is a section of HAProxy's configuration.
type proxy struct {
	kind, name, mode string
	listens          []pages.Listen
	// hosts has a site without listens for each host rule.
	hosts                  []pages.Site
	hasBackend, hasDefault bool
}

type haproxyParser struct {
	open              opener
	proxies           []*proxy
	tracks, denies503 bool
}

// parseHAProxy reads the joined files of a configuration. It opens the lists and maps of names, and the lists of certificates.
func parseHAProxy(text string, open opener) (o outline) {
	p := haproxyParser{open: open, proxies: []*proxy{{}}}
	for line := range strings.Lines(text) {
		if words := haproxyWords(line); len(words) > 0 {
			p.directive(words[0], words[1:])
			if len(words) > 2 && words[0] == "stats" && words[1] == "socket" && strings.HasPrefix(strings.TrimPrefix(words[2], "unix@"), "/") {
				o.sockets = append(o.sockets, strings.TrimPrefix(words[2], "unix@"))
			}
		}
	}
	for _, one := range p.proxies {
		o.sites = append(o.sites, p.sitesOf(one)...)
	}
	o.limitsRate = p.tracks && p.denies503
	return o
}

func haproxyWords(line string) []string {
	line, _, _ = strings.Cut(line, "#")
	return strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(line))
}

func (p *haproxyParser) sitesOf(one *proxy) (sites []pages.Site) {
	listens := slices.DeleteFunc(slices.Clone(one.listens), p.mayLeadToTCP)
	if one.mode != "http" || !one.hasBackend || len(listens) == 0 {
		return nil
	}
	if sites = one.hosts; one.hasDefault || sites == nil {
		sites = append(sites, pages.Site{})
	}
	for i := range sites {
		sites[i].Listens = listens
	}
	return sites
}

// mayLeadToTCP reports whether a proxy for another protocol may get the clients of a listen, because it shares the port.
func (p *haproxyParser) mayLeadToTCP(l pages.Listen) bool {
	return slices.ContainsFunc(p.proxies, func(other *proxy) bool {
		return other.mode != "http" && slices.ContainsFunc(other.listens, func(theirs pages.Listen) bool {
			return theirs.Port == l.Port && (theirs.Addr == l.Addr || !l.Addr.IsValid() && !theirs.Addr.IsLoopback())
		})
	})
}

// begin starts a section. It has the settings of the defaults that it names after "from", or else of the last ones.
func (p *haproxyParser) begin(kind string, args []string) {
	next, from := &proxy{kind: kind}, ""
	if i := slices.Index(args, "from"); i >= 0 && i+1 < len(args) {
		from = args[i+1]
	}
	if len(args) > 0 {
		next.name = args[0]
	}
	inherits := kind == "frontend" || kind == "listen" || from != ""
	for _, d := range p.proxies {
		if inherits && d.kind == "defaults" && (from == "" || from == d.name) {
			next.mode, next.hasBackend, next.hasDefault = d.mode, d.hasBackend, d.hasDefault
		}
	}
	p.proxies = append(p.proxies, next)
}

func (p *haproxyParser) directive(name string, args []string) {
	switch current := p.proxies[len(p.proxies)-1]; {
	case slices.Contains(haproxySections, name):
		p.begin(name, args)
	case len(args) == 0:
	case name == "mode":
		current.mode = args[0]
	case name == "bind":
		current.listens = appendNew(current.listens, haproxyListens(args[0], args[1:])...)
		if i := slices.Index(args, "crt-list"); i >= 0 && i+1 < len(args) {
			p.open(args[i+1]) // the opener notes the paths in it
		}
	case name == "default_backend", name == "server", name == "server-template":
		current.hasBackend, current.hasDefault = true, true
	case name == "acl":
		p.condition(current, args[1:])
	default:
		p.rule(current, name, args)
	}
}

// haproxyListens returns the TCP addresses of a bind at which clients speak first. Of a range of ports, it takes the lowest.
func haproxyListens(addresses string, options []string) (all []pages.Listen) {
	for at := range strings.SplitSeq(addresses, ",") {
		if family, rest, ok := strings.Cut(at, "@"); ok && (strings.HasPrefix(family, "ipv") || strings.HasPrefix(family, "tcp")) {
			at = rest
		}
		colon := strings.LastIndex(at, ":")
		if colon < 0 || strings.ContainsAny(at, "@/") || slices.Contains(options, "accept-proxy") {
			continue
		}
		port, _, _ := strings.Cut(at[colon+1:], "-")
		if l, ok := parseListen("["+strings.Trim(at[:colon], "[]")+"]:"+port, slices.Contains(options, "ssl")); ok {
			all = append(all, l)
		}
	}
	return all
}

// rule reads any line that may have a lookup of the host, or conditions in braces.
func (p *haproxyParser) rule(current *proxy, name string, args []string) {
	if name == "use_backend" {
		current.hasBackend = true
		p.lookup(current, args[0])
	}
	for i, word := range args {
		p.tracks = p.tracks || strings.HasPrefix(word, "track-sc")
		p.denies503 = p.denies503 || word == "503" && i > 0 && strings.HasSuffix(args[i-1], "status")
		if word != "{" && word != "!{" {
			continue
		}
		if length := slices.Index(args[i+1:], "}"); length > 0 {
			p.condition(current, args[i+1:i+1+length])
		}
	}
}

// lookup reads a sample that chooses something by the host.
func (p *haproxyParser) lookup(current *proxy, sample string) {
	if !hostFetch().MatchString(sample) {
		return
	}
	match := mapConverter().FindStringSubmatch(sample)
	if match == nil {
		current.add("reg", sample)
		return
	}
	p.addList(current, match[1], match[2])
	current.hasDefault = current.hasDefault || match[3] != ""
}

// condition reads FETCH [FLAG...] [VALUE...]. The values of one condition are the names of one site.
func (p *haproxyParser) condition(current *proxy, words []string) {
	if len(words) == 0 {
		return
	}
	match := hostFetch().FindStringSubmatch(words[0])
	if match == nil {
		return
	}
	if mapConverter().MatchString(words[0]) { // the values are those of the map
		p.lookup(current, words[0])
		return
	}
	method, values := match[1]+match[2], words[1:]
	for ; len(values) > 1 && strings.HasPrefix(values[0], "-"); values = values[1:] {
		switch values[0] {
		case "-m":
			method, values = values[1], values[1:]
		case "-f":
			p.addList(current, method, values[1])
			values = values[1:]
		}
	}
	current.add(method, values...)
}

// addList adds a site for the first word of each line of a file.
func (p *haproxyParser) addList(current *proxy, method, path string) {
	for _, f := range p.open(path) {
		for line := range strings.Lines(f.text) {
			if words := haproxyWords(line); len(words) > 0 {
				current.add(method, words[0])
			}
		}
	}
}

// add adds a site with the values that a method compares with the host. A part of a name, such as "www.", is a pattern.
func (one *proxy) add(method string, values ...string) {
	var site pages.Site
	for _, value := range values {
		name := withoutPort(value)
		isWhole := strings.Contains(name, ".") && !strings.HasSuffix(name, ".")
		switch {
		case method == "" || method == "str" || isWhole && slices.Contains([]string{"beg", "end", "dom", "sub"}, method):
			addName(&site, name)
		case slices.Contains([]string{"beg", "end", "dom", "sub", "reg"}, method):
			site.IsPattern = site.Name == ""
		}
	}
	isListed := slices.ContainsFunc(one.hosts, func(s pages.Site) bool { return s.Name == site.Name })
	if (site.Name != "" || site.IsPattern) && !isListed {
		one.hosts = append(one.hosts, site)
	}
}
