package usage

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/crm/readiness/pages"
)

// This file reads the sites of Apache. In the configuration that Apache itself prints, the includes, macros, variables and
// conditions are resolved. In its files, only the includes are followed.

const documentRootVariable = "%{DOCUMENT_ROOT}"

var (
	// fileTest matches a line that tests for a file, and testedFile the paths in it.
	fileTest = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(rewritecond|<if|<elseif) .*[ !"'(]-[defs]\b|^<iffile `)
	})
	testedFile = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`[ !"']((?:%\{DOCUMENT_ROOT\})?/[\w./-]+)`)
	})
)

type apacheParser struct {
	outline
	includer
	listens []pages.Listen // of the Listen directives
	// site is the open virtual host, if isInSite. Its listens have port 0 if it takes all ports.
	site     pages.Site
	isInSite bool
	// expectsProxy is true if some client must send the header of the PROXY protocol.
	expectsProxy bool
}

// parseApache returns the virtual hosts, and a site without a name for the ports that have none.
func parseApache(text string, open opener) outline {
	p := apacheParser{includer: includer{open: open}}
	p.parse(text)
	main := pages.Site{Listens: slices.Clone(p.listens)}
	for i := range p.sites {
		p.sites[i].Listens = p.withAllPorts(p.sites[i].Listens)
		for _, taken := range p.sites[i].Listens {
			main.Listens = slices.DeleteFunc(main.Listens, func(l pages.Listen) bool { return l.Port == taken.Port })
		}
	}
	if len(main.Listens) > 0 && !p.expectsProxy {
		p.sites = append(p.sites, main)
	}
	return p.outline
}

// withAllPorts replaces port 0 with the ports of the Listen directives.
func (p *apacheParser) withAllPorts(listens []pages.Listen) (all []pages.Listen) {
	for _, l := range listens {
		if l.Port != 0 {
			all = appendNew(all, l)
			continue
		}
		for _, open := range p.listens {
			all = appendNew(all, pages.Listen{Addr: l.Addr, Port: open.Port, TLS: l.TLS || open.TLS})
		}
	}
	return all
}

func (p *apacheParser) parse(text string) {
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", "", "\\\n", "").Replace(text)) {
		line = strings.Join(strings.Fields(line), " ")
		if fileTest().MatchString(line) {
			for _, match := range testedFile().FindAllStringSubmatch(line, -1) {
				p.flags = append(p.flags, match[1])
			}
		}
		name, value, _ := strings.Cut(line, " ")
		p.directive(strings.ToLower(name), strings.Trim(value, `"'> `))
	}
}

func (p *apacheParser) directive(name, value string) {
	words := strings.Fields(strings.ReplaceAll(value, `"`, ""))
	switch {
	case name == "</virtualhost>" && p.isInSite:
		p.sites, p.isInSite = append(p.sites, p.site), false
	case len(words) == 0:
	case name == "include", name == "includeoptional":
		p.include(value, p.parse)
	case name == "listen":
		l, ok := parseListen(words[0], slices.Contains(words, "https"))
		if speaksHTTP := len(words) == 1 || strings.HasPrefix(words[1], "http"); ok && speaksHTTP {
			l.TLS = l.TLS || l.Port == 443
			p.listens = appendNew(p.listens, l)
		}
	case name == "maxconnperip": // of mod_limitipconn; Apache itself has no limit that answers 503
		p.limitsRate = true
	case name == "remoteipproxyprotocol" && strings.EqualFold(value, "on"):
		p.site.Listens, p.expectsProxy = nil, true
	case name == "<virtualhost":
		p.site, p.isInSite = pages.Site{Listens: virtualHostListens(words)}, true
	case p.isInSite:
		p.siteDirective(name, value, words)
	case name == "documentroot":
		p.roots = appendRoot(p.roots, value)
	}
}

func virtualHostListens(addresses []string) (all []pages.Listen) {
	for _, at := range addresses {
		at = strings.TrimSuffix(at, ":*")
		l, ok := parseListen(at, strings.HasSuffix(at, ":443"))
		if hasPort := strings.Contains(at[strings.LastIndex(at, "]")+1:], ":"); !hasPort {
			l.Port = 0
		}
		if ok {
			all = append(all, l)
		}
	}
	return all
}

func (p *apacheParser) siteDirective(name, value string, words []string) {
	switch name {
	case "servername": // [scheme://]name[:port]
		earlier := p.site
		p.site.Name, p.site.Aliases = "", nil
		for _, host := range append([]string{withoutPort(value[strings.LastIndex(value, "/")+1:]), earlier.Name}, earlier.Aliases...) {
			addName(&p.site, host)
		}
	case "serveralias":
		for _, host := range words {
			addName(&p.site, host)
		}
	case "sslengine":
		for i := range p.site.Listens {
			p.site.Listens[i].TLS = strings.EqualFold(value, "on")
		}
	case "documentroot":
		p.site.Roots = appendRoot(p.site.Roots, value)
	}
}
