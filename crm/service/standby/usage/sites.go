package usage

import (
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"systole/crm/readiness/pages"
)

// This file reads the sites of nginx and Apache from their configuration. It does no I/O.

type (
	Site   = pages.Site
	Listen = pages.Listen
)

// ParseSites returns the sites in one file, in either syntax. Document roots that are outside of any site are
// returned as a Site without Listens.
func ParseSites(text string) []Site {
	return slices.DeleteFunc(slices.Concat(nginxSites(text), apacheSites(text)), func(s Site) bool { return s.Listens == nil && s.Roots == nil })
}

var (
	// nginxToken matches a comment, a quoted word, a delimiter, or a word, which may have variables such as ${host}.
	nginxToken = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`#.*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[{};]|(?:\$\{\w+\}|[^\s{};])+`)
	})
	hostName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,252}$`) })
)

// nginxSites returns the server blocks for HTTP. One without a listen directive gets nginx's default, port 80.
func nginxSites(text string) []Site {
	sites := []Site{{}} // the first is for what is outside any server block
	var blocks []string // the heads of the open blocks, outermost first, such as "http", "server", "location /"
	var words []string  // of the directive that is being read
	for _, token := range nginxToken().FindAllString(text, -1) {
		switch {
		case token[0] == '#':
			continue
		case token == "{":
			blocks = append(blocks, strings.Join(words, " "))
			if isServerBlock(blocks) {
				sites = append(sites, Site{})
			}
		case token == "}" && len(blocks) > 0:
			if last := &sites[len(sites)-1]; isServerBlock(blocks) && last.Listens == nil {
				last.Listens = []Listen{{Port: 80}}
			}
			blocks = blocks[:len(blocks)-1]
		case token == ";" && len(words) > 1 && !speaksOtherProtocol(blocks):
			site := &sites[0]
			if slices.Contains(blocks, "server") {
				site = &sites[len(sites)-1]
			}
			addNginxDirective(site, words[0], words[1:])
		case token != ";":
			words = append(words, strings.Trim(token, `"'`))
			continue
		}
		words = nil
	}
	return sites
}

func isServerBlock(blocks []string) bool {
	return blocks[len(blocks)-1] == "server" && !speaksOtherProtocol(blocks)
}

func speaksOtherProtocol(blocks []string) bool {
	return slices.Contains(blocks, "stream") || slices.Contains(blocks, "mail")
}

func addNginxDirective(s *Site, name string, args []string) {
	switch name {
	case "listen":
		if !slices.Contains(args, "quic") {
			addListen(s, args[0], slices.Contains(args, "ssl"))
		}
	case "server_name":
		for _, host := range args {
			addName(s, strings.TrimPrefix(host, "."))
		}
	case "root":
		addRoot(s, args[0])
	}
}

func apacheSites(text string) []Site {
	sites := []Site{{}} // the first is for what is outside any virtual host
	site := &sites[0]
	for line := range strings.Lines(text) {
		directive, rest, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
		value := strings.Trim(rest, `"'>`)
		switch strings.ToLower(directive) {
		case "<virtualhost":
			sites = append(sites, Site{})
			site = &sites[len(sites)-1]
			for at := range strings.FieldsSeq(value) {
				addListen(site, at, strings.HasSuffix(at, ":443"))
			}
		case "</virtualhost>":
			site = &sites[0]
		case "servername": // [scheme://]name[:port]
			host, _, _ := strings.Cut(value[strings.LastIndex(value, "/")+1:], ":")
			addName(site, host)
		case "sslengine":
			for i := range site.Listens {
				site.Listens[i].TLS = strings.EqualFold(value, "on")
			}
		case "documentroot":
			addRoot(site, value)
		}
	}
	return sites
}

// addListen reads PORT, HOST:PORT or HOST. What is no TCP address gets port 0, at which nothing is ever asked.
func addListen(s *Site, at string, secure bool) {
	host, port, err := net.SplitHostPort(at)
	if _, numberErr := strconv.Atoi(at); numberErr == nil { // PORT
		host, port = "*", at
	} else if err != nil { // HOST
		host, port = strings.Trim(at, "[]"), "80"
	}
	number, _ := strconv.ParseUint(port, 10, 16)
	l := Listen{Port: uint16(number), TLS: secure}
	if addr, err := netip.ParseAddr(host); err == nil && !addr.IsUnspecified() {
		l.Addr = addr
	} else if host == "localhost" {
		l.Addr = netip.IPv6Loopback()
	}
	s.Listens = append(s.Listens, l)
}

func addName(s *Site, name string) {
	name = strings.ToLower(name)
	if s.Name == "" && name != "localhost" && hostName().MatchString(name) {
		s.Name = name
	}
}

func addRoot(s *Site, dir string) {
	if filepath.IsAbs(dir) && !strings.Contains(dir, "$") {
		s.Roots = append(s.Roots, filepath.Clean(dir))
	}
}
