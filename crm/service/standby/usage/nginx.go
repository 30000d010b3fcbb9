package usage

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/crm/readiness/pages"
)

// This file reads the sites of nginx.

// nginxToken matches a comment, a quoted word, a delimiter, or a word, which may have variables such as ${host}.
var nginxToken = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`#.*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[{};]|(?:\$\{\w+\}|[^\s{};])+`)
})

type nginxParser struct {
	outline
	includer
	blocks    []string // the heads of the open blocks, outermost first, such as "http", "server", "location /"
	site      pages.Site
	hasListen bool // the site has a listen directive, even if it is of no use to a client
}

// parseNginx returns the server blocks within the http block. Those of stream and mail speak other protocols.
func parseNginx(mainFile string, open opener) outline {
	p := nginxParser{includer: includer{open: open}}
	p.include(mainFile, p.parse)
	return withSharedTLS(p.outline)
}

func (p *nginxParser) isIn(blocks ...string) bool { return slices.Equal(p.blocks, blocks) }

func (p *nginxParser) parse(text string) {
	outer := len(p.blocks)
	var words []string // of the directive that is being read
	for _, token := range nginxToken().FindAllString(text, -1) {
		switch {
		case token[0] == '#':
			continue
		case token == "{":
			p.blocks = append(p.blocks, strings.Join(words, " "))
		case token == "}" && len(p.blocks) > outer:
			p.endBlock()
		case token == ";" && len(words) > 1:
			p.directive(words[0], words[1:])
		case token != ";" && token != "}":
			words = append(words, strings.Trim(token, `"'`))
			continue
		}
		words = nil
	}
	for len(p.blocks) > outer { // a file closes its own blocks, but a brace in embedded Lua may have been miscounted
		p.endBlock()
	}
}

func (p *nginxParser) endBlock() {
	if p.isIn("http", "server") {
		if !p.hasListen {
			p.site.Listens = []pages.Listen{{Port: 80}}
		}
		p.sites, p.site, p.hasListen = append(p.sites, p.site), pages.Site{}, false
	}
	p.blocks = p.blocks[:len(p.blocks)-1]
}

func (p *nginxParser) directive(name string, args []string) {
	isInServer := p.isIn("http", "server")
	switch {
	case name == "include":
		p.include(args[0], p.parse)
	case name == "limit_req", name == "limit_conn":
		p.limitsRate = p.limitsRate || slices.Contains(p.blocks, "http")
	case name == "root" && p.isIn("http"):
		p.roots = appendRoot(p.roots, args[0])
	case name == "root" && (isInServer || p.isIn("http", "server", "location /") || p.isIn("http", "server", "location ^~ /")):
		p.site.Roots = appendRoot(p.site.Roots, args[0])
	case name == "server_name" && isInServer:
		for _, host := range args {
			addName(&p.site, strings.TrimPrefix(host, "."))
		}
	case name == "listen" && isInServer:
		p.hasListen = true
		l, isTCP := parseListen(args[0], slices.Contains(args, "ssl"))
		if isTCP && !slices.Contains(args, "quic") && !slices.Contains(args, "proxy_protocol") {
			p.site.Listens = appendNew(p.site.Listens, l)
		}
	}
}

// withSharedTLS marks all listens at an address as TLS if one of them is, because that is an option of the socket.
func withSharedTLS(o outline) outline {
	hasTLS := map[pages.Listen]bool{}
	for _, s := range o.sites {
		for _, l := range s.Listens {
			hasTLS[l] = l.TLS
		}
	}
	for _, s := range o.sites {
		for i, l := range s.Listens {
			l.TLS = true
			s.Listens[i].TLS = hasTLS[l]
		}
	}
	return o
}

// splitNginxDump returns the files in the output of "nginx -T". The first is the main one.
func splitNginxDump(dump string) (files []file) {
	for _, part := range strings.Split("\n"+dump, "\n# configuration file /")[1:] {
		head, text, _ := strings.Cut(part, "\n")
		path, isHead := strings.CutSuffix(head, ":")
		path = filepath.Clean("/" + path)
		if last := len(files) - 1; last >= 0 && (!isHead || path == files[last].path) { // it is a comment in that file
			files[last].text += "\n" + text
		} else {
			files = append(files, file{path, text})
		}
	}
	return files
}

// matching returns those of some files that a pattern matches.
func matching(files []file, pattern string) (some []file) {
	for _, f := range files {
		if matches, _ := filepath.Match(pattern, f.path); matches || f.path == pattern {
			some = append(some, f)
		}
	}
	return some
}
